import type { HttpResponse } from './port.ts';

/** Headers of all answers. The routes of the dashboard's pages add their own. */
const COMMON_HEADERS: Readonly<Record<string, string>> = {
  'cache-control': 'no-store',
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
};

/** A response that is ready to be written: it has all its headers, and a text body has been converted to bytes. */
export interface Outgoing {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | AsyncIterable<string | Uint8Array>;
}

const EMPTY = new Uint8Array(0);

/** Adds the headers that all answers have in common, and converts a text body to bytes. */
export function outgoing({ status, headers, body = EMPTY }: HttpResponse): Outgoing {
  return {
    status,
    headers: { ...COMMON_HEADERS, ...headers },
    body: typeof body === 'string' ? Buffer.from(body) : body,
  };
}

/**
 * Sends a body piece by piece. `write` resolves when there is room for the next piece. When the client disconnects,
 * sending stops and the body's iterator is closed.
 */
export async function pump(
  body: AsyncIterable<string | Uint8Array>,
  write: (piece: string | Uint8Array) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const pieces = body[Symbol.asyncIterator]();
  const stop = (): void => void pieces.return?.();
  signal.addEventListener('abort', stop, { once: true });
  try {
    while (!signal.aborted) {
      const { done, value } = await pieces.next();
      if (done || signal.aborted) return;
      await write(value);
    }
  } finally {
    signal.removeEventListener('abort', stop);
  }
}
