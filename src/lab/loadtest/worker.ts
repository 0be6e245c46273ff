import { parentPort, workerData } from 'node:worker_threads';
import { LoadThread, type ToThread } from './load-thread.ts';
import type { FromThread, ThreadInput } from './types.ts';

/** The entry point of a load test thread. */
const port = parentPort;
if (!port) throw new Error('hearsay: loadtest/worker.js is the inside of a worker thread');
const input = workerData as ThreadInput;
const post = (message: FromThread): void => port.postMessage(message);
const thread = new LoadThread(input);

const handle = async (message: ToThread): Promise<void> => {
  if (message[0] === 'sample') return post({ kind: 'sample', id: message[1], sample: thread.sample(message[2]) });
  const [name, ...args] = message;
  const result = Reflect.apply(thread[name], thread, args);
  if (name === 'start' || name === 'preloadMembers') post({ kind: 'ready' });
  if (name !== 'stop') return;
  await result;
  port.close();
};

const fail = (error: unknown): void =>
  post({ kind: 'failed', message: error instanceof Error ? (error.stack ?? error.message) : String(error) });
port.on('message', (message: ToThread) => void handle(message).catch(fail));
thread.bind().then((bound) => post({ kind: 'bound', ...bound }), fail);
