import { finished } from 'node:stream';

interface Followers {
  readonly controllers: Set<AbortController>;
  readonly listener: () => void;
}

/** One listener per signal, because Node warns when more than ten calls share one. */
const followersOf = new WeakMap<AbortSignal, Followers>();
const unread = new FinalizationRegistry<() => void>((release) => release());

/**
 * Aborts `controller` when `signal` aborts, until the returned function is called. AbortSignal.any() is not
 * used, because on Node 20 it leaks with a long-lived signal.
 */
export function follow(signal: AbortSignal, controller: AbortController): () => void {
  if (signal.aborted) controller.abort(signal.reason);
  const { controllers, listener } = followersOf.get(signal) ?? listenTo(signal);
  controllers.add(controller);
  return () => {
    if (!controllers.delete(controller) || controllers.size > 0) return;
    signal.removeEventListener('abort', listener);
    followersOf.delete(signal);
  };
}

function listenTo(signal: AbortSignal): Followers {
  const controllers = new Set<AbortController>();
  const listener = (): void => {
    for (const controller of controllers) controller.abort(signal.reason);
  };
  signal.addEventListener('abort', listener);
  followersOf.set(signal, { controllers, listener });
  return { controllers, listener };
}

/** Calls `release` when the body was read, has failed, or was garbage-collected unread. */
export function afterBody({ body }: Response, release: () => void): void {
  if (body === null) {
    release();
    return;
  }
  unread.register(body, release, release);
  // It takes web streams too, and does not lock them.
  finished(body as unknown as NodeJS.ReadableStream, () => {
    unread.unregister(release);
    release();
  });
}
