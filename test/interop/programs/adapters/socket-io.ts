import { once } from 'node:events';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { POLL, type Project, type Remote } from './project.ts';

type Three<T> = [T, T, T];

/** Three servers, on Node 20, 22 and 24, with one real client each. Each test has a namespace of its own. */
export function describeSocketIo(project: Project): void {
  describe('Socket.IO', () => {
    let servers: Three<Remote>;
    let first: Remote;
    const ports: number[] = [];
    let clients: Three<ReturnType<typeof connect>>;
    /** The arguments of the events named `test`, by client. */
    let heard: Three<unknown[]>;
    let namespaces = 0;

    const connect = (i: number, namespace: string) =>
      project.require('socket.io-client').io(`http://127.0.0.1:${ports[i]}${namespace}`, {
        forceNew: true,
        reconnection: false,
        transports: ['websocket'],
      });

    async function startServer(i: number, seed: string): Promise<[Remote, string]> {
      const server = project.remote(project.nodes[i] as string, { SEED: seed });
      const [address, port] = await server.call(async (state, name) => {
        const joined = await state.join(name);
        const http = (await state.load('node:http')).createServer();
        await new Promise((resolve) => http.listen(0, '127.0.0.1', resolve));
        const { createAdapter } = await state.load('hearsay/socket.io');
        state.io = new (await state.load('socket.io')).Server(http, { adapter: createAdapter(state.cluster) });
        state.cluster.on('message', () => console.log('a plain message'));
        return [joined, http.address().port];
      }, `io-${i}`);
      ports[i] = port;
      return [server, address];
    }

    const onAll = <T>(step: Parameters<typeof first.call<T>>[0], ...args: unknown[]) =>
      Promise.all(servers.map((server) => server.call(step, ...args)));
    const joinRoom = (i: 0 | 1 | 2, room: string) => servers[i].call((state, name) => state.socket.join(name), room);
    const rooms = () =>
      onAll(({ socket }) =>
        [...socket.rooms]
          .filter((room) => room !== socket.id)
          .sort()
          .join(),
      );
    /** Events are ordered, so what has not arrived before a last event does not arrive at all. */
    async function settled(): Promise<Three<unknown[]>> {
      const ends = clients.map((client) => once(client, 'end'));
      await first.call(({ nsp }) => nsp.emit('end'));
      await Promise.all(ends);
      return heard;
    }

    beforeAll(async () => {
      const [seed, address] = await startServer(0, '');
      const others = await Promise.all([startServer(1, address), startServer(2, address)]);
      first = seed;
      servers = [seed, others[0][0], others[1][0]];
    });
    afterAll(() => project.stopAll());

    beforeEach(async () => {
      const name = `/n${namespaces++}`;
      await onAll((state, namespace) => {
        state.nsp = state.io.of(namespace).on('connection', (socket: unknown) => (state.socket = socket));
      }, name);
      clients = [connect(0, name), connect(1, name), connect(2, name)];
      heard = [[], [], []];
      for (const [i, client] of clients.entries()) client.on('test', (...args: unknown[]) => heard[i]?.push(...args));
      await Promise.all(clients.map((client) => once(client, 'connect')));
      await expect.poll(() => onAll(({ nsp }) => nsp.adapter.serverCount()), POLL).toEqual([3, 3, 3]);
    });
    afterEach(() => {
      for (const client of clients) client.close();
      expect(servers.map(({ output }) => output)).toEqual(['', '', '']);
    });

    it('a broadcast reaches all clients with its binary values, and no other namespace', async () => {
      const outsider = connect(1, '/');
      const strays: unknown[] = [];
      outsider.on('test', (value: unknown) => strays.push(value));
      await once(outsider, 'connect');
      await first.call(({ nsp }) => nsp.emit('test', 1, 'é', { deep: [Buffer.of(3, 4)] }, new Date(0)));
      const expected = [1, 'é', { deep: [Buffer.of(3, 4)] }, '1970-01-01T00:00:00.000Z'];
      expect(await settled()).toEqual([expected, expected, expected]);
      await Promise.all([once(outsider, 'test'), first.call(({ io }) => io.emit('test', 'main'))]);
      outsider.close();
      expect(strays).toEqual(['main']);
    });

    it('a broadcast can be limited to a room, exclude a room, or stay on its server', async () => {
      await joinRoom(1, 'red');
      await first.call(({ nsp }) => {
        nsp.to('red').emit('test', 'to');
        nsp.except('red').emit('test', 'except');
      });
      await first.call(({ nsp }) => nsp.local.emit('test', 'local'));
      expect(await settled()).toEqual([['except', 'local'], ['to'], ['except']]);
    });

    it('rooms with long names stay apart', async () => {
      const room = '€'.repeat(20_000);
      await Promise.all([joinRoom(1, room), joinRoom(2, `${room}2`)]);
      await first.call(({ nsp }, name) => nsp.to(name).emit('test', 'to'), room);
      expect(await settled()).toEqual([[], ['to'], []]);
    });

    it('a broadcast collects the acknowledgements of all clients, also binary ones, and of none', async () => {
      for (const [i, client] of clients.entries())
        client.on('ask', (reply: (value: unknown) => void) => reply(Buffer.of(i)));
      const ask = (room: string[]) =>
        first.call(async ({ nsp }, to) => {
          const replies = await nsp.to(to).timeout(30_000).emitWithAck('ask');
          return replies.map((reply: Buffer) => reply.toString('hex')).sort();
        }, room);
      expect([await ask([]), await ask(['empty'])]).toEqual([['00', '01', '02'], []]);
    });

    it('a broadcast times out when one client does not acknowledge', async () => {
      for (const client of clients.slice(0, 2)) client.on('ask', (reply: (value: unknown) => void) => reply(1));
      await expect(first.call(({ nsp }) => nsp.timeout(200).emitWithAck('ask'))).rejects.toThrow(/timed out/);
    });

    it('socketsJoin() and socketsLeave() select all sockets, a room or one id', async () => {
      await joinRoom(1, 'red');
      await first.call(({ nsp }, id) => {
        nsp.socketsJoin('a');
        nsp.in('red').socketsJoin('b');
        nsp.in(id).socketsJoin('c');
      }, clients[2].id);
      await settled();
      expect(await rooms()).toEqual(['a', 'a,b,red', 'a,c']);
      await first.call(({ nsp }, id) => {
        nsp.in('red').socketsLeave('a');
        nsp.in(id).socketsLeave('c');
        nsp.socketsLeave('b');
      }, clients[2].id);
      await settled();
      expect(await rooms()).toEqual(['a', 'red', 'a']);
    });

    it('disconnectSockets() disconnects all clients, after the events that were emitted before', async () => {
      const reasons = clients.map(async (client) => (await once(client, 'disconnect'))[0]);
      await first.call(({ nsp }) => {
        nsp.emit('test', 'bye');
        nsp.disconnectSockets(true);
      });
      expect(await Promise.all(reasons)).toEqual(clients.map(() => 'io server disconnect'));
      expect(heard).toEqual([['bye'], ['bye'], ['bye']]);
    });

    it('fetchSockets() returns all sockets, one with its data, or the local ones', async () => {
      await servers[1].call(({ socket }) => {
        socket.data = { user: 17 };
        socket.handshake.sessionStore = socket;
      });
      const result = await first.call(async ({ nsp }, id) => {
        const [one] = await nsp.in(id).fetchSockets();
        const counts = [(await nsp.fetchSockets()).length, (await nsp.local.fetchSockets()).length];
        return { counts, data: one.data, rooms: [...one.rooms], address: one.handshake.address };
      }, clients[1].id);
      expect(result).toEqual({ counts: [3, 1], data: { user: 17 }, rooms: [clients[1].id], address: '127.0.0.1' });
    });

    it('serverSideEmit() reaches the other servers only, and collects their replies', async () => {
      await onAll((state) => {
        state.told = [];
        state.nsp.on('tell', (...args: unknown[]) => state.told.push(...args));
        state.nsp.on('ask', (reply: (value: unknown) => void) => reply(state.cluster.name));
      });
      const replies = await first.call(({ nsp }) => {
        nsp.serverSideEmit('tell', 'x', 2);
        return nsp.serverSideEmitWithAck('ask');
      });
      expect(replies.sort()).toEqual(['io-1', 'io-2']);
      expect(await onAll(({ told }) => told)).toEqual([[], ['x', 2], ['x', 2]]);
    });

    it('serverSideEmit() times out with the replies that it has when one server does not reply', async () => {
      await servers[1].call(({ nsp }) => void nsp.on('ask', (reply: (value: unknown) => void) => reply('one')));
      const result = first.call(({ nsp }) =>
        nsp
          .serverSideEmitWithAck('ask')
          .catch((error: Error & { responses: unknown }) => [error.message, error.responses]),
      );
      expect(await result).toEqual(['timeout reached: missing 1 responses', ['one']]);
    });

    it('20,000 events that are emitted at 10,000 a second all arrive, in order', async () => {
      await first.call(async ({ nsp }) => {
        const beganMs = performance.now();
        for (let sent = 0; sent < 20_000; await new Promise((resolve) => setTimeout(resolve, 1)))
          while (sent < Math.min(20_000, 10 * (performance.now() - beganMs))) nsp.emit('test', sent++);
      });
      const misplaced = (await settled()).map((events) => [events.length, events.findIndex((value, i) => value !== i)]);
      expect(misplaced).toEqual(clients.map(() => [20_000, -1]));
    });

    it.each(['broadcast', 'publish'])('a script that only emits via %s() exits, and its events arrive', async (via) => {
      const [seed, namespace] = await first.call(({ cluster, nsp }) => [cluster.self.address, nsp.name]);
      const script = project.start(process.execPath, ['emitter.mjs', seed, namespace, via]);
      expect([await script.exit, script.output]).toEqual([0, '']);
      await expect.poll(() => heard, POLL).toEqual(clients.map(() => [1, 2]));
    });

    it('requests stop waiting for a server that closes or is killed, before their timeout', async () => {
      const replies = first.call(({ nsp }) => nsp.serverSideEmitWithAck('unanswered'));
      await servers[1].call(({ io }) => io.close());
      servers[2].child.kill('SIGKILL');
      expect(await first.call(async ({ nsp }) => (await nsp.fetchSockets()).length)).toBe(1);
      expect(await replies).toEqual([]);
    });
  });
}
