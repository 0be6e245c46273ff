// Echo servers and their clients. Each runs in a process of its own, with default options.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Cluster } from 'hearsay';
import { actors } from 'hearsay/actors';
import { Pool } from 'undici';

export interface Contender {
  /** Resolves with the address. */
  serve(): Promise<string>;
  /** Resolves with a function that makes one call, and resolves with the length of the answer. */
  connect(address: string, inFlight: number): Promise<(data: Uint8Array, serial: number) => Promise<number>>;
}

/** hearsay encrypts, and its peer does not. */
const KEYS = [new Uint8Array(32).fill(1)];
const start = (name: string, ...seeds: string[]): Promise<Cluster> =>
  Cluster.start({ name, bind: '127.0.0.1:0', keys: KEYS, seeds });

const ECHO = {
  echo(state: { calls: number }, text: string): string {
    state.calls++;
    return text;
  },
};

export const CONTENDERS: Readonly<Record<string, Contender>> = {
  '`shards.ask()`, encrypted': {
    async serve() {
      const cluster = await start('server');
      await cluster.shards('echo', { gain: () => undefined, answer: (_, { data }) => data }).settled();
      return cluster.self.address;
    },
    async connect(address) {
      const shards = (await start('client', address)).shards('echo');
      await shards.settled();
      return async (data, serial) => (await shards.ask(`user-${serial % 1000}`, data)).length;
    },
  },
  'an actor in memory, encrypted': {
    async serve() {
      const cluster = await start('server');
      await actors(cluster, 'echo', { init: () => ({ calls: 0 }), methods: ECHO }).shards.settled();
      return cluster.self.address;
    },
    async connect(address) {
      const echo = actors<typeof ECHO>(await start('client', address), 'echo');
      await echo.shards.settled();
      // Like the bytes of the others, the argument is made once.
      let text = '';
      return async (data, serial) => {
        if (text.length !== data.length) text = Buffer.from(data).toString();
        return (await echo.get(`user-${serial % 1000}`).echo(text)).length;
      };
    },
  },
  '`cluster.ask()` to one member, encrypted': {
    async serve() {
      const cluster = await start('server');
      cluster.answer(({ data }) => data);
      return cluster.self.address;
    },
    async connect(address) {
      const cluster = await start('client', address);
      return async (data) => (await cluster.ask(['server'], data)).answers.get('server')?.length ?? 0;
    },
  },
  'undici to `node:http`, keep-alive, not encrypted': {
    async serve() {
      const server = createServer((request, response) => {
        const chunks: Buffer[] = [];
        request.on('data', (chunk) => chunks.push(chunk)).on('end', () => response.end(Buffer.concat(chunks)));
      });
      // The other contenders take turns with this one, and its connections must outlast theirs.
      server.keepAliveTimeout = 600_000;
      await once(server.listen(0, '127.0.0.1'), 'listening');
      return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    },
    async connect(address, inFlight) {
      const pool = new Pool(address, { connections: inFlight });
      return async (data) => {
        const { body } = await pool.request({ method: 'POST', path: '/', body: data });
        return (await body.arrayBuffer()).byteLength;
      };
    },
  },
};
