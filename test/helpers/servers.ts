import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { onTestFinished } from 'vitest';

/** Lets a server listen on a free port of a loopback address. Resolves with that port. */
export async function listening(server: Server, host = '127.0.0.1'): Promise<number> {
  await once(server.listen(0, host), 'listening');
  return (server.address() as AddressInfo).port;
}

/** A seed that accepts streams and never answers, until the end of the test. */
export async function silentSeed(): Promise<{ address: string; called: Promise<unknown> }> {
  const server = createServer((socket) => closers.push(() => socket.destroy()));
  const closers: (() => void)[] = [() => server.close()];
  onTestFinished(() => {
    for (const close of closers) close();
  });
  return { address: `127.0.0.1:${await listening(server)}`, called: once(server, 'connection') };
}
