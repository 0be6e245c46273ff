import { once } from 'node:events';
import { connect } from 'node:net';
import type { Cluster } from 'hearsay';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { freePort } from '../children.ts';
import { MAJORS, POLL, type Project } from './project.ts';

/** The programs of docs/recipes.md, which the project has compiled under `strict`. */
export function describeRecipes(project: Project): void {
  describe('recipes', () => {
    let seed: Cluster;
    beforeAll(async () => {
      seed = await project.require('hearsay').Cluster.start({ name: 'seed', bind: '127.0.0.1:0' });
    });
    afterEach(() => project.stopAll());
    afterAll(() => seed.stop());

    const start = (i: number, args: string[], env = {}) =>
      project.start(project.nodes[i] as string, args, { SEED: seed.self.address, ...env });
    const onEachNode = (args: string[]) => MAJORS.map((_, i) => start(i, args));
    const until = (programs: { output: string }[], text: string) =>
      Promise.all(programs.map((program) => expect.poll(() => program.output, POLL).toContain(text)));
    const endings = (programs: ReturnType<typeof start>[]) =>
      Promise.all(programs.map(async (program) => [await program.exit, program.output]));

    it('on Node 20, 22 and 24: call.ts reaches web.ts, which exits with 0 on SIGTERM and has left', async () => {
      const servers = onEachNode(['web.js']);
      await until(servers, 'offers web');
      expect(await endings(onEachNode(['call.js']))).toEqual(
        MAJORS.map(() => [0, expect.stringMatching(/^200 hello from \S+\n$/)]),
      );
      for (const { child } of servers) child.kill('SIGTERM');
      expect(await endings(servers)).toEqual(MAJORS.map(() => [0, expect.stringMatching(/^\S+ offers web\n$/)]));
      for (const { output } of servers)
        await expect.poll(() => seed.member(output.split(' ')[0] as string)?.status, POLL).toBe('left');
    });

    it('web.ts exits with 0 on SIGTERM although a request never ends', async () => {
      const server = start(0, ['web.js']);
      const [{ host, port }] = await seed.registry().ready('web');
      await until([server], 'offers web');
      const client = connect(port, host).on('error', () => undefined);
      await once(client, 'connect');
      client.write('GET / HTTP/1.1\r\n');
      server.child.kill('SIGTERM');
      expect(await endings([server])).toEqual([[0, expect.stringContaining('has not finished')]]);
    });

    const CHATS = ['chat.js', 'fastify-chat.js'];
    it.each(CHATS)(
      'on Node 20, 22 and 24: the clients of three %s chat, and SIGTERM ends each with 0',
      async (file) => {
        const ports = [await freePort(), await freePort(), await freePort()];
        const servers = ports.map((PORT, i) => start(i, [file], { PORT }));
        await until(servers, 'serves the lobby');
        const { io } = project.require('socket.io-client');
        const clients = ports.map((port) => io(`http://127.0.0.1:${port}`, { forceNew: true, reconnection: false }));
        const heard = clients.map(() => new Set<number>());
        for (const [i, client] of clients.entries()) client.on('said', (from: number) => heard[i]?.add(from));
        const sizes = (): number[] => {
          for (const [i, client] of clients.entries()) client.emit('say', i);
          return heard.map(({ size }) => size);
        };
        await expect.poll(sizes, POLL).toEqual([3, 3, 3]);
        for (const { child } of servers) child.kill('SIGTERM');
        expect(await endings(servers)).toEqual(
          MAJORS.map(() => [0, expect.stringMatching(/^\S+ serves the lobby\n$/)]),
        );
      },
    );

    it('on Node 20, 22 and 24: gRPC calls are spread over the instances, and follow the registry', async () => {
      const grpc = project.require('@grpc/grpc-js');
      const method = { path: '/Greeter/Greet', requestDeserialize: String, responseSerialize: Buffer.from };
      const offer = async (name: string) => {
        const server = new grpc.Server();
        const greet = (call: { request: string }, done: (error: null, reply: string) => void) =>
          done(null, `${name} greets ${call.request}`);
        server.addService({ greet: method }, { greet });
        const port = await new Promise<number>((resolve) =>
          server.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (_: unknown, bound: number) =>
            resolve(bound),
          ),
        );
        return { server, instance: await seed.registry().register({ name: 'greeter', port }) };
      };
      const offered = [await offer('a'), await offer('b')];
      try {
        expect(await endings(onEachNode(['grpc-call.js']))).toEqual(
          MAJORS.map(() => [0, expect.stringMatching(/^[ab] greets Ada\n$/)]),
        );
        const caller = project.remote(process.execPath, { SEED: seed.self.address });
        await caller.call(async (state) => {
          await state.join('grpc-caller');
          const { Client, credentials } = await state.load('@grpc/grpc-js');
          (await state.load('./resolver.js')).registerResolver(state.cluster.registry());
          const client = new Client('hearsay:greeter', credentials.createInsecure());
          state.greet = () =>
            new Promise((resolve) =>
              client.makeUnaryRequest(
                '/Greeter/Greet',
                Buffer.from,
                String,
                'Ada',
                (error: { code: number }, reply: string) => resolve(error ? `(${error.code})` : reply[0]),
              ),
            );
        });
        const answerers = async () =>
          (await caller.call((state) => Promise.all([1, 2, 3, 4].map(state.greet)))).sort().join('');
        await expect.poll(answerers, POLL).toBe('aabb');
        await offered[0]?.instance.close();
        await expect.poll(answerers, POLL).toBe('bbbb');
        await offered[1]?.instance.close();
        await expect.poll(answerers, POLL).toBe(`(${grpc.status.UNAVAILABLE})`.repeat(4));
        offered.push(await offer('c'));
        await expect.poll(answerers, POLL).toBe('cccc');
      } finally {
        for (const { server } of offered) server.forceShutdown();
      }
    });

    it('on Node 20, 22 and 24: cache.ts drops a key that another process invalidates', async () => {
      const caches = project.nodes.map((node) => project.remote(node, { SEED: seed.self.address }));
      for (const [i, cache] of caches.entries()) {
        await cache.call(async (state, name) => {
          await state.join(name);
          state.cache = new Map([['user/17', 'Ada']]);
          state.invalidate = (await state.load('./cache.js')).invalidator(state.cluster, state.cache);
        }, `cache-${i}`);
      }
      await caches.at(-1)?.call((state) => state.invalidate('user/17'));
      const sizes = () => Promise.all(caches.map((cache) => cache.call((state) => state.cache.size)));
      await expect.poll(sizes, POLL).toEqual([0, 0, 0]);
    });
  });
}
