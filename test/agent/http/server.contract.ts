import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { freePort } from '../../../scripts/helpers/programs.mjs';
import { HTTP_LIMITS } from '../../../src/agent/http/limits.ts';
import { type ListenOptions, listen } from '../../../src/agent/http/listen.ts';
import {
  type Channel,
  HttpError,
  type HttpRequest,
  type HttpServer,
  type Route,
  text,
  type Viewer,
} from '../../../src/agent/http/port.ts';
import { suiteFolder } from '../../helpers/folders.ts';
import { ask, open, type Question, RawClient, Signal, TestViewer } from './client.ts';

const LARGE = Buffer.alloc(3 << 20, 'abcdefgh');

/** What both servers promise to the agent and to its clients, with and without TLS. */
export function httpServerContract(name: string, choice: Pick<ListenOptions, 'server' | 'uwsFrom'>): void {
  describe.each(['HTTP', 'HTTPS'])(`${name}, over %s`, (scheme) => {
    const folder = suiteFolder();
    /** Holds both parts. */
    const pem = join(folder, 'certificate.pem');
    const certificate = scheme === 'HTTPS' ? { certFile: pem, keyFile: pem } : undefined;
    const faults: string[] = [];
    let server: HttpServer;
    let requests: HttpRequest[];
    /** What /late answers, when the test gives it. */
    let late: Signal<string>;
    let began: Signal<HttpRequest>;
    let connected: Viewer[];
    let said: string[];

    const route = (method: Route['method'], path: string, handle: Route['handle']): Route => ({
      method,
      path,
      access: 'open',
      summary: '',
      handle: (request) => {
        requests.push(request);
        began.resolve(request);
        return handle(request);
      },
    });
    const routes: Route[] = [
      route('GET', '/echo/:word', ({ params, query }) => text(`${params['word']} ${query.get('q')}`)),
      route('POST', '/echo/:word', ({ body }) => text(Buffer.from(body).toString())),
      route('GET', '/late', async () => text(await late.promise)),
      route('GET', '/large', () => ({ status: 200, body: LARGE })),
      route('GET', '/fresh', () => ({ status: 200, body: Buffer.alloc(1 << 20, 'x') })),
      { ...route('GET', '/secret', () => text('secret')), access: 'read' },
      { ...route('PUT', '/change', () => text('changed')), access: 'write' },
      route('GET', '/unchanged', () => ({ status: 304, headers: { etag: '"1"' } })),
      route('GET', '/fault', () => {
        throw new Error('a fault of ours');
      }),
      route('GET', '/refusal', () => {
        throw new HttpError(409, 'Not now. Try again later.');
      }),
      route('GET', '/numbers', ({ caller }) => ({ status: 200, body: countUntil(caller.signal) })),
      { ...route('GET', '/feed', ({ caller }) => ({ status: 200, body: countUntil(caller.signal) })), access: 'read' },
      { ...route('GET', '/watch', async () => text(await late.promise)), access: 'read' },
      { ...route('PUT', '/reload', () => text(String(server.replaceTokens(['last'])))), access: 'write' },
      route('GET', '/line', ({ caller }) => ({ status: 200, body: largeUntil(caller.signal) })),
      route('GET', '/zeros', () => ({ status: 200, body: endlessZeros() })),
    ];
    const channel: Channel = {
      path: '/live',
      opened: (viewer, query) => {
        connected.push(viewer);
        viewer.send(`hello ${query.get('name')}`);
      },
      message: (viewer, message) => {
        said.push(message);
        viewer.send(`you said ${message}`);
      },
    };
    const start = (options: Partial<ListenOptions> = {}): Promise<HttpServer> =>
      listen({
        addresses: [{ host: '127.0.0.1', port: 0 }],
        socket: join(folder, 'agent.sock'),
        routes,
        channels: [channel],
        onFault: (error, request) => faults.push(`${request}: ${(error as Error).message}`),
        ...choice,
        ...(certificate ? { certificate } : {}),
        ...options,
      });
    const restart = async (options: Partial<ListenOptions>): Promise<void> => {
      await server.close(0);
      rmSync(join(folder, 'agent.sock'), { force: true });
      server = await start(options);
    };

    beforeEach(async () => {
      [requests, connected, said] = [[], [], []];
      late = new Signal();
      began = new Signal();
      rmSync(join(folder, 'agent.sock'), { force: true });
      copyFileSync(new URL('../localhost.pem', import.meta.url), pem);
      server = await start();
    });
    afterEach(() => server.close(0));

    test('a handler gets the parts of the path, the query and the body as its own copies', async () => {
      expect((await ask(server, '/echo/a%20b?q=1%2B1')).text).toBe('a b 1+1\n');
      const body = 'x'.repeat(50_000);
      expect((await ask(server, '/echo/a', { method: 'POST', body })).text).toBe(`${body}\n`);
      expect(Buffer.from(requests[1]?.body ?? []).toString()).toBe(body);
    });

    test('the same answers come over the unix socket, and a handler knows which way a request came', async () => {
      expect((await ask(server, '/echo/a?q=b', { isLocal: true })).text).toBe('a b\n');
      await ask(server, '/echo/a');
      expect(requests.map(({ from }) => from)).toEqual(['socket', 'loopback']);
    });

    test('an answer may come later, and several wait at the same time', async () => {
      const replies = [ask(server, '/late'), ask(server, '/late')];
      await began.promise;
      expect((await ask(server, '/echo/meanwhile')).status).toBe(200);
      late.resolve('now');
      expect((await Promise.all(replies)).map((reply) => reply.text)).toEqual(['now\n', 'now\n']);
    });

    test('three megabytes arrive whole', async () => {
      const { text: got, headers } = await ask(server, '/large');
      expect(Buffer.from(got).equals(LARGE)).toBe(true);
      expect(headers['content-length']).toBe(String(LARGE.length));
    });

    test('HEAD gets the headers of GET', async () => {
      const { status, headers, text: got } = await ask(server, '/large', { method: 'HEAD' });
      expect([status, headers['content-length'], got]).toEqual([200, String(LARGE.length), '']);
      expect((await ask(server, '/numbers', { method: 'HEAD' })).status).toBe(200);
    });

    test.each([
      { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAEAAEAAAAIAAAAB' },
      { connection: 'Upgrade', upgrade: 'TLS/1.2' },
      { expect: '100-continue' },
      { 'accept-encoding': 'gzip, deflate, br', te: 'trailers' },
    ])('a request that adds %j gets the same answer as without', async (headers) => {
      const body = 'x'.repeat(50_000);
      for (const isLocal of [false, true]) {
        expect((await ask(server, '/echo/a?q=b', { headers, isLocal })).text).toBe('a b\n');
        expect((await ask(server, '/echo/a', { method: 'POST', body, headers, isLocal })).text).toBe(`${body}\n`);
      }
      expect((await ask(server, '/live', { headers })).status).toBe(426);
    });

    test('a connection stays usable after an ignored upgrade, and a client that waits is told to continue', async () => {
      const client = await RawClient.connect(server);
      const head = 'HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n';
      client.send(`GET /echo/first ${head}\r\n`);
      await client.until('first null');
      client.send(`POST /echo/a ${head}Expect: 100-continue\r\nContent-Length: 6\r\n\r\n`);
      await client.until('100 Continue');
      client.send('second');
      expect(await client.until('second')).toMatch(/first null.*100 Continue.*200 OK.*second/s);
      client.socket.destroy();
    });

    test('HTTP/1.0 is answered without a Host header too, but uWebSockets.js refuses it', async () => {
      const client = await RawClient.connect(server);
      client.send('GET /secret HTTP/1.0\r\n\r\n');
      expect(await client.untilClosed()).toMatch(server.kind === 'uws' ? /^HTTP\/1.1 505 / : /200 OK.*secret/s);
    });

    test('a token counts in each place that Consul reads, and a fault is logged without it', async () => {
      server.replaceTokens(['a+b?c']);
      const statusOf = async (query: string, headers = {}) =>
        (await ask(server, `/secret${query}`, { headers })).status;
      expect([
        await statusOf('?wait=1s&token=a%2Bb?c'),
        await statusOf('?token=', { 'x-consul-token': 'a+b?c' }),
        await statusOf('', { authorization: 'bearer a+b?c' }),
        await statusOf('?token=wrong'),
      ]).toEqual([200, 200, 200, 401]);
      await ask(server, '/fault?token=a%2Bb?c');
      expect(faults.splice(0)).toEqual(['GET /fault: a fault of ours']);
    });

    test('an answer that says "as before" has no length', async () => {
      const { status, headers } = await ask(server, '/unchanged');
      expect([status, headers.etag, headers['content-length']]).toEqual([304, '"1"', undefined]);
    });

    test('a stream is sent piece by piece, and ends when the client goes', async () => {
      const response = await open(server, '/numbers');
      const [first] = await once(response, 'data');
      expect(String(first)).toBe('1\n');
      const { signal } = (await began.promise).caller;
      response.destroy();
      if (!signal.aborted) await once(signal, 'abort');
    });

    test('a large piece of a stream arrives whole, although no other follows', async () => {
      let bytes = 0;
      for await (const piece of await open(server, '/line')) {
        bytes += piece.length;
        if (bytes >= 4 * LARGE.length) break;
      }
      expect(bytes).toBe(4 * LARGE.length);
    });

    test('a client that does not read a stream is not buffered for, and loses its connection', async () => {
      await restart({ limits: { stallMs: 200 } });
      const client = await RawClient.connect(server);
      client.socket.pause();
      client.send('GET /zeros HTTP/1.1\r\nHost: localhost\r\n\r\n');
      const { signal } = (await began.promise).caller;
      const before = process.memoryUsage().rss;
      if (!signal.aborted) await once(signal, 'abort');
      expect(process.memoryUsage().rss - before).toBeLessThan(64 << 20);
      client.socket.destroy();
    });

    test('an answer for a client that has gone is dropped', async () => {
      const client = await RawClient.connect(server);
      client.send('GET /late HTTP/1.1\r\nHost: localhost\r\n\r\n');
      const { signal } = (await began.promise).caller;
      client.socket.destroy();
      if (!signal.aborted) await once(signal, 'abort');
      late.resolve('too late');
      expect((await ask(server, '/echo/a')).status).toBe(200);
    });

    test('a refusal is the text of its error, and a fault is told to the log and not to the client', async () => {
      expect(await ask(server, '/refusal')).toMatchObject({ status: 409, text: 'Not now. Try again later.\n' });
      const { status, text: got } = await ask(server, '/fault');
      expect(status).toBe(500);
      expect(got).not.toContain('ours');
      expect(faults).toEqual(['GET /fault: a fault of ours']);
    });

    test('an unknown path names one that is similar, and a wrong method the right ones', async () => {
      const unknown = await ask(server, '/v2');
      expect(unknown).toMatchObject({ status: 404, text: expect.stringContaining('openapi.json') });
      const wrong = await ask(server, '/echo/a', { method: 'DELETE' });
      expect(wrong).toMatchObject({ status: 405, text: expect.stringContaining('GET and POST') });
      expect(wrong.headers['allow']).toBe('GET, POST');
      expect((await ask(server, '/echo/%zz')).status).toBe(400);
    });

    test('a body beyond the limit is refused, whether its length was announced or not', async () => {
      await restart({ limits: { bodyBytes: 1000 } });
      const body = 'x'.repeat(1001);
      expect((await ask(server, '/echo/a', { method: 'POST', body })).status).toBe(413);
      const headers = { 'transfer-encoding': 'chunked' };
      expect((await ask(server, '/echo/a', { method: 'POST', body, headers })).status).toBe(413);
      expect((await ask(server, '/echo/a', { method: 'POST', body: body.slice(1) })).status).toBe(200);
      expect(requests).toHaveLength(1);
    });

    test('a body that does not arrive in time is refused', async () => {
      await restart({ limits: { requestMs: 200 } });
      const client = await RawClient.connect(server);
      client.send('POST /echo/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\nabc');
      expect(await client.until('\r\n\r\n')).toContain('408');
      client.socket.destroy();
      expect(requests).toEqual([]);
    });

    test('a request whose headers do not end is dropped', async () => {
      await restart({ limits: { requestMs: 200 } });
      const client = await RawClient.connect(server);
      client.send('GET /echo/a HTTP/1.1\r\nHost: localhost\r\nSlow: ');
      await client.untilClosed();
      expect(requests).toEqual([]);
    });

    test('what is no HTTP is refused, and others are served on', async () => {
      for (const junk of [
        '\0\x01\x02\r\n\r\n',
        'GET / HTTP/9.9\r\n\r\n',
        'POST / HTTP/1.1\r\nContent-Length: -1\r\n\r\n',
      ]) {
        const client = await RawClient.connect(server);
        client.send(junk);
        await client.untilClosed();
      }
      expect((await ask(server, '/echo/a', { headers: { long: 'x'.repeat(20_000) } })).status).toBe(431);
      expect(requests).toEqual([]);
      expect((await ask(server, '/echo/a')).status).toBe(200);
    });

    test('a client that sends hundreds of requests at once gets the answers one after the other', async () => {
      const client = await RawClient.connect(server);
      const request = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`;
      client.send(`${request('/echo/a').repeat(300)}${request('/echo/last')}`);
      expect((await client.until('last null')).split('a null')).toHaveLength(301);
      client.socket.pause();
      const before = process.memoryUsage().rss;
      client.send(request('/fresh').repeat(300));
      await ask(server, '/fresh');
      await ask(server, '/fresh');
      expect(process.memoryUsage().rss - before).toBeLessThan(128 << 20);
      client.socket.destroy();
    });

    test('what needs a right is refused without it, and the refusal says how to get it', async () => {
      const token = 'a-token-of-some-length';
      const ofToken = (value: string): { headers: Record<string, string> } => ({
        headers: { authorization: `Bearer ${value}` },
      });
      expect((await ask(server, '/secret')).status).toBe(200);
      expect((await ask(server, '/secret', { headers: { host: 'evil.example' } })).status).toBe(421);
      server.replaceTokens([token]);
      expect((await ask(server, '/secret')).status).toBe(401);
      expect((await ask(server, '/secret', ofToken('wrong'))).status).toBe(401);
      expect(await ask(server, '/change', { method: 'PUT' })).toMatchObject({
        status: 401,
        text: expect.stringContaining('--unix-socket'),
      });
      expect((await ask(server, '/change', { method: 'PUT', ...ofToken(token) })).status).toBe(200);
      expect((await ask(server, '/change', { method: 'PUT', isLocal: true })).status).toBe(200);
      expect(requests.map(({ method, path }) => `${method} ${path}`)).toEqual([
        'GET /secret',
        'PUT /change',
        'PUT /change',
      ]);
    });

    test('a stream or a blocking query is cut when its token is removed, and the others go on', async () => {
      const withToken = (token: string) => ({ headers: { authorization: `Bearer ${token}` } });
      const codeOf = ({ code }: NodeJS.ErrnoException) => code;
      const feed = async (question: Question) => {
        const response = await open(server, '/feed', question);
        return { response, end: once(response.resume(), 'end').catch(codeOf) };
      };
      const [anonymous, local] = [await feed({}), await feed({ isLocal: true })];
      server.replaceTokens(['old', 'new']);
      expect(await anonymous.end).toBe('ECONNRESET');

      const [old, kept] = [await feed(withToken('old')), await feed(withToken('new'))];
      began = new Signal();
      const watch = ask(server, '/watch', withToken('old')).catch(codeOf);
      await began.promise;
      server.replaceTokens(['new']);
      expect([await old.end, await watch]).toEqual(['ECONNRESET', 'ECONNRESET']);
      await ask(server, '/echo/a');
      expect(requests.map(({ caller }) => caller.hasGone)).toEqual([true, false, true, false, true, false]);

      expect(await ask(server, '/reload', { method: 'PUT', ...withToken('new') })).toMatchObject({ status: 200 });
      expect(await kept.end).toBe('ECONNRESET');
      local.response.destroy();
    });

    test('a viewer is refused when it belongs to a foreign page, and let in with a token among its protocols', async () => {
      const foreign = { origin: 'http://evil.example' };
      await expect(TestViewer.connect(server, '/live', foreign)).rejects.toThrow('refused with 403');
      server.replaceTokens(['secret']);
      await expect(TestViewer.connect(server, '/live')).rejects.toThrow('refused with 401');
      const protocols = (token: string): string[] => ['hearsay', `token.${Buffer.from(token).toString('base64url')}`];
      await expect(TestViewer.connect(server, '/live', {}, protocols('wrong'))).rejects.toThrow('refused with 401');
      const viewer = await TestViewer.connect(server, '/live', foreign, protocols('secret'));
      expect(viewer.socket.protocol).toBe('hearsay');
      viewer.socket.terminate();
    });

    test('connections beyond the limit are closed, and the unix socket still answers', async () => {
      await restart({ limits: { connections: 20, requestMs: 120_000 } });
      const first = await RawClient.connect(server);
      const others = await Promise.all(Array.from({ length: 19 }, () => RawClient.connect(server)));
      const late = await Promise.all(Array.from({ length: 200 }, () => RawClient.connect(server)));
      await Promise.all(late.map((client) => client.untilClosed()));
      expect((await ask(server, '/echo/a', { isLocal: true })).status).toBe(200);
      first.send('GET /echo/a HTTP/1.1\r\nHost: localhost\r\n\r\n');
      expect(await first.until('null')).toContain('200 OK');
      for (const client of [first, ...others]) client.socket.destroy();
    });

    const crowd = 'ten thousand connections take no place from the unix socket, nor from those who were there first';
    if (!certificate)
      test(crowd, async () => {
        const viewer = await TestViewer.connect(server, '/live?name=first');
        // Both ends of a connection are files of this process.
        const files = Number(execFileSync('sh', ['-c', 'ulimit -n'], { encoding: 'utf8' }));
        const count = Math.min(10_000, (Number.isNaN(files) ? 20_000 : files) - HTTP_LIMITS.connections - 500);
        const clients: RawClient[] = [];
        while (clients.length < count)
          clients.push(...(await Promise.all(Array.from({ length: 200 }, () => RawClient.connect(server)))));
        await Promise.all(clients.slice(HTTP_LIMITS.connections).map((client) => client.untilClosed()));
        expect((await ask(server, '/echo/a', { isLocal: true })).status).toBe(200);
        server.publish('/live', 'still here');
        await viewer.until(() => viewer.texts.includes('still here'));
        for (const { socket } of clients) socket.destroy();
        viewer.socket.terminate();
      });

    if (certificate)
      test('new connections get the certificate that is in the files now', async () => {
        const names = async (): Promise<unknown> => {
          const { socket } = await RawClient.connect(server);
          const { subject } = (socket as TLSSocket).getPeerCertificate();
          socket.destroy();
          return subject.CN;
        };
        const before = await TestViewer.connect(server, '/live?name=before');
        expect([await names(), server.renewCertificate()]).toEqual(['localhost', false]);
        writeFileSync(pem, 'half a fi');
        expect(() => server.renewCertificate()).toThrow('the certificate is unusable');
        writeFileSync(pem, Buffer.alloc(5 * 2 ** 20));
        expect(() => server.renewCertificate()).toThrow('is larger than 4 MiB');
        expect(await names()).toBe('localhost');
        copyFileSync(new URL('../renewed.pem', import.meta.url), pem);
        expect([server.renewCertificate(), await names()]).toEqual([true, 'renewed']);
        server.publish('/live', 'to all');
        await before.until(() => before.texts.includes('to all'));
        before.socket.terminate();
      });

    test('all viewers of a path get what is published, and can talk to the agent', async () => {
      const viewers = await Promise.all(['a', 'b'].map((who) => TestViewer.connect(server, `/live?name=${who}`)));
      await Promise.all(viewers.map((viewer) => viewer.until(() => viewer.texts.length === 1)));
      expect(server.viewers('/live')).toBe(2);
      server.publish('/live', 'nëws');
      await Promise.all(viewers.map((viewer) => viewer.until(() => viewer.texts.length === 2)));
      expect(viewers.map(({ texts }) => texts)).toEqual([
        ['hello a', 'nëws'],
        ['hello b', 'nëws'],
      ]);
      const [first] = viewers as [TestViewer, TestViewer];
      first.socket.send('hi');
      await first.until(() => first.texts.length === 3);
      expect([said, first.texts[2]]).toEqual([['hi'], 'you said hi']);
      connected[0]?.close(4000, 'enough');
      connected[1]?.close(4000, 'enough');
      await Promise.all(viewers.map((viewer) => viewer.until(() => viewer.closed !== undefined)));
      expect(first.closed).toEqual({ code: 4000, reason: 'enough' });
      expect(connected[0]?.send('more')).toBe(false);
    });

    test('a viewer that does not read misses messages, and costs no memory', async () => {
      const [fast, slow] = await Promise.all([
        TestViewer.connect(server, '/live?name=fast'),
        TestViewer.connect(server, '/live?name=slow'),
      ]);
      slow.socket.pause();
      const message = 'x'.repeat(100_000);
      for (let i = 0; i < 400; i++) {
        server.publish('/live', message);
        await fast.until(() => fast.texts.length === i + 2);
      }
      slow.socket.resume();
      server.publish('/live', 'last');
      await fast.until(() => fast.texts.at(-1) === 'last');
      slow.socket.close();
      await slow.until(() => slow.closed !== undefined);
      // All that was buffered for it has arrived now: by the server, and by the kernel at both ends.
      expect(slow.texts.length).toBeLessThan(200);
      fast.socket.terminate();
    });

    test('a message of a viewer that is too long ends its connection', async () => {
      const viewer = await TestViewer.connect(server, '/live');
      viewer.socket.send('x'.repeat(100_000));
      await viewer.until(() => viewer.closed !== undefined);
      expect(said).toEqual([]);
    });

    test('a WebSocket is refused where there is none, and GET where there is one', async () => {
      await expect(TestViewer.connect(server, '/dead')).rejects.toThrow('refused with 404');
      expect((await ask(server, '/live')).status).toBe(426);
    });

    test('close() lets requests end that are under way, and tells the viewers', async () => {
      await restart({ addresses: [{ host: '127.0.0.1', port: await freePort() }] });
      const viewer = await TestViewer.connect(server, '/live');
      const reply = ask(server, '/late');
      await began.promise;
      const closed = server.close(10_000);
      await viewer.until(() => viewer.closed !== undefined);
      expect(viewer.closed).toEqual({ code: 1001, reason: 'the agent ends' });
      await expect(ask(server, '/echo/a')).rejects.toThrow('ECONNREFUSED');
      late.resolve('done');
      expect((await reply).text).toBe('done\n');
      await closed;
    });

    test('a taken port is passed over for the next one, and an error when there is none', async () => {
      const port = Number(new URL(server.addresses[1] as string).port);
      const taken = { host: '127.0.0.1', port };
      const other = await start({ socket: join(folder, 'b.sock'), addresses: [taken, { ...taken, port: 0 }] });
      expect(other.addresses[1]).not.toBe(server.addresses[1]);
      await other.close(0);
      const third = start({ socket: join(folder, 'c.sock'), addresses: [taken] });
      await expect(third).rejects.toMatchObject({ code: 'ERR_BIND_FAILED' });
    });
  });
}

async function* countUntil(signal: AbortSignal): AsyncGenerator<string> {
  yield '1\n';
  await once(signal, 'abort');
}

async function* endlessZeros(): AsyncGenerator<Uint8Array> {
  for (;;) yield new Uint8Array(64 << 10);
}

async function* largeUntil(signal: AbortSignal): AsyncGenerator<Uint8Array> {
  yield Buffer.concat([LARGE, LARGE, LARGE, LARGE]);
  await once(signal, 'abort');
}
