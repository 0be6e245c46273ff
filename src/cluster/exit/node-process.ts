// What ProcessEnd does to the process itself.
import type { Cluster as NodeCluster, Worker } from 'node:cluster';
import nodeModule from 'node:module';
import { constants } from 'node:os';
import { within } from '../../core/util/deadline.ts';
import { failureWarner, isRefusal } from '../api/shutdown/late-calls.ts';
import { systemClock } from '../bridge/system-clock.ts';

/** The time for the readers of stdout and stderr, ms. */
const OUTPUT_MS = 5000;

/** Loads a module that few processes need, and that takes some milliseconds. */
const load = <T>(name: string): T => nodeModule.createRequire(process.execPath)(name);

/** Only a process with a channel to its parent can be a worker. */
export function clusterWorker(): Worker | undefined {
  return process.send && load<NodeCluster>('node:cluster').worker;
}

/** From now on, the process does not end by itself. */
export function keepAlive(): void {
  // A member with `unref` would let it end as soon as its servers have closed.
  setInterval(() => undefined, 60_000);
  const worker = clusterWorker();
  // Otherwise Node exits as soon as the primary has died, as it does at Ctrl-C.
  if (worker) worker.exitedAfterDisconnect = true;
}

/** From now on, an uncaught error is printed and sets the exit code, unless the program listens for it. */
export function surviveErrors(): void {
  const warn = failureWarner(print);
  // Node reports an unhandled rejection here too. The call that a stopped member refuses is no fault of the program.
  const onError = (error: unknown): void => {
    warn('the program', error);
    if (!isRefusal(error)) process.exitCode = 1;
  };
  // Sentry's listener prints the error and exits only if it is the only one.
  const listenIfAlone = (): unknown =>
    process.listenerCount('uncaughtException') > 0 || process.on('uncaughtException', onError);
  process.on('removeListener', listenIfAlone);
  listenIfAlone();
}

export async function writeOutput(): Promise<void> {
  const written = [process.stdout, process.stderr]
    .filter((stream) => stream.writable && stream.writableLength > 0)
    .map((stream) => new Promise((resolve) => stream.on('error', resolve).write('', resolve)));
  if (!(await within(systemClock(false), OUTPUT_MS, Promise.all(written))))
    print('the process exits before all its output has been read');
}

/** Call it when our listeners for the signal are gone. */
export function dieOf(signal: NodeJS.Signals): never {
  // Node's own handler of these two signals resets the terminal, and it does not return after a listener was added.
  if ((signal === 'SIGINT' || signal === 'SIGTERM') && load<typeof import('node:tty')>('node:tty').isatty(0))
    if (process.stdin.isRaw) process.stdin.on('error', () => undefined).setRawMode(false);
  process.kill(process.pid, signal);
  // This is reached only by process 1, as in a container, which the system does not end by such a signal.
  process.exit(128 + constants.signals[signal]);
}

export function print(line: string): void {
  process.stderr.write(`hearsay: ${line}\n`);
}
