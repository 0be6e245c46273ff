import { subscribe, unsubscribe } from 'node:diagnostics_channel';

/** The fields of undici's own request object. `abort` is null until a connection takes the request. */
interface UndiciRequest {
  readonly origin?: unknown;
  readonly abort?: unknown;
  readonly aborted?: unknown;
}

const CHANNEL = 'undici:request:create';

/**
 * Calls `send`, and observes the undici request that Node's fetch() dispatches for `url` during that call. The returned
 * `isWaiting` is true while that request is known to be still waiting for a connection. With another implementation of
 * fetch(), or if undici renames its fields, it is always false, so the request counts as sent.
 */
export function dispatched<T>(url: URL, send: () => T): { readonly result: T; readonly isWaiting: () => boolean } {
  const requests: UndiciRequest[] = [];
  const note = (message: unknown): void => void requests.push((message as { request: UndiciRequest }).request);
  const isWaiting = (): boolean =>
    requests.some(({ origin }) => String(origin) === url.origin) &&
    requests.every(({ abort, aborted }) => abort === null && aborted === false);
  subscribe(CHANNEL, note);
  try {
    return { result: send(), isWaiting };
  } finally {
    unsubscribe(CHANNEL, note);
  }
}
