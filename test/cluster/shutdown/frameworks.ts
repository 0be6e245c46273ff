// Programs with frameworks from npm, or with a second loopback address.
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { slowHead } from './connections.ts';
import { clean, host, type Row } from './scene.ts';
import { readStream } from './streams.ts';
import { callOnlyHost, ONLY_HOST, QUERYING_LISTENER, underTraffic } from './work.ts';

/** Each serves `handle(request, response)`, and ends the pool in its own way. */
const APPS = {
  Express: `
    const server = await listen(http.createServer((await load('express')).default().use((a, b) => handle(a, b))));
    cluster.shutdownOnSignals({ close: [server, pool.end] });`,
  Fastify: `
    const app = (await load('fastify')).default().addHook('onClose', async () => pool.end());
    await app.get('/*', (request, reply) => void handle(request.raw, reply.hijack().raw)).listen({ host: '${host}', port: 0 });
    log('port', app.server.address().port);
    cluster.shutdownOnSignals({ close: app });`,
  NestJS: `
    await load('reflect-metadata');
    class App {
      onModuleDestroy() { pool.end(); }
      onApplicationShutdown(signal) { if (signal !== undefined) log('signal', signal); }
    }
    (await load('@nestjs/common')).Module({})(App);
    const app = await (await load('@nestjs/core')).NestFactory.create(App, { logger: false });
    await app.use((a, b) => handle(a, b)).listen(0, '${host}');
    log('port', app.getHttpServer().address().port);
    cluster.shutdownOnSignals({ close: app });`,
};
const OK = "const handle = (_, response) => response.end('ok');";
const ENDED = clean('pool ended');

const SOCKET_IO = `
  const server = await listen(http.createServer());
  const io = new (await load('socket.io')).Server(server);
  io.on('connection', (socket) => socket.on('ask', (ack) => (log('busy'), signalled.then(() => pool.query(1000)).then(ack))));`;

/** `io` listens, and `other` is the server of a second member. */
const TWO_SERVERS = `
  const [{ Server }, { createAdapter }] = [await load('socket.io'), await import('hearsay/socket.io')];
  const server = await listen(http.createServer());
  const io = new Server(server, { adapter: createAdapter(cluster) });
  const b = await start('b');
  while (!cluster.member('b')) await sleep(10);
  const other = new Server({ adapter: createAdapter(b) });
  other.on('hello', (ack) => ack(0));
  while ((await io.serverSideEmitWithAck('hello')).length === 0) await sleep(10);`;

async function socketIo(scene, transport) {
  const options = { transports: [transport], forceNew: true, reconnection: false };
  const client = scene.require('socket.io-client').io(`http://${host}:${scene.port}`, options);
  await once(client, 'connect');
  return client;
}

export const FRAMEWORK_ROWS: Row[] = [
  ...Object.entries(APPS).flatMap(([name, app]) => [
    {
      name: `${name}: a running request reaches the only host's shards, which are saved before the pool ends`,
      program: `${ONLY_HOST} const handle = async (_, response) => response.end(await callShard()); ${app}`,
      observe: callOnlyHost,
      expected: ['shard', clean('saved', 'pool ended')],
    },
    {
      name: `${name}: busy connections lose no request, and listeners finish before the pool ends`,
      program: `${OK} ${QUERYING_LISTENER} ${app}`,
      async observe(scene) {
        const { done } = await scene.busyClients();
        return Promise.all([done, underTraffic(scene)]);
      },
      expected: [['ok'], ENDED],
    },
    {
      name: `${name}: a request whose head pauses is answered`,
      program: `${OK} ${app}`,
      observe: slowHead,
      expected: ['HTTP/1.1 200 OK', ENDED],
    },
    {
      name: `${name}: an open event stream does not cost the deadline`,
      program: `const handle = (_, response) => response.writeHead(200, { 'content-type': 'text/event-stream' }).write('x'); ${app}`,
      observe: readStream(),
      expected: ['x', ENDED],
    },
  ]),
  {
    name: 'Fastify: a preClose hook ends a long poll',
    program: `
      let answer;
      const app = (await load('fastify')).default().addHook('preClose', async () => answer('bye')).addHook('onClose', async () => pool.end());
      await app.get('/', () => new Promise((resolve) => ((answer = resolve), log('busy')))).listen({ host: '${host}', port: 0 });
      log('port', app.server.address().port);
      cluster.shutdownOnSignals({ close: app });`,
    async observe(scene) {
      const answer = scene.body();
      await scene.until('busy');
      return Promise.all([answer, scene.ending()]);
    },
    expected: ['bye', ENDED],
  },
  {
    name: 'Fastify: its pool outlasts the shards, also with an entry between it and `cluster`',
    program: `
      const app = (await load('fastify')).default().addHook('onClose', async () => pool.end());
      await app.listen({ host: '${host}', port: 0 });
      await cluster.singleton('one', { gain: () => 0, lose: async () => log(await pool.query(5)) }).ready();
      cluster.shutdownOnSignals({ close: [app, () => log('entry'), cluster] });`,
    observe: (scene) => scene.ending(),
    expected: clean('entry', 'row', 'pool ended'),
  },
  {
    name: 'Fastify: closed by a function before `cluster`, its hook still gets a job done here',
    program: `
      const queue = (await import('hearsay/jobs')).jobs(cluster, 'q');
      queue.work(() => 'done');
      const app = (await load('fastify')).default().addHook('onClose', async () => log(await queue.submit(0)));
      await app.listen({ host: '${host}', port: 0 });
      cluster.shutdownOnSignals({ close: [() => app.close(), cluster] });`,
    observe: (scene) => scene.ending(),
    expected: clean('done'),
  },
  {
    name: 'Fastify: with its server listed first, the request that follows a streamed response is answered',
    program: `
      const app = (await load('fastify')).default().addHook('onClose', async () => pool.end());
      app.get('/stream', (_, reply) => void (reply.hijack().raw.write('x'), signalled.then(() => sleep(500)).then(() => reply.raw.end())));
      await app.get('/', () => pool.query()).listen({ host: '${host}', port: 0 });
      log('port', app.server.address().port);
      cluster.shutdownOnSignals({ close: [app.server, app] });`,
    async observe(scene) {
      const socket = await scene.connect();
      socket.write('GET /stream HTTP/1.1\r\nHost: a\r\n\r\n');
      await once(socket, 'data');
      // The first byte of the next request keeps the connection from being idle, however slow this process is.
      socket.write('G');
      const ending = scene.ending();
      await once(socket, 'data');
      socket.write('ET / HTTP/1.1\r\nHost: a\r\n\r\n');
      return [/HTTP\/1.1 (\d+)/.exec(await text(socket))?.[1], await ending];
    },
    expected: ['200', ENDED],
  },
  ...[
    ['is answered', '', ['row', ENDED]],
    [
      'is answered with Socket.IO listed first',
      '',
      ['row', ENDED],
      "[new (await load('socket.io')).Server(app.server), app]",
    ],
    [
      "is named without Node's list of handles",
      'delete process._getActiveHandles;',
      [
        'ECONNRESET',
        clean('warning: close[0] cuts off the connections on its further addresses; give it one `host`', 'pool ended'),
      ],
    ],
  ].map(([name, change, expected, close = 'app']) => ({
    name: `Fastify: a request on the second address of localhost ${name}`,
    program: `${change}
      const dns = (await import('node:dns')).default;
      const { lookup } = dns;
      const both = ['127.0.0.2', '${host}'].map((address) => ({ address, family: 4 }));
      dns.lookup = (name, options, done) =>
        name !== 'localhost' ? lookup(name, options, done) : options.all ? done(null, both) : (done ?? options)(null, both[0].address, 4);
      const app = (await load('fastify')).default().addHook('onClose', async () => pool.end());
      await app.get('/', async () => (log('busy'), await signalled, pool.query(${change ? 60_000 : 1000}))).listen();
      log('port', app.server.address().port);
      cluster.shutdownOnSignals({ close: ${close} });`,
    async observe(scene) {
      const answer = scene.body();
      await scene.until('busy');
      return Promise.all([answer, scene.ending()]);
    },
    expected,
  })),
  {
    name: "a TCP server on another address of the server's port is left to its own entry",
    program: `
      const net = await import('node:net');
      const server = await listen(http.createServer());
      const { port } = server.address();
      const other = net.createServer().listen(port, '127.0.0.2');
      await once(other, 'listening');
      const client = net.connect(port, '127.0.0.2');
      await once(other, 'connection');
      cluster.shutdownOnSignals({ close: [server, () => (log(other.listening), client.destroy())] });`,
    observe: (scene) => scene.ending(),
    expected: clean('true'),
  },
  ...[
    ['SIGTERM', 'hearsay: another SIGTERM has come, and the shutdown goes on; SIGINT would end it at once'],
    ['SIGINT'],
  ].map(([signal, ...lines]) => ({
    name: `Apollo Server's own handler does not cut the shutdown short: ${signal}`,
    program: `
      process.env.NODE_ENV = 'production';
      const { ApolloServer } = await load('@apollo/server');
      const { ApolloServerPluginDrainHttpServer } = await load('@apollo/server/plugin/drainHttpServer');
      const server = await listen(http.createServer((_, response) => response.end('ok')));
      const slow = { serverWillStart: async () => ({ serverWillStop: () => sleep(500) }) };
      await new ApolloServer({ typeDefs: 'type Query { a: Int }', plugins: [slow, ApolloServerPluginDrainHttpServer({ httpServer: server })] }).start();
      cluster.shutdownOnSignals({ close: [server, () => once(process, '${signal}'), cluster, pool.end] });`,
    observe: (scene) => scene.ending(signal),
    expected: clean(...lines, 'pool ended'),
  })),
  {
    name: 'Socket.IO: a running request finds the clients, and emits to them',
    program: `${TWO_SERVERS}
      server.on('request', async ({ url }, response) => {
        if (url !== '/') return;
        await (log('busy'), signalled.then(() => sleep(500)));
        io.emit('news', (await io.fetchSockets()).length);
        response.end('ok');
      });
      cluster.shutdownOnSignals({ close: io });`,
    async observe(scene) {
      const client = await socketIo(scene, 'websocket');
      const news = Promise.race([once(client, 'news'), once(client, 'disconnect')]);
      const answer = scene.body();
      await scene.until('busy');
      return Promise.all([answer, news, scene.ending()]);
    },
    expected: ['ok', [1], clean()],
  },
  ...['fetchSockets()', "serverSideEmitWithAck('count')"].map((request) => ({
    name: `Socket.IO: a \`disconnect\` handler awaits ${request}, and then emits`,
    program: `${TWO_SERVERS}
      other.on('count', (ack) => ack(0));
      const heard = once(other, 'offline');
      io.on('connection', (socket) => socket.on('disconnect', () => io.${request}.then(() => io.serverSideEmit('offline'))));
      cluster.shutdownOnSignals({ close: [io, () => heard.then(() => log('heard')), cluster] });`,
    observe: (scene) => socketIo(scene, 'websocket').then(() => scene.ending()),
    expected: clean('heard'),
  })),
  ...['io', 'server', '[io, server]'].flatMap((close) => [
    {
      name: `Socket.IO: an acknowledgement under way arrives: ${close}`,
      program: `${SOCKET_IO} cluster.shutdownOnSignals({ close: [${close}, pool.end].flat() });`,
      async observe(scene) {
        const answer = (await socketIo(scene, 'websocket')).emitWithAck('ask').catch(({ message }) => message);
        await scene.until('busy');
        return Promise.all([answer, scene.ending()]);
      },
      expected: ['row', ENDED],
    },
    {
      name: `Socket.IO: a client that polls does not cost the deadline: ${close}`,
      program: `${SOCKET_IO} cluster.shutdownOnSignals({ close: ${close} });`,
      async observe(scene) {
        const client = await socketIo(scene, 'polling');
        return (await Promise.all([scene.ending(), once(client, 'disconnect')]))[0];
      },
      expected: clean(),
    },
  ]),
];
