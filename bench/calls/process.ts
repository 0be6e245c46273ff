// One side of a contender:  process.ts NAME [ADDRESS]. With an address it is the client.
import { CONTENDERS, type Contender } from './contenders.ts';

export interface Load {
  readonly inFlight: number;
  readonly bytes: number;
  readonly ms: number;
}

/** Totals since the start. The CPU time is that of all threads. */
export interface Reading {
  readonly calls: number;
  readonly cpuUs: number;
  readonly atMs: number;
}

const IN_FLIGHT_MAX = 64;
const [name = '', address] = process.argv.slice(2);
const contender = CONTENDERS[name] as Contender;
const call = address === undefined ? undefined : await contender.connect(address, IN_FLIGHT_MAX);
let calls = 0;

async function work({ bytes, ms }: Load): Promise<void> {
  const data = new Uint8Array(bytes).fill(97);
  for (const endMs = performance.now() + ms; performance.now() < endMs; calls++)
    if ((await call?.(data, calls)) !== bytes) throw new Error(`${name}: an answer is missing or has another length`);
}

process.on('message', async ({ load }: { readonly load?: Load }) => {
  if (load) await Promise.all(Array.from({ length: load.inFlight }, () => work(load)));
  const { user, system } = process.cpuUsage();
  process.send?.({ calls, cpuUs: user + system, atMs: performance.now() } satisfies Reading);
});
process.once('disconnect', () => process.exit(0));
process.send?.(call ? '' : await contender.serve());
