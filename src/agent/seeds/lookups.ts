import type { Worker } from 'node:worker_threads';

/**
 * Returns a function to call after all clusters have stopped, which reports whether a DNS lookup is still running.
 * getaddrinfo() cannot be cancelled, and process.exit() waits for it: up to 30 s when the name server is silent. An
 * engine's thread that has outlived its cluster is in such a lookup.
 */
export function watchLookups(): () => boolean {
  const threads = new Set<Worker>();
  process.on('worker', (thread) => {
    threads.add(thread);
    thread.once('exit', () => threads.delete(thread));
  });
  return () => threads.size > 0 || process.getActiveResourcesInfo().includes('GetAddrInfoReqWrap');
}
