import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { onTestFinished, vi } from 'vitest';
import { freePort } from '../../scripts/helpers/programs.mjs';

/** Whoever listens here may use the default ports. It lies below the range of freePort(). */
const LOCK_PORT = 19_946;
/** The options of a test that waits for a default port, which another file may keep for as long as it runs. */
export const AWAITS_PORTS = { timeout: 900_000 };

/**
 * An address for a test that needs it to stay closed, or binds it later. A port that the kernel chose and a test has
 * released may go to any other socket.
 */
export async function freeAddress(): Promise<string> {
  return `127.0.0.1:${await freePort()}`;
}

/**
 * Waits until no other test on this machine uses the ports from 7946 on, and keeps them until this test ends. A node
 * with the seed 127.0.0.1 joins whatever listens there. Every other test passes `bind`.
 */
export async function holdDefaultPorts(): Promise<void> {
  for (;;) {
    const waiting: Socket[] = [];
    const lock = createServer((socket) => waiting.push(socket.on('error', () => undefined)));
    if (await once(lock.listen(LOCK_PORT, '127.0.0.1'), 'listening').catch(() => false)) {
      onTestFinished(() => {
        lock.close();
        for (const socket of waiting) socket.destroy();
      });
      return;
    }
    await new Promise((resolve) =>
      connect(LOCK_PORT, '127.0.0.1')
        .on('error', () => undefined)
        .on('close', resolve)
        .resume(),
    );
  }
}

/** Listens on this port until the test ends. Waits if another test has it. */
export async function occupy(port: number, host: string): Promise<void> {
  const server = createServer((socket) => socket.destroy());
  onTestFinished(() => void server.close());
  await vi.waitFor(() => once(server.listen(port, host), 'listening'), AWAITS_PORTS);
}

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
