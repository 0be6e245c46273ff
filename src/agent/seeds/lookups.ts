import type { Worker } from 'node:worker_threads';

/**
 * Returns a function that reports whether a DNS lookup is still running. Call that function after all clusters have
 * stopped. A running lookup delays the exit: getaddrinfo() cannot be cancelled, and process.exit() waits for it, up to
 * 30 s when the name server is silent.
 *
 * A worker thread that is still alive counts as a running lookup, because nothing else keeps an engine's thread alive
 * after its cluster has stopped.
 */
export function watchLookups(): () => boolean {
  const threads = new Set<Worker>();
  process.on('worker', (thread) => {
    threads.add(thread);
    thread.once('exit', () => threads.delete(thread));
  });
  return () => threads.size > 0 || process.getActiveResourcesInfo().includes('GetAddrInfoReqWrap');
}
