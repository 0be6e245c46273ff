// Connections that never finish by themselves: event streams and WebSockets.
import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { CLIENT_TLS, ON_SIGNALS, OWN_HANDLER, SERVER_TLS } from './connections.ts';
import { clean, type Row } from './scene.ts';

const EVENTS = "response.writeHead(200, { 'content-type': 'text/event-stream' }).write('x')";
const ENDLESS = `
  const server = await listen(http.createServer(({ url }, response) =>
    response.writeHead(200, { 'content-type': url === '/file' ? 'text/plain' : 'text/event-stream' }).write('x')));`;
const WS = "const { WebSocketServer } = (await load('ws')).default;";
/** Sends itself the signal at the tenth message, and answers each `ms` later. */
const answerAfter = (ms) => `
  let asked = 0;
  sockets.on('connection', (socket) => socket.on('message', async () => {
    if (++asked === 10) process.kill(process.pid);
    await signalled.then(() => sleep(${ms}));
    socket.send('answer');
  }));`;

export const readStream =
  (options = {}) =>
  async (scene) => {
    const body = text(await scene.request('/events?token=1', options));
    return Promise.all([body.then((all) => [...new Set(all)].join('')), scene.ending()]);
  };

async function readBoth(scene) {
  const responses = [await scene.request('/events?token=1'), await scene.request('/file')];
  return Promise.all([...responses.map((response) => text(response).catch(({ code }) => code)), scene.ending()]);
}

const CUTS_WEB_SOCKETS = 'warning: close[0] cuts off some: WebSocket';

async function askTen(scene, optionalLine) {
  const clients = await Promise.all(Array.from({ length: 10 }, () => scene.webSocket()));
  for (const client of clients) client.send('question');
  const [ending, ...results] = await Promise.all([scene.ending(null), ...clients.map(({ closed }) => closed)]);
  const lines = ending.lines.map((line) => line.replace(/\d+ open connections?/, 'some'));
  return [
    [...new Set(results.map(String))],
    { ...ending, lines: [...new Set(lines)].filter((line) => line !== optionalLine) },
  ];
}

/** `when()` says whether a save of 2.5 s that begins now fits into Docker's 10 s. The order of timers decides. */
const WHEN = "let when = () => 'in time'; signalled.then(() => sleep(7000)).then(() => (when = () => 'too late'));";

/** Each request waits for `answer()`. */
const LONG_POLL = `
  let answer;
  const poll = (_, response) => ((answer = () => response.end('bye')), log('busy'));`;

async function poll(scene) {
  const answer = scene.body();
  await scene.until('busy');
  return Promise.all([answer, scene.ending()]);
}

const stayOpen = async (scene, ...how) => Promise.all([(await scene.webSocket(...how)).closed, scene.ending()]);

export const STREAM_ROWS: Row[] = [
  {
    name: 'at the deadline an event stream ends, a download breaks, and the next entries run in turn',
    program: `${ENDLESS} cluster.shutdownOnSignals({ close: [server, () => pool.query(100).then(log), pool.end] });`,
    observe: readBoth,
    expected: [
      'x',
      'ECONNRESET',
      clean(
        'warning: close[0] is given up after 10000 ms, with 2 open connections: GET /events, GET /file',
        'row',
        'pool ended',
        'hearsay: shutdown: close[0] has not finished within 10000 ms',
      ),
    ],
  },
  {
    name: 'an event stream that never falls silent is ended before the deadline, and named',
    program: `
      const server = await listen(http.createServer((_, response) => (${EVENTS}, setInterval(() => response.write('x'), 50))));
      ${ON_SIGNALS}`,
    observe: readStream(),
    expected: ['x', clean('warning: close[0] cuts off 1 open connection: GET /events')],
  },
  {
    name: 'after `timeoutMs` the responses end, and the other entries are started in order and named',
    program: `${ENDLESS}
      cluster.shutdownOnSignals({ close: [server, { close: (_done) => log('second') }, pool.end], timeoutMs: 500 });`,
    observe: readBoth,
    expected: [
      'x',
      'ECONNRESET',
      clean(
        'warning: close[0] is given up after 500 ms, with 2 open connections: GET /events, GET /file',
        'second',
        'warning: close[1] is started but not awaited, because the time is up',
        'pool ended',
        'warning: close[2] is started but not awaited, because the time is up',
        'hearsay: shutdown: close[0] has not finished within 500 ms',
      ),
    ],
  },
  {
    name: 'a silent event stream does not cost the deadline',
    program: `const server = await listen(http.createServer((_, response) => ${EVENTS})); ${ON_SIGNALS}`,
    observe: readStream(),
    expected: ['x', clean()],
  },
  {
    name: 'the kept connection of an event stream closes before the deadline, although each turn takes 200 ms',
    program: `
      const server = await listen(http.createServer((_, response) => ${EVENTS}));
      signalled.then(() => setInterval(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200)));
      ${ON_SIGNALS}`,
    observe: (scene) => readStream({ agent: new http.Agent({ keepAlive: true }) })(scene),
    expected: ['x', clean('warning: close[0] cuts off 1 open connection: GET /events')],
  },
  ...[
    ['GET', 5000],
    ['POST', 4000],
  ].map(([method, ms]) => ({
    name: `the event stream of a ${method} that ends after a pause of ${ms} ms is complete`,
    program: `
      const server = await listen(http.createServer((_, response) => (${EVENTS}, signalled.then(() => sleep(${ms})).then(() => response.end('y')))));
      ${ON_SIGNALS}`,
    observe: readStream({ method }),
    expected: ['xy', clean()],
  })),
  {
    name: 'a larger `timeoutMs` allows an event stream longer pauses',
    program: `
      const server = await listen(http.createServer((_, response) => (${EVENTS}, signalled.then(() => sleep(4000)).then(() => response.end('y')))));
      cluster.shutdownOnSignals({ close: server, timeoutMs: 30_000 });`,
    observe: readStream(),
    expected: ['xy', clean()],
  },
  {
    name: 'a running request still writes to a silent event stream',
    program: `
      let events;
      const server = await listen(http.createServer(async ({ url }, response) => {
        if (url !== '/') return void (events = response, ${EVENTS});
        await (log('busy'), signalled.then(() => sleep(4000)));
        events.write('y');
        response.end();
      }));
      ${ON_SIGNALS}`,
    async observe(scene) {
      void scene.body();
      await scene.until('busy');
      return readStream()(scene);
    },
    expected: ['xy', clean()],
  },
  ...[
    ['close: server', 4000, ON_SIGNALS, { lines: [CUTS_WEB_SOCKETS] }],
    ['timeoutMs', 6500, 'cluster.shutdownOnSignals({ close: server, timeoutMs: 30_000 });'],
    [
      'a wrapper with timeoutMs',
      6500,
      `cluster.shutdownOnSignals({ close: { server, close: () => sockets.clients.forEach((one) => one.terminate()) }, timeoutMs: 30_000 });`,
    ],
    // The silence after an answer at 2 s ends just before the limit, and late timers decide which of them comes first.
    ['an unwatched server', 2000, OWN_HANDLER, { optionalLine: CUTS_WEB_SOCKETS }],
    [
      'close: [sockets, server]',
      2000,
      'cluster.shutdownOnSignals({ close: [sockets, server] });',
      { optionalLine: CUTS_WEB_SOCKETS },
    ],
  ].map(([name, ms, end, { lines = [], optionalLine } = {}]) => ({
    name: `ten WebSockets get an answer that takes ${ms} ms, and then 1001: ${name}`,
    program: `${WS}
      const server = await listen(http.createServer());
      const sockets = new WebSocketServer({ server });
      ${answerAfter(ms)} ${end}`,
    observe: (scene) => askTen(scene, optionalLine),
    expected: [['answer,1001'], clean(...lines)],
  })),
  {
    name: 'an idle WebSocket over TLS gets 1001, and does not cost the deadline',
    program: `${WS}
      const server = await listen((await import('node:https')).createServer(${SERVER_TLS}));
      new WebSocketServer({ server });
      ${ON_SIGNALS}`,
    observe: (scene) => stayOpen(scene, 'wss', { agent: new https.Agent(CLIENT_TLS) }),
    expected: [[1001], clean()],
  },
  {
    name: 'a WebSocket that never falls silent leaves time for the later entries',
    program: `${WS}
      const server = await listen(http.createServer());
      new WebSocketServer({ server }).on('connection', (socket) => setInterval(() => socket.send('tick'), 50));
      cluster.shutdownOnSignals({ close: [server, () => pool.query(2500).then(log), pool.end], timeoutMs: 9000 });`,
    observe: stayOpen,
    expected: [['tick', 1001], clean('warning: close[0] cuts off 1 open connection: WebSocket', 'row', 'pool ended')],
  },
  {
    name: 'by default, a WebSocket that never falls silent leaves time for a save',
    program: `${WS} ${WHEN}
      const server = await listen(http.createServer());
      new WebSocketServer({ server }).on('connection', (socket) => {
        setInterval(() => socket.send('tick'), 50);
        const { close } = socket;
        socket.close = (code) => (log(when()), (socket.close = close), socket.close(code));
      });
      ${ON_SIGNALS}`,
    observe: stayOpen,
    expected: [['tick', 1001], clean('in time', 'warning: close[0] cuts off 1 open connection: WebSocket')],
  },
  {
    name: "an event stream leaves a wrapper's close() time for a save",
    program: `${WHEN}
      const server = await listen(http.createServer((_, response) => ${EVENTS}));
      cluster.shutdownOnSignals({ close: { server, close: () => log(when()) } });`,
    observe: readStream(),
    expected: ['x', clean('in time')],
  },
  {
    name: "an event stream does not begin a wrapper's close() while a later server accepts requests",
    program: `
      const server = await listen(http.createServer((_, response) => ${EVENTS}));
      const second = await listen(http.createServer());
      cluster.shutdownOnSignals({ close: [{ server, close: () => log('accepting:', second.listening) }, second] });`,
    observe: readStream(),
    expected: ['x', clean('accepting: false')],
  },
  ...[
    ['uses the pool of a wrapper for 6 s', 6000, undefined],
    ['lasts 9 s with `timeoutMs`', 9000, 30_000],
  ].map(([name, ms, timeoutMs]) => ({
    name: `the event stream of a POST ${name}`,
    program: `
      const server = await listen(http.createServer(async (_, response) => (${EVENTS}, await signalled, response.end(await pool.query(${ms})))));
      cluster.shutdownOnSignals({ close: { server, close: pool.end }, timeoutMs: ${timeoutMs} });`,
    observe: readStream({ method: 'POST' }),
    expected: ['xrow', clean('pool ended')],
  })),
  ...['GET', 'POST'].map((method) => ({
    name: `without a deadline, the event stream of a ${method} uses the pool of a wrapper for 9 s`,
    program: `
      const server = await listen(http.createServer(async (_, response) => (${EVENTS}, await signalled, response.end(await pool.query(9000)))));
      cluster.shutdownOnSignals({ close: { server, close: pool.end }, timeoutMs: 0 });`,
    observe: readStream({ method }),
    expected: ['xrow', clean('pool ended')],
  })),
  ...[
    [
      'an entry before a wrapper',
      'http.Server',
      '{ close: [() => answer(), { server, close() {} }], timeoutMs: 600_000 }',
    ],
    ['a wrapper without a deadline', 'http.Server', '{ close: { server, close: () => answer() }, timeoutMs: 0 }'],
    [
      "a server's own close()",
      '(class extends http.Server { close(done) { return answer(), super.close(done); } })',
      '{ close: server }',
    ],
  ].map(([name, type, options]) => ({
    name: `a long poll is answered by ${name}`,
    program: `${LONG_POLL} const server = await listen(new ${type}(poll)); cluster.shutdownOnSignals(${options});`,
    observe: poll,
    expected: ['bye', clean()],
  })),
  {
    name: 'without the mark of `ws` on its socket, a WebSocket is answered and then closed',
    program: `${WS}
      const server = await listen(http.createServer());
      const sockets = new WebSocketServer({ server });
      const { getOwnPropertySymbols } = Object;
      Object.getOwnPropertySymbols = (one) => getOwnPropertySymbols(one).filter(({ description }) => description !== 'websocket');
      ${answerAfter(500)} ${ON_SIGNALS}`,
    observe: askTen,
    expected: [['answer,1006'], clean()],
  },
];
