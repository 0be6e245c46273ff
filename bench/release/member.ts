// One process of bench/release/main.ts. Its argument is the folder of the build that it runs.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import type * as Hearsay from '../../src/index.ts';

export type Case = keyof typeof CASES;
export type Order =
  | { readonly kind: 'start'; readonly name: string; readonly seeds: readonly string[] }
  | { readonly kind: 'run'; readonly name: Case; readonly calls: number }
  | { readonly kind: 'cpu' };

export interface Usage {
  readonly perSecond: number;
  readonly cpuUs: number;
}

const { Cluster }: typeof Hearsay = createRequire(join(process.argv[2] as string, 'package.json'))('hearsay');

/** About 250 bytes as JSON. */
const VALUE = {
  id: 48_213,
  status: 'paid',
  total: 129.9,
  coupon: null,
  customer: { name: 'Ada Lovelace', email: 'ada@example.com', isVerified: true },
  items: [
    { sku: 'A-1001', count: 2, price: 49.95 },
    { sku: 'B-2002', count: 1, price: 30 },
  ],
  tags: ['web', 'eu'],
};
const KEYS = Array.from({ length: 1000 }, (_, i) => `order/${i}`);
const TEXT = 'x'.repeat(100);

let cluster: Hearsay.Cluster;
let map: Hearsay.ClusterMap;

/** For each case: how many calls are made before any is awaited, and the call. */
const CASES = {
  'setJson()': [1000, (i: number) => map.setJson(KEYS[i] as string, VALUE)],
  'publishJson()': [1000, () => cluster.publishJson('orders', VALUE)],
  'publishJson() without a subscriber': [1000, () => cluster.publishJson('unread', VALUE)],
  'send(), 100 at a time': [100, () => cluster.send('receiver', TEXT)],
  'send(), one at a time': [1, () => cluster.send('receiver', TEXT)],
} as const;

async function obey(order: Order): Promise<string | number> {
  if (order.kind === 'cpu') return process.cpuUsage().user + process.cpuUsage().system;
  if (order.kind === 'start') {
    const { name, seeds } = order;
    cluster = await Cluster.start({ name, seeds, bind: '127.0.0.1:0', requireJoin: seeds.length > 0 });
    // Only the sender opens the map, so that replication does not hide the cost of the call.
    if (name === 'sender') map = cluster.map('orders');
    else cluster.on('message', () => {}).subscribe('orders', () => {});
    return cluster.self.address;
  }
  const [atOnce, call] = CASES[order.name];
  const beganMs = performance.now();
  for (let done = 0; done < order.calls; done += atOnce) {
    let last: unknown;
    for (let i = 0; i < atOnce; i++) last = call(i);
    await last;
    await setImmediate();
  }
  return performance.now() - beganMs;
}

process.on('message', async (order: Order) => process.send?.(await obey(order)));
process.send?.('listening');
