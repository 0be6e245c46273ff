import { Server } from 'node:net';
import { closeWebSocket, ServerConnections } from './server-connections.ts';
import type { Closable } from './shutdown-options.ts';

type WithClose = Exclude<Closable, () => unknown>;

const watched = new WeakMap<Server, ServerConnections>();

/** The connections of an entry that is a server, or has one as Fastify and Socket.IO do. The first call watches them. */
export function connectionsOf(closable: Closable): ServerConnections | undefined {
  const wrapper = closable as { readonly server?: unknown; readonly httpServer?: unknown };
  const server = [closable, wrapper.server, wrapper.httpServer].find((one) => one instanceof Server);
  if (server && !watched.has(server)) watched.set(server, new ServerConnections(server));
  return server && watched.get(server);
}

/** Closes one entry of the option `close`. */
export async function closeEntry(closable: Closable, leftMs: number): Promise<void> {
  const connections = connectionsOf(closable);
  if (typeof closable === 'function') await closable();
  else if (connections) await connections.drain(() => callClose(closable), closable instanceof Server, leftMs);
  else {
    const closed = callClose(closable);
    // A server of the package `ws` waits for its clients, and does not tell them.
    if ('handleUpgrade' in closable && 'clients' in closable && closable.clients instanceof Set)
      for (const client of closable.clients) closeWebSocket(client);
    await closed;
  }
}

function callClose(closable: WithClose): Promise<void> {
  return new Promise((resolve, reject) => {
    // Accept a server that is already closed: Socket.IO closes its HTTP server too, and a program may list both.
    const done = (error?: NodeJS.ErrnoException): void =>
      error && error.code !== 'ERR_SERVER_NOT_RUNNING' ? reject(error) : resolve();
    const result = closable.close(done);
    if (result instanceof Promise || !mayCallBack(closable.close))
      Promise.resolve(result).then(() => resolve(), reject);
  });
}

/** `length` counts neither a rest parameter nor one with a default, so only the source can rule a callback out. */
function mayCallBack(close: WithClose['close']): boolean {
  const source = String(close);
  return (
    close.length > 0 || close.name.startsWith('bound ') || !/^[^(]*\(\s*\)/.test(source) || /\barguments\b/.test(source)
  );
}
