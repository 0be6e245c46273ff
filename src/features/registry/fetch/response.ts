import { finished } from 'node:stream';
import { globalFetch } from './global-fetch.ts';
import { fetchFailed } from './request.ts';

type BodyListener = (wasReading: boolean, error?: unknown) => void;

const unread = new FinalizationRegistry<BodyListener>((listener) => listener(false));

/** Calls `listener` when the body was read, has failed, or was garbage-collected unread. */
export function afterBody({ body }: Response, listener: BodyListener): void {
  if (body === null) {
    listener(false);
    return;
  }
  unread.register(body, listener, listener);
  // finished() accepts web streams too, and does not lock them.
  finished(body as unknown as NodeJS.ReadableStream, (error) => {
    unread.unregister(listener);
    listener(body.locked, error);
  });
}

/** Calls `listener` in the next turn of the event loop, unless somebody has begun to read the body by then. */
export function unlessReading({ body }: Response, listener: () => void): void {
  if (body !== null) setImmediate(() => body.locked || listener());
}

/** Makes `response.redirected` return true, on the response and on all its clones. */
export function asRedirected(response: Response): Response {
  const clone = response.clone.bind(response);
  return Object.defineProperties(response, {
    redirected: { value: true, configurable: true },
    clone: { value: () => asRedirected(clone()), configurable: true, writable: true },
  });
}

/**
 * Checks a response's body against `integrity`, and rejects as fetch() would. To get exactly the rules of fetch(), it
 * fetches a copy of the body from a blob URL.
 */
export async function checkIntegrity(response: Response, integrity: string): Promise<void> {
  if (response.body === null) throw fetchFailed('integrity mismatch');
  const url = URL.createObjectURL(await response.clone().blob());
  try {
    await globalFetch(url, { integrity });
  } finally {
    URL.revokeObjectURL(url);
  }
}
