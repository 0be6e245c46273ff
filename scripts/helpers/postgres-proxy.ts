// One address for whichever PostgreSQL server is the primary, as a load balancer gives it.
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export interface PostgresProxy {
  readonly url: string;
  /** The URL of the server to which new connections go. Existing ones stay where they are. */
  target: string;
  /** The delay of each answer. */
  latencyMs: number;
  /** Resets all connections. */
  reset(): void;
  close(): void;
}

export async function startProxy(target: string, ip = '127.0.0.1'): Promise<PostgresProxy> {
  const clients = new Set<Socket>();
  const server = createServer({ noDelay: true }, (client) => {
    const { port, hostname: host } = new URL(proxy.target);
    const sockets = [client, connect({ port: Number(port), host, noDelay: true })] as const;
    clients.add(client.on('close', () => clients.delete(client)));
    client.pipe(sockets[1]).on('data', (data) => {
      if (proxy.latencyMs === 0) client.write(data);
      else setTimeout(() => client.write(data), proxy.latencyMs);
    });
    // An error is followed by 'close', which passes it on to the other side.
    for (const socket of sockets) socket.on('error', () => {}).on('close', () => sockets.map((one) => one.destroy()));
  }).listen(0, ip);
  await once(server, 'listening');
  const url = `postgres://test@${ip}:${(server.address() as AddressInfo).port}/postgres`;
  const reset = (): void => {
    for (const client of clients) client.resetAndDestroy();
  };
  const proxy: PostgresProxy = { url, target, latencyMs: 0, reset, close: () => void server.close() };
  return proxy;
}
