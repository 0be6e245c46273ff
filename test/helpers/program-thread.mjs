// The thread of a Program (program.ts).
import { runInThisContext } from 'node:vm';
import { parentPort, workerData } from 'node:worker_threads';
import { Cluster } from 'hearsay';

const { options, gate } = workerData;
const state = { warnings: [] };
const ignore = () => {};
const logger = { debug: ignore, info: ignore, error: ignore, warn: ({ code }) => state.warnings.push(code) };
const cluster = await Cluster.start({ ...options, logger });
parentPort.on('message', async (text) => {
  if (text === 'block') {
    parentPort.postMessage('blocked');
    Atomics.wait(gate, 0, 1);
  } else parentPort.postMessage(await runInThisContext(`(${text})`)(cluster, state));
});
parentPort.postMessage('started');
