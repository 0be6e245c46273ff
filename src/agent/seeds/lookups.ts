import type { Worker } from 'node:worker_threads';

/**
 * Returns a function that reports whether a DNS lookup is still running. Call it after all clusters have stopped. It
 * matters because getaddrinfo() cannot be cancelled, and process.exit() waits for it: up to 30 s when the name server
 * is silent. A worker thread that is still alive counts too, because an engine's thread outlives its cluster only while
 * it is in such a lookup.
 */
export function watchLookups(): () => boolean {
  const threads = new Set<Worker>();
  process.on('worker', (thread) => {
    threads.add(thread);
    thread.once('exit', () => threads.delete(thread));
  });
  return () => threads.size > 0 || process.getActiveResourcesInfo().includes('GetAddrInfoReqWrap');
}
