// What a core member announces for its leaves.
import { beforeEach, expect, test } from 'vitest';
import {
  ALL_LEAVES_SERVICES_MAX,
  LEAF_SERVICES_MAX,
  LeafServices,
} from '../../../../src/cluster/api/calls/leaf-request-handler.ts';
import type { Registry } from '../../../../src/features/registry/registry.ts';
import type { ServiceStatus } from '../../../../src/features/registry/types.ts';
import { Simulation } from '../../../../src/lab/sim/index.ts';
import { LONG } from '../../../helpers/long.ts';

let registry: Registry;
let services: LeafServices;
/** Ends a session. */
let end: Map<number, () => void>;

beforeEach(() => {
  const sim = new Simulation();
  sim.addNode('core');
  registry = sim.cluster('core').registry();
  end = new Map();
  services = new LeafServices((session) => new Promise<void>((resolve) => end.set(session, resolve)));
});

function offer(session: number, port: number, name = 'phone', status: ServiceStatus = 'passing'): Promise<void> {
  const asker = { session, name, host: '10.0.0.9' };
  const question = { do: 'offer', service: { name: 'camera', port }, status, reason: '' } as const;
  return services.offer(asker, question, registry);
}

test('a leaf may offer some services, and all are withdrawn when it has gone', async () => {
  const ports = Array.from({ length: LEAF_SERVICES_MAX }, (_, i) => 1000 + i);
  await Promise.all(ports.map((port) => offer(1, port)));
  await expect(offer(1, 2000)).rejects.toMatchObject({ code: 'ERR_ARGUMENT_INVALID' });
  expect(registry.own).toHaveLength(LEAF_SERVICES_MAX);
  end.get(1)?.();
  await expect.poll(() => registry.own).toHaveLength(0);
});

test('leaves do not take the room that the program of the core member needs', LONG, async () => {
  const offers: Promise<void>[] = [];
  for (let session = 1; session <= 100; session++)
    for (let port = 1; port <= 10; port++) offers.push(offer(session, port, `phone-${session}`));
  const refused = (await Promise.allSettled(offers)).filter(({ status }) => status === 'rejected');
  expect(refused).toHaveLength(1000 - ALL_LEAVES_SERVICES_MAX);
  await registry.register({ name: 'web', port: 8080 });
});

test('the late end of a session leaves alone what the next one has offered', async () => {
  await offer(1, 1000);
  await offer(2, 1000);
  end.get(1)?.();
  await offer(2, 1001);
  expect(registry.own.map(({ key }) => key)).toEqual(['camera:1000/phone', 'camera:1001/phone']);
  end.get(2)?.();
  await expect.poll(() => registry.own).toHaveLength(0);
});

test('a service that is being drained is not offered by a new core member for a moment', async () => {
  const seen: string[] = [];
  registry.follow(() => seen.push(...registry.instances('camera').map(({ status }) => status)));
  await offer(1, 1000, 'phone', 'draining');
  expect(registry.all('camera')).toMatchObject([{ status: 'draining' }]);
  expect(seen).toEqual([]);
});
