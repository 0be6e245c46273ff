import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { stopChild } from '../../helpers/children.ts';
import { POLL, type Project, type Untyped } from './project.ts';

type Kind = 'default' | 'redis' | 'hearsay' | 'publish';
/** Runs on the first server. `socket` is its own client, and `n` the number of the step. */
type Step = (nsp: Untyped, socket: Untyped, n: number) => unknown;

const STEPS: Record<string, Step> = {
  all: (nsp, _, n) => nsp.emit('e', n),
  room: (nsp, _, n) => nsp.to('r').emit('e', n),
  except: (nsp, _, n) => nsp.except('r').emit('e', n),
  direct: (_, socket, n) => socket.emit('e', n),
  others: (_, socket, n) => socket.broadcast.emit('e', n),
  join: (_, socket) => socket.join('r'),
  leave: (_, socket) => socket.leave('r'),
  values: (nsp, _, n) => nsp.emit('e', { bytes: Buffer.of(n), at: new Date(n), text: 'é' }, null),
  bigint: (nsp) => nsp.emit('e', 1n),
  reused(nsp, _, n) {
    const list = [n];
    nsp.emit('e', list);
    list.length = 0;
  },
};

/** Here the Redis adapter differs from the default one: it changes even local rooms through Redis. */
const STEPS_WITHOUT_REDIS: Record<string, Step> = {
  ...STEPS,
  joinAll: (nsp) => nsp.socketsJoin('r'),
  leaveAll: (nsp) => nsp.in('r').socketsLeave('r'),
  disconnect: (nsp) => nsp.except('r').disconnectSockets(),
  serializer: (nsp, _, n) =>
    nsp.emit('e', {
      n,
      toJSON(key: string) {
        return { ...this, key, n: this.n + 1 };
      },
    }),
};

/** The same scripts with real clients: one server with the default adapter, two with the others. */
export function describeSocketIoDifferential(project: Project): void {
  describe.runIf(process.env['INTEROP_REDIS'])('Socket.IO beside other adapters', () => {
    const cleanups: (() => unknown)[] = [];
    const warnings: string[] = [];
    let redis: ChildProcess;
    let folder: string;
    let namespaces = 0;

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'hearsay-redis-'));
      redis = spawn(process.env['INTEROP_REDIS'] as string, ['--port', '0', '--unixsocket', 's'], { cwd: folder });
      let output = '';
      redis.stdout?.on('data', (chunk) => (output += chunk));
      await vi.waitUntil(() => /ready to accept/i.test(output), POLL);
    });
    afterEach(async () => {
      for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
    });
    afterAll(async () => {
      await stopChild(redis);
      rmSync(folder, { recursive: true });
    });

    async function redisAdapter() {
      const open = () => project.require('redis').createClient({ socket: { path: join(folder, 's') } });
      const clients = await Promise.all([open().connect(), open().connect()]);
      cleanups.push(() => Promise.all(clients.map((client) => client.close())));
      return project.require('@socket.io/redis-adapter').createAdapter(...clients);
    }

    /** Each call joins the members in `seeds`, and adds its own. */
    async function hearsayAdapter(seeds: string[], load = project.require, adapterOptions = {}) {
      const options = { name: `io-${seeds.length}`, bind: '127.0.0.1:0', seeds, profile: 'lan' };
      const cluster = await load('hearsay').Cluster.start(options);
      seeds.push(cluster.self.address);
      cleanups.push(() => cluster.stop());
      const logger = { warn: (_: object, text: string) => warnings.push(text) };
      return load('hearsay/socket.io').createAdapter(cluster, { logger, ...adapterOptions });
    }

    async function serve(options: object): Promise<Untyped> {
      const http = createServer().listen(0, '127.0.0.1');
      await once(http, 'listening');
      const io = new (project.require('socket.io').Server)(http, options);
      cleanups.push(() => io.close());
      io.of(/^\/doc-/).on('connection', (socket: Untyped) => {
        socket.join('r');
        if (socket.handshake.auth.wantsCount)
          socket.nsp.fetchSockets().then(({ length }: unknown[]) => socket.emit('count', length));
      });
      return io;
    }

    async function startPair(kind: Kind, options: object = {}): Promise<Untyped[]> {
      if (kind === 'default') return Array(2).fill(await serve(options));
      const seeds: string[] = [];
      const start = async () =>
        serve({
          ...options,
          adapter: await (kind === 'redis'
            ? redisAdapter()
            : hearsayAdapter(seeds, project.require, kind === 'publish' ? { via: kind } : {})),
        });
      return [await start(), await start()];
    }

    function connect(io: Untyped, name: string, auth = {}) {
      const url = `http://127.0.0.1:${(io.httpServer.address() as AddressInfo).port}${name}`;
      const options = { forceNew: true, reconnection: false, transports: ['websocket'], auth };
      const client = project.require('socket.io-client').io(url, options);
      cleanups.push(() => client.close());
      return client;
    }

    /** Runs steps in one turn. Returns which of them threw, and what a client on each server has received. */
    async function play(pair: Untyped[], steps: Step[]) {
      const name = `/doc-${namespaces++}`;
      const clients = pair.map((io) => connect(io, name));
      await Promise.all(clients.map((client) => once(client, 'connect')));
      const nsp = pair[0].of(name);
      await expect.poll(() => nsp.adapter.serverCount(), POLL).toBe(new Set(pair).size);
      const received = clients.map((client) => {
        const events: unknown[] = [];
        client.on('e', (...args: unknown[]) => events.push(args));
        return new Promise((resolve) => {
          for (const last of ['end', 'disconnect']) client.on(last, () => resolve([...events, last]));
        });
      });
      const socket = nsp.sockets.get(clients[0].id);
      const threw = [...steps.keys()].filter((n) => {
        try {
          steps[n](nsp, socket, n);
          return false;
        } catch {
          return true;
        }
      });
      nsp.emit('end');
      return { threw, received: await Promise.all(received) };
    }

    it.each([
      [['default', 'redis'], STEPS],
      [['default'], STEPS_WITHOUT_REDIS],
    ] as const)('30 generated scripts have the same results as with the adapters %j', async (kinds, steps) => {
      const [ours, ...others] = await Promise.all(
        ['hearsay' as const, 'publish' as const, ...kinds].map((kind) => startPair(kind)),
      );
      const scripts = fc.array(fc.constantFrom(...Object.keys(steps)), { minLength: 12 });
      for (const names of fc.sample(scripts, { seed: 1, numRuns: 30 })) {
        const script = names.map((name) => steps[name]);
        const result = await play(ours, script);
        for (const pair of others) expect(result, names.join()).toEqual(await play(pair, script));
      }
    });

    it.each(['default', 'redis', 'hearsay', 'publish'] as const)(
      '%s: a new namespace lists all sockets',
      async (kind) => {
        const counts: unknown[] = [];
        for (const io of await startPair(kind))
          counts.push(...(await once(connect(io, '/doc-new', { wantsCount: true }), 'count')));
        expect(counts).toEqual([1, 2]);
      },
    );

    it.each(['redis', 'hearsay', 'publish'] as const)(
      '%s: no request waits for a server without the namespace',
      async (kind) => {
        const nsp = (await startPair(kind))[1].of('/alone');
        const requests = [nsp.fetchSockets(), nsp.serverSideEmitWithAck('x')];
        expect(await Promise.all(requests)).toEqual([[], []]);
        expect(await nsp.timeout(30_000).emitWithAck('x')).toEqual([]);
      },
    );

    it.each(['default', 'redis', 'hearsay', 'publish'] as const)(
      '%s: an event before close() arrives',
      async (kind) => {
        const [io] = await startPair(kind);
        const client = connect(io, '/');
        await once(client, 'connect');
        io.emit('over', 1);
        expect((await Promise.all([once(client, 'over'), io.close()]))[0]).toEqual([1]);
      },
    );

    it('connectionStateRecovery adds no argument, as with Redis, and causes a warning', async () => {
      for (const kind of ['redis', 'hearsay', 'publish'] as const) {
        const { received } = await play(await startPair(kind, { connectionStateRecovery: {} }), [STEPS['all']]);
        expect(received).toEqual(Array(2).fill([[0], 'end']));
      }
      expect(warnings.at(-1)).toMatch(/connectionStateRecovery/);
    });

    it.runIf(process.env['INTEROP_RELEASE'])('works in both directions with a server of the last release', async () => {
      const released = createRequire(join(process.env['INTEROP_RELEASE'] as string, 'package.json'));
      const seeds: string[] = [];
      const pair = [await serve({ adapter: await hearsayAdapter(seeds, released) })];
      pair.push(await serve({ adapter: await hearsayAdapter(seeds) }));
      for (const [i, io] of pair.entries()) {
        const { received } = await play([io, pair[1 - i]], [STEPS['room']]);
        expect(received).toEqual(Array(2).fill([[0], 'end']));
        expect(await io.of(`/doc-${namespaces - 1}`).fetchSockets()).toHaveLength(2);
        expect(await io.of(`/only-${i}`).fetchSockets()).toEqual([]);
      }
    });
  });
}
