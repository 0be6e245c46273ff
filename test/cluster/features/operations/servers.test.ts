import { once } from 'node:events';
import { watch } from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';
import { Cluster } from 'hearsay';
import { describe, expect, test } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { LONG } from '../../../helpers/long.ts';

// A pre-shared key needs no certificate.
const psk = Buffer.alloc(32, 1);
const PSK = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', maxVersion: 'TLSv1.2' };
const SERVER_TLS = { ...PSK, pskCallback: () => psk };
const CLIENT_TLS = { ...PSK, pskCallback: () => ({ psk, identity: 'test' }), checkServerIdentity: () => undefined };
const host = '127.0.0.1';

/** With `isWatched`, the member knows the server before its first connection, as with shutdownOnSignals(). */
async function serve(server, isWatched = true) {
  const warnings = [];
  const logger = { debug() {}, info() {}, error() {}, warn: ({ entry }, line) => entry && warnings.push(line) };
  const cluster = await Cluster.start({ bind: `${host}:0`, thread: 'inline', logger });
  if (isWatched) cluster.shutdownOnSignals({ close: server })();
  await once(server.listen(0, host), 'listening');
  return { cluster, port: server.address().port, warnings };
}

// Node 22 and 24 reuse no connection for a request with its own TLS callbacks, so an agent has them instead.
const post = (module, options) =>
  new Promise((resolve, reject) =>
    module
      .request({ host, method: 'POST', ...(!options.agent && CLIENT_TLS), ...options }, resolve)
      .on('error', reject)
      .end('x'),
  );

describe.concurrent.each([
  ['HTTP', http, true],
  ['HTTP that was not watched', http, false],
  ['HTTPS', https, true],
  ['HTTPS that was not watched', https, false],
])('%s', (_, module, isWatched) => {
  const create = (handler) => module.createServer({ ...SERVER_TLS, keepAliveTimeout: 60_000 }, handler);

  // Guarantee shutdown-1
  test('eight busy keep-alive connections lose no request, and idle or unused ones delay nothing', async () => {
    const server = create((request, response) => text(request).then((body) => response.end(body)));
    const { cluster, port } = await serve(server, isWatched);
    const unused = net.connect(port, host).resume();
    const agents = Array.from({ length: 9 }, () => new module.Agent({ keepAlive: true, ...CLIENT_TLS }));
    await Promise.all(agents.map((agent) => post(module, { port, agent }).then(text)));
    const clients = agents.slice(1).map(async (agent) => {
      for (let isKept = true; isKept; ) {
        const response = await post(module, { port, agent });
        expect(await text(response)).toBe('x');
        isKept = response.headers.connection !== 'close';
      }
    });
    await Promise.all([cluster.shutdown({ close: server }), ...clients, once(unused, 'close')]);
  });

  test('a running request outlasts the idle connections', async () => {
    const server = create(() => {});
    const { cluster, port } = await serve(server, isWatched);
    const unused = net.connect(port, host).resume();
    const answer = post(module, { port }).then(text);
    const [, response] = await once(server, 'request');
    const ended = cluster.shutdown({ close: server });
    await once(unused, 'close');
    response.end('late');
    expect(await answer).toBe('late');
    await ended;
  });

  test.skipIf(module === https && !isWatched)('WebSockets are closed with 1001', async () => {
    const server = create();
    const { cluster, port } = await serve(server, isWatched);
    const sockets = new WebSocketServer({ server });
    const client = new WebSocket(`${module === https ? 'wss' : 'ws'}://${host}:${port}`, CLIENT_TLS);
    await once(client, 'open');
    const [[code]] = await Promise.all([
      once(client, 'close'),
      cluster.shutdown({ close: isWatched ? server : [sockets, server] }),
    ]);
    expect(code).toBe(1001);
  });
});

test.concurrent.each([false, true])(
  'HTTP/2 finishes its streams, and ends idle sessions (TLS: %s)',
  async (isSecure) => {
    const server = isSecure ? http2.createSecureServer(SERVER_TLS) : http2.createServer();
    const { cluster, port } = await serve(server);
    const createConnection = () => (isSecure ? tls : net).connect({ host, port, ALPNProtocols: ['h2'], ...CLIENT_TLS });
    const [busy, idle] = [0, 1].map(() => http2.connect(`http://${host}`, { createConnection }));
    const unused = net.connect(port, host).resume();
    const answer = text(busy.request());
    const [[stream]] = await Promise.all([once(server, 'stream'), once(idle, 'remoteSettings')]);
    const ended = cluster.shutdown({ close: server });
    await Promise.all([once(busy, 'goaway'), once(idle, 'close'), once(unused, 'close')]);
    stream.respond();
    stream.end('late');
    expect(await answer).toBe('late');
    await ended;
  },
);

async function serveEndlessResponses() {
  const server = http.createServer(({ url }, response) =>
    response.writeHead(200, { 'content-type': url === '/file' ? 'text/plain' : 'text/event-stream' }).write('x'),
  );
  const { cluster, port, warnings } = await serve(server);
  const responses = [await post(http, { port, path: '/events?token=1' }), await post(http, { port, path: '/file' })];
  const bodies = Promise.all(responses.map((response) => text(response).catch(({ code }) => code)));
  return { server, cluster, warnings, bodies };
}

test.concurrent('at the deadline an event stream ends, a download breaks, and the next entries run in turn', {
  ...LONG,
  timeout: 60_000,
}, async () => {
  const { server, cluster, warnings, bodies } = await serveEndlessResponses();
  const steps = [];
  const close = [server, async () => steps.push(await bodies), () => steps.push('pool')];
  await expect(cluster.shutdown({ close })).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  expect(steps).toEqual([['x', 'ECONNRESET'], 'pool']);
  expect(warnings).toEqual(['close[0] is given up after 10000 ms, with 2 open connections: POST /events, POST /file']);
});

test.concurrent('after `timeoutMs` the responses end, and the other entries are started in order and named', async () => {
  const { server, cluster, warnings, bodies } = await serveEndlessResponses();
  const steps = [];
  const framework = { server, close: (_done) => steps.push('framework') };
  const close = [server, framework, () => steps.push('pool')];
  await expect(cluster.shutdown({ close, timeoutMs: 500 })).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  expect(steps).toEqual(['framework', 'pool']);
  expect(await bodies).toEqual(['x', 'ECONNRESET']);
  expect(warnings).toEqual([
    'close[0] is given up after 500 ms, with 2 open connections: POST /events, POST /file',
    'close[1] is started but not awaited, because `timeoutMs` has passed',
    'close[2] is started but not awaited, because `timeoutMs` has passed',
  ]);
});

test.concurrent('a synchronous close() is not waited for, and one that takes its callback indirectly is', async () => {
  const server = http.createServer();
  const { cluster } = await serve(server);
  const steps = [];
  const wrapper = { close: (...args) => void setImmediate(() => steps.push('wrapper') && args[0]()) };
  await cluster.shutdown({ close: [server, watch(import.meta.dirname), wrapper, () => steps.push('last')] });
  expect(steps).toEqual(['wrapper', 'last']);
});
