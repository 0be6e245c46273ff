import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Cluster } from 'hearsay';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { FAULTS, play, simulate } from '../../../house/recipe-play.ts';
import { freePort } from '../../helpers/children.ts';
import { MAJORS, POLL, type Project, type Untyped } from './project.ts';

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

    it.each(CHATS)('the clients of %s chat on while a server is paused or killed', async (file) => {
      const ports = [await freePort(), await freePort(), await freePort()];
      const servers = ports.map((PORT, i) => start(i, [file], { PORT }));
      await until(servers, 'serves the lobby');
      const { io } = project.require('socket.io-client');
      const clients = ports.map((port) => io(`http://127.0.0.1:${port}`, { forceNew: true, reconnection: false }));
      onTestFinished(() => {
        for (const client of clients) client.close();
      });
      /** Waits until each of the first `count` clients has heard all of them say `word`. */
      const chat = (word: string, count: number) => {
        const talkers = clients.slice(0, count);
        const heard = talkers.map((client) => {
          const senders = new Set<number>();
          client.on('said', ([said, from]: [string, number]) => said === word && senders.add(from));
          return senders;
        });
        const sizes = (): number[] => {
          for (const [i, client] of talkers.entries()) client.emit('say', [word, i]);
          return heard.map(({ size }) => size);
        };
        return expect.poll(sizes, POLL).toEqual(talkers.map(() => count));
      };
      const [name] = servers[2].output.split(' ');
      await chat('before', 3);
      servers[2].child.kill('SIGSTOP');
      await expect.poll(() => seed.member(name)?.status, POLL).toBe('dead');
      await chat('paused', 2);
      servers[2].child.kill('SIGCONT');
      // The clients do not reconnect, so the third has kept its connection.
      await chat('resumed', 3);
      servers[2].child.kill('SIGKILL');
      await expect.poll(() => clients[2].connected, POLL).toBe(false);
      await chat('killed', 2);
    });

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
        const flood = await caller.call((state) => Promise.all(Array.from({ length: 2000 }, state.greet)));
        expect(flood.sort().join('')).toBe('a'.repeat(1000) + 'b'.repeat(1000));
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

    it('gRPC calls avoid an instance that is paused, killed or shut down, and an open call is not retried', async () => {
      const { status } = project.require('@grpc/grpc-js');
      const [caller, a, b, c] = [0, 1, 2, 3].map(() => project.remote(process.execPath, { SEED: seed.self.address }));
      const serve = async (state: Untyped, name: string) => {
        await state.join(`greeter-${name}`);
        const { Server, ServerCredentials } = await state.load('@grpc/grpc-js');
        const server = new Server();
        const greet = ({ request }: Untyped, done: Untyped) =>
          request === 'hold' ? console.log('holding') : done(null, name);
        const method = { path: '/Greeter/Greet', requestDeserialize: String, responseSerialize: Buffer.from };
        server.addService({ greet: method }, { greet });
        const port = await new Promise((resolve) =>
          server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_: unknown, bound: number) =>
            resolve(bound),
          ),
        );
        await state.cluster.registry().register({ name: 'faulty', port });
        const close = [() => new Promise((resolve) => server.tryShutdown(resolve)), state.cluster];
        process.once('SIGTERM', () => state.cluster.shutdown({ close }).then(() => process.exit(0)));
      };
      const connectCaller = async (state: Untyped) => {
        await state.join('faulty-caller');
        const { Client, credentials } = await state.load('@grpc/grpc-js');
        (await state.load('./resolver.js')).registerResolver(state.cluster.registry());
        const client = new Client('hearsay:faulty', credentials.createInsecure());
        state.greet = (text: string, ms: number) =>
          new Promise((resolve) =>
            client.makeUnaryRequest(
              '/Greeter/Greet',
              Buffer.from,
              String,
              text,
              { deadline: Date.now() + ms },
              (error: Untyped, reply: string) => resolve(error ? `(${error.code})` : reply),
            ),
          );
      };
      const answerers = async () =>
        (await caller.call((state) => Promise.all([1, 2, 3, 4].map(() => state.greet('Ada', 500))))).sort().join('');
      await Promise.all([caller.call(connectCaller), a.call(serve, 'a')]);
      await expect.poll(answerers, POLL).toBe('aaaa');
      const held = caller.call((state) => state.greet('hold', 600_000));
      await until([a], 'holding');
      await b.call(serve, 'b');
      await expect.poll(answerers, POLL).toBe('aabb');

      a.child.kill('SIGSTOP');
      await expect.poll(answerers, POLL).toBe('bbbb');
      expect(await Promise.race([held, 'open'])).toBe('open');
      a.child.kill('SIGCONT');
      await expect.poll(answerers, POLL).toBe('aabb');

      a.child.kill('SIGKILL');
      expect(await held).toBe(`(${status.UNAVAILABLE})`);
      await expect.poll(answerers, POLL).toBe('bbbb');

      await c.call(serve, 'c');
      await expect.poll(answerers, POLL).toBe('bbcc');
      b.child.kill('SIGTERM');
      await expect.poll(answerers, POLL).toBe('cccc');
      expect(b.output).toBe('');
    });

    it.each(FAULTS)('otel.ts ends the span of every call under %s, in the simulator', async (fault) => {
      const { context, propagation, SpanKind, SpanStatusCode, trace } = project.require('@opentelemetry/api');
      const sdk = project.require('@opentelemetry/sdk-trace-node');
      const exporter = new sdk.InMemorySpanExporter();
      const provider = new sdk.NodeTracerProvider({ spanProcessors: [new sdk.SimpleSpanProcessor(exporter)] });
      provider.register();
      onTestFinished(() => {
        for (const api of [context, propagation, trace]) api.disable();
      });
      const { traceCalls } = await import(join(project.path, 'otel.js'));
      const calls: Promise<boolean>[] = [];
      await play(
        fault,
        { seed: 1 },
        (cluster: Cluster) => {
          traceCalls(cluster);
          return cluster.shards('stock', { count: 16, gain: () => ({}), answer: () => 'ok', lose: () => '' });
        },
        (running: Map<string, Untyped>) => {
          const [, stock] = [...running].at(1) as Untyped;
          const call = stock.ask(`k${calls.length}`, '', { timeoutMs: 500 });
          calls.push(
            call.then(
              () => true,
              () => false,
            ),
          );
        },
      );
      const answered = (await Promise.all(calls)).filter(Boolean).length;
      await provider.forceFlush();
      const spansOf = (kind: number) => exporter.getFinishedSpans().filter((span: Untyped) => span.kind === kind);
      const continued = new Set(spansOf(SpanKind.SERVER).map((span: Untyped) => span.parentSpanContext?.spanId));
      const succeeded = spansOf(SpanKind.CLIENT).filter((span: Untyped) => span.status.code !== SpanStatusCode.ERROR);
      expect(spansOf(SpanKind.CLIENT)).toHaveLength(calls.length);
      expect(succeeded).toHaveLength(answered);
      expect(succeeded.filter((span: Untyped) => !continued.has(span.spanContext().spanId))).toHaveLength(0);
      if (fault === 'a deploy') expect(answered).toBe(calls.length);
      if (/pause|machine/.test(fault)) expect(answered).toBeLessThan(calls.length);
    });

    it('otel.ts ends the spans of 4,000 calls at once, with long keys and too much baggage', async () => {
      const { context, propagation, trace } = project.require('@opentelemetry/api');
      const sdk = project.require('@opentelemetry/sdk-trace-node');
      const exporter = new sdk.InMemorySpanExporter();
      const provider = new sdk.NodeTracerProvider({ spanProcessors: [new sdk.SimpleSpanProcessor(exporter)] });
      provider.register();
      onTestFinished(() => {
        for (const api of [context, propagation, trace]) api.disable();
      });
      const { traceCalls } = await import(join(project.path, 'otel.js'));
      const { sim, clusters } = simulate();
      for (const cluster of clusters) traceCalls(cluster);
      clusters[0].shards('stock', { gain: () => ({}), answer: () => 'ok' });
      const stock = clusters[1].shards('stock');
      await sim.runAsync(3000);
      const baggage = propagation.createBaggage({ a: { value: 'x'.repeat(4090) }, b: { value: 'x'.repeat(4090) } });
      await context.with(propagation.setBaggage(context.active(), baggage), () =>
        Promise.all(Array.from({ length: 4000 }, (_, i) => stock.ask(`${i}`.padEnd(1024, '€'), ''))),
      );
      await provider.forceFlush();
      const spans = exporter.getFinishedSpans();
      expect([spans.length, new Set(spans.map((span: Untyped) => span.spanContext().traceId)).size]).toEqual([
        8000, 4000,
      ]);
    });

    it('on Node 20, 22 and 24: cache.ts drops a key that another process invalidates', async () => {
      const caches = project.nodes.map((node) => project.remote(node, { SEED: seed.self.address }));
      for (const [i, cache] of caches.entries()) {
        await cache.call(async (state, name) => {
          await state.join(name);
          state.loads = 0;
          state.cache = await (await state.load('./cache.js')).cache(state.cluster, 'users', async () => ++state.loads);
          await state.cache.get('user/17');
        }, `cache-${i}`);
      }
      await caches.at(-1)?.call((state) => state.cache.invalidate('user/17'));
      const values = () => Promise.all(caches.map((cache) => cache.call((state) => state.cache.get('user/17'))));
      await expect.poll(values, POLL).toEqual([2, 2, 2]);
    });
  });
}
