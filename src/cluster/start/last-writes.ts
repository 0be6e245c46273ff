import type { MessagePort, Worker } from 'node:worker_threads';
import type { ToWorker } from '../bridge/bridge.ts';

/** How long an exit waits for the engines' threads, ms. */
const EXIT_MS = 1000;

const ports = new Set<MessagePort>();

/**
 * Makes process.exit() wait until the engine's thread behind this port has written what it was given. Without the addon,
 * published messages take that way, and the exit would end the thread first.
 */
export function finishWritesAtExit(port: MessagePort, worker: Worker): void {
  if (ports.has(port) || worker.threadId < 0) return;
  if (ports.add(port).size === 1) process.on('exit', finishWrites);
  worker.once('exit', () => {
    ports.delete(port);
    if (ports.size === 0) process.off('exit', finishWrites);
  });
}

function finishWrites(): void {
  const endMs = performance.now() + EXIT_MS;
  for (const port of ports) {
    const done = new Int32Array(new SharedArrayBuffer(4));
    port.postMessage({ kind: 'exiting', done } satisfies ToWorker);
    Atomics.wait(done, 0, 0, endMs - performance.now());
  }
}
