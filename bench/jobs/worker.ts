// A worker of `make bench NAME=jobs`: NAME NATS_PORT SEED SLOWNESS
import { setTimeout as sleep } from 'node:timers/promises';
import { type Job, openQueues, SLOTS } from './queues.ts';

/** The start of a job of at least this length is reported to the parent, ms. */
const REPORTED_MS = 1000;

const [name = '', natsPort, seed = '', slowness] = process.argv.slice(2);
const queues = await openQueues(name, Number(natsPort), [seed]);

async function handler({ ms }: Job): Promise<number> {
  if (ms >= REPORTED_MS) process.send?.('started');
  if (ms > 0) await sleep(ms * Number(slowness));
  return ms;
}

for (const slots of SLOTS) for (const queue of [queues.hearsay(slots), queues.nats(slots)]) await queue.work(handler);
process.once('disconnect', () => process.exit());
process.send?.('ready');
