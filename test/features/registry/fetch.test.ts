// registry.fetch() against HTTP servers on loopback. Membership is simulated, so a death needs no real time.
// `make interop ARGS=runtimes` runs this file on Bun and Deno too.

import { getEventListeners } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import { runInNewContext } from 'node:vm';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { freePort } from '../../../scripts/helpers/programs.mjs';
import { LONG } from '../../helpers/long.ts';
import { listening } from '../../helpers/servers.ts';
import { joined } from '../../helpers/simulations.ts';

const WEB = 'http://web.service.hearsay';
/** Whether fetch() is that of Node. */
const IS_UNDICI = !('Bun' in globalThis || 'Deno' in globalThis);
type Handler = (request: IncomingMessage, response: ServerResponse) => void;

let lastServer: Server;

async function listen(handler: Handler): Promise<{ host: string; port: number }> {
  const server = createServer(handler);
  lastServer = server;
  onTestFinished(() => server.close().closeAllConnections());
  return { host: '127.0.0.1', port: await listening(server) };
}

const answers: Handler = (_, response) => response.end('ok');
const resets: Handler = (request) => request.socket.destroy();

const closedAddress = async () => ({ host: '127.0.0.1', port: await freePort() });

/** Member nI runs an instance with handler I, or one that refuses connections. `seen` lists the requests. */
async function service(...handlers: (Handler | 'refuses')[]) {
  const sim = joined(handlers.length + 1, { seed: 1, profile: 'fast' });
  const seen: string[] = [];
  for (const [i, handler] of handlers.entries()) {
    const noting: Handler = async (request, response) => {
      seen.push(`n${i} ${request.method} ${request.url} ${await text(request)}`.trim());
      (handler as Handler)(request, response);
    };
    const address = await (handler === 'refuses' ? closedAddress() : listen(noting));
    await sim
      .cluster(`n${i}`)
      .registry()
      .register({ name: 'web', ...address, tags: [`t${i}`] });
  }
  const registry = sim.cluster(`n${handlers.length}`).registry();
  if (handlers.length > 0) await registry.ready('web', { atLeast: handlers.length });
  const kill = async (name: string): Promise<void> => {
    sim.crash(name);
    await sim.untilAsync(() => registry.all('web').every(({ member }) => member !== name), 5000);
  };
  return { fetch: registry.fetch, registry, seen, kill, sim };
}

const times = <T>(count: number, call: (i: number) => Promise<T>) =>
  Promise.allSettled(Array.from({ length: count }, (_, i) => call(i)));
const failures = (results: PromiseSettledResult<unknown>[]) => results.filter(({ status }) => status === 'rejected');

describe('registry.fetch', () => {
  it('spreads calls over the instances, selects by tag, and passes other hosts through', LONG, async () => {
    const { fetch, seen } = await service(answers, answers);
    expect(failures(await times(20, () => fetch(`${WEB}/users?a=1`)))).toEqual([]);
    expect(new Set(seen.splice(0))).toEqual(new Set(['n0 GET /users?a=1', 'n1 GET /users?a=1']));
    await times(5, () => fetch(new URL('http://t1.web.service.hearsay//other/x')));
    // Bun's fetch() drops the second slash.
    expect(new Set(seen)).toEqual(new Set([`n1 GET ${'Bun' in globalThis ? '' : '/'}/other/x`]));
    const { port } = await listen(answers);
    expect(await (await fetch(`http://127.0.0.1:${port}/`)).text()).toBe('ok');
    await expect(fetch('http://none.service.hearsay/')).rejects.toMatchObject({ code: 'ERR_SERVICE_UNAVAILABLE' });
  });

  it('counts the latency of each call under its host name', async () => {
    const { fetch, registry } = await service(answers);
    await times(3, () => fetch(WEB));
    await fetch('http://t0.web.service.hearsay/');
    const counts = Object.entries(registry.fetchLatency).map(([host, { counts }]) => [
      host,
      counts.reduce((a, b) => a + b),
    ]);
    expect(counts).toEqual([
      ['web.service.hearsay', 3],
      ['t0.web.service.hearsay', 1],
    ]);
  });

  it('sends each of 100 concurrent POSTs once, although two of three instances refuse connections', LONG, async () => {
    const { fetch, seen } = await service('refuses', 'refuses', answers);
    const post = (i: number) =>
      i % 2 ? fetch(WEB, { method: 'POST', body: `${i}` }) : fetch(new Request(WEB, { method: 'POST', body: `${i}` }));
    expect(failures(await times(100, post))).toEqual([]);
    expect(seen.sort()).toEqual(Array.from({ length: 100 }, (_, i) => `n2 POST / ${i}`).sort());
  });

  it('retries a reset GET elsewhere and then avoids that instance', LONG, async () => {
    const { fetch, seen } = await service(resets, answers);
    for (let i = 0; i < 30; i++) expect(await (await fetch(WEB)).text()).toBe('ok');
    expect(seen.filter((line) => line.startsWith('n0'))).toHaveLength(1);
  });

  it('tries three instances for an idempotent method, and one for POST, PATCH and a stream body', LONG, async () => {
    const { fetch, seen } = await service(resets, resets, resets, resets);
    const stream = { method: 'PUT', duplex: 'half' } as const;
    const calls = [
      () => fetch(WEB, { method: 'put', body: 'x' }),
      () => fetch(WEB, { method: 'POST', body: 'x' }),
      () => fetch(WEB, { method: 'PATCH', body: 'x' }),
      () => fetch(WEB, { ...stream, body: new Blob(['x']).stream() }),
      () => fetch(new Request(WEB, { ...stream, body: new Blob(['x']).stream() })),
    ];
    const tries: number[] = [];
    for (const call of calls) {
      await expect(call()).rejects.toThrow(/fetch failed|ECONNRESET/);
      tries.push(new Set(seen.splice(0)).size);
    }
    // Only Node tells whether the body of a Request is a stream. Elsewhere one that has ended counts as bytes.
    expect(tries).toEqual([3, 1, 1, 1, IS_UNDICI ? 1 : 3]);
  });

  it('does not retry on a status code, an invalid request, or an abort by the caller', async () => {
    const controller = new AbortController();
    const handler: Handler = ({ url }, response) =>
      url === '/' ? response.writeHead(503).end() : controller.abort('stop');
    const { fetch, seen } = await service(handler, handler);
    expect((await fetch(WEB)).status).toBe(503);
    await expect(fetch(WEB, { body: 'x' })).rejects.toThrow(/cannot have body/);
    await expect(fetch(`${WEB}/hang`, { signal: controller.signal })).rejects.toBe('stop');
    await expect(fetch(WEB, { signal: controller.signal })).rejects.toBe('stop');
    expect(seen).toHaveLength(2);
  });

  it('ends the calls of a dead member: a GET moves on, a POST and a stalled body fail', LONG, async () => {
    const stalls: Handler = ({ url }, response) => url === '/body' && response.write('a part');
    const { fetch, registry, seen, kill } = await service(stalls);
    const body = (await fetch(`${WEB}/body`)).text().catch((error) => error);
    const post = fetch(WEB, { method: 'POST' }).catch((error) => error);
    const get = fetch(WEB);
    await expect.poll(() => seen.length, { timeout: 30_000 }).toBe(3);
    await registry.register({ name: 'web', ...(await listen(answers)) });
    globalThis.gc?.();
    await kill('n0');
    expect(await (await get).text()).toBe('ok');
    expect(await post).toMatchObject({ code: 'ERR_SERVICE_UNAVAILABLE' });
    expect(await body).toBeInstanceOf(Error);
  });

  it.runIf(IS_UNDICI)('sends a POST elsewhere when its member dies before the connection opens', async () => {
    const { fetch, registry, seen, kill } = await service(answers);
    const vanished = new net.Socket();
    onTestFinished(() => void vanished.destroy(new Error('the test has ended')));
    const connect = vi.spyOn(net, 'connect').mockReturnValueOnce(vanished);
    const post = fetch(WEB, { method: 'POST', body: 'x' });
    await vi.waitUntil(() => connect.mock.calls.length > 0, { timeout: 30_000 });
    await registry.register({ name: 'web', ...(await listen(answers)) });
    await kill('n0');
    expect([await (await post).text(), seen]).toEqual(['ok', []]);
  });

  it('aborts no call to a shared port until the last of its workers has died', async () => {
    const held: ServerResponse[] = [];
    const { fetch, registry, kill, sim } = await service((_, response) => held.push(response), answers);
    const [{ host, port }] = registry.instances('web', { tag: 't0' });
    const posts = [1, 2].map(() => fetch('http://t0.web.service.hearsay/', { method: 'POST' }).catch((error) => error));
    const { signal } = registry.upstream('web', { tag: 't0' }).pick();
    await expect.poll(() => held.length, { timeout: 30_000 }).toBe(2);
    await sim.cluster('n1').registry().register({ name: 'web', host, port });
    await sim.untilAsync(() => registry.all('web').length === 3, 5000);
    await kill('n0');
    held[0].end('ok');
    expect([await (await Promise.race(posts)).text(), signal.aborted]).toEqual(['ok', false]);
    await kill('n1');
    expect((await Promise.all(posts)).map(({ code }) => code).sort()).toEqual(['ERR_SERVICE_UNAVAILABLE', undefined]);
    expect(signal.aborted).toBe(true);
  });

  it('sends the beginning of a stream body before its end exists', async () => {
    const { fetch, registry } = await service();
    let end = (): void => {};
    const address = await listen((request, response) => {
      request.once('data', () => end()).on('end', () => response.end('ok'));
    });
    await registry.register({ name: 'web', ...address });
    const init = () => {
      const start = (body: ReadableStreamDefaultController): void => {
        body.enqueue(Buffer.from('first'));
        end = () => body.close();
      };
      return { method: 'POST', duplex: 'half', body: new ReadableStream({ start }) } as const;
    };
    expect(await (await fetch(WEB, init())).text()).toBe('ok');
    expect(await (await fetch(new Request(WEB, init()))).text()).toBe('ok');
  });

  it('does not repeat a POST on a reused connection whose instance ends while it runs', async () => {
    const { fetch, registry, seen } = await service(({ method }, response) =>
      method === 'GET' ? response.end() : [first.closeAllConnections(), first.close()],
    );
    const first = lastServer;
    await (await fetch(WEB)).text();
    await new Promise(setImmediate);
    const other = vi.fn(answers);
    await registry.register({ name: 'web', ...(await listen(other)) });
    const post = () => fetch(WEB, { method: 'POST', body: 'x' }).then((response) => response.text());
    let answered = 0;
    while (await post().catch(() => false)) if (++answered > 100) break;
    expect([seen, other.mock.calls.length]).toEqual([['n0 GET /', 'n0 POST / x'], answered]);
  });

  it('does not repeat a POST whose redirect leads to a closed port', async () => {
    const { host, port } = await closedAddress();
    const handler: Handler = (_, response) => response.writeHead(303, { location: `http://${host}:${port}/` }).end();
    const { fetch, seen } = await service(handler, handler);
    const error = await fetch(WEB, { method: 'POST' }).catch((thrown) => thrown.cause ?? thrown);
    expect(error.message).toMatch(/ECONNREFUSED|Connection refused/);
    expect(seen).toHaveLength(1);
  });

  it('follows redirects as fetch() does, and keeps credentials within the service', async () => {
    const echoes: Handler = ({ headers }, response) => response.end(headers.authorization ?? 'none');
    const { port } = await listen(echoes);
    const { fetch, seen } = await service((request, response) => {
      const to = { '/302': '/end', '/307': `http://${request.headers.host}/end`, '/308': `http://127.0.0.1:${port}/` };
      const location = request.url === '/301' ? '/301' : to[request.url as '/302'];
      if (location) response.writeHead(Number(request.url?.slice(1)), { location }).end();
      else echoes(request, response);
    });
    const init = { method: 'POST', body: 'x', headers: { authorization: 'secret' } };
    const results: unknown[] = [];
    for (const path of ['/302', '/307', '/308']) {
      const response = await fetch(`${WEB}${path}`, init);
      results.push([response.redirected, await response.text(), seen.at(-1)]);
    }
    expect(results).toEqual([
      [true, 'secret', 'n0 GET /end'],
      [true, 'secret', 'n0 POST /end x'],
      [true, 'none', 'n0 POST /308 x'],
    ]);
    expect((await fetch(`${WEB}/302`, { redirect: 'manual' })).status).toBe(302);
    await expect(fetch(`${WEB}/302`, { redirect: 'error' })).rejects.toThrow('fetch failed');
    await expect(fetch(`${WEB}/301`)).rejects.toMatchObject({ cause: { message: 'redirect count exceeded' } });
  });

  it('leaves no listener on a shared signal, whether bodies are read or dropped', LONG, async () => {
    const { fetch } = await service(answers);
    const { signal } = new AbortController();
    await times(30, async (i) => void (await fetch(WEB, { signal }).then((response) => i % 2 && response.text())));
    const listeners = (): number => {
      globalThis.gc?.();
      return getEventListeners(signal, 'abort').length;
    };
    await expect.poll(listeners, { timeout: 30_000 }).toBe(0);
  });

  it('aborts all calls that share a signal, which gets one listener for them', async () => {
    const { fetch, seen } = await service(() => {});
    const controller = new AbortController();
    const calls = times(12, () => fetch(WEB, { signal: controller.signal }));
    await expect.poll(() => seen.length, { timeout: 30_000 }).toBe(12);
    expect(getEventListeners(controller.signal, 'abort')).toHaveLength(1);
    controller.abort('stop');
    expect(await calls).toEqual(Array(12).fill({ status: 'rejected', reason: 'stop' }));
  });

  it.each([
    { method: 'CONNECT' },
    { method: 'HEAD', body: '' },
    { headers: { 'a b': 'c' } },
    { headers: null },
    { signal: 'none' },
  ])('rejects %o as fetch() does, even if the service has no instance', async (init) => {
    const { fetch } = await service();
    const expected = await globalThis.fetch('data:,', init).catch((error) => error);
    if (IS_UNDICI) await expect(fetch(WEB, init)).rejects.toThrow(expected.message);
    else await expect(fetch(WEB, init)).rejects.toThrow();
  });

  it('sends each user their own authorization from a reused Headers object, also in a retry', async () => {
    const { fetch } = await service('refuses', ({ headers }, response) => response.end(headers.authorization));
    const headers = new Headers();
    const users = Array.from({ length: 20 }, (_, i) => `user${i}`);
    const replies = users.map(async (user) => {
      headers.set('authorization', user);
      return (await fetch(WEB, { headers })).text();
    });
    expect(await Promise.all(replies)).toEqual(users);
  });

  it.runIf(IS_UNDICI)('uses the dispatcher of the options, and up to Node 22 that of a Request', async () => {
    const { fetch } = await service(answers);
    const cause = new Error('dispatched');
    const dispatch = () => {
      throw cause;
    };
    const init = { dispatcher: { dispatch } } as never;
    await expect(fetch(new Request(WEB), init)).rejects.toMatchObject({ cause });
    if (Number.parseInt(process.versions.node, 10) <= 22)
      await expect(fetch(new Request(WEB, init))).rejects.toMatchObject({ cause });
  });

  it.runIf(IS_UNDICI)("bypasses the program's proxy with a dispatcher of its own, as the recipe says", async () => {
    const { Agent, EnvHttpProxyAgent, getGlobalDispatcher, setGlobalDispatcher } = await import('undici');
    const { fetch } = await service(answers);
    const { port } = await closedAddress();
    const [before, direct] = [getGlobalDispatcher(), new Agent()];
    setGlobalDispatcher(new EnvHttpProxyAgent({ httpProxy: `http://127.0.0.1:${port}`, noProxy: '.hearsay' }));
    onTestFinished(() => {
      setGlobalDispatcher(before);
      return direct.destroy();
    });
    expect(await (await fetch(WEB, { dispatcher: direct } as never)).text()).toBe('ok');
    await expect(fetch(WEB)).rejects.toMatchObject({ cause: { port } });
  });

  it("follows a redirect to an instance's own address to that instance, with the same bytes", LONG, async () => {
    const handler: Handler = ({ url, headers }, response) =>
      response.writeHead(url === '/' ? 307 : 200, { location: `http://${headers.host}/job/7` }).end();
    const { fetch, seen } = await service(handler, handler);
    for (let i = 0; i < 20; i++) {
      await fetch(WEB, { method: 'POST', body: Buffer.from('x') });
      expect(seen.splice(0).join()).toMatch(/^(n\d) POST \/ x,\1 POST \/job\/7 x$/);
    }
  });

  it('ignores the case of tags and names, and names a tag that no instance has', async () => {
    const { fetch, registry } = await service(resets);
    await expect(fetch('http://Primary.web.service.hearsay/')).rejects.toThrow('"web" with the tag "primary"');
    await registry.announce({ name: 'Web', id: 'a', tags: ['Primary'], ...(await listen(answers)) }, 'passing');
    expect(await (await fetch('http://Primary.web.service.hearsay/', { method: 'POST' })).text()).toBe('ok');
  });

  it('works as globalThis.fetch, also behind an asynchronous wrapper, and calls a mock of it', async () => {
    const { fetch, seen } = await service(answers);
    const { port } = await listen(answers);
    for (const replacement of [fetch, async (url: string, init: object) => fetch(await new Request(url, init))]) {
      vi.stubGlobal('fetch', replacement);
      for (const url of [WEB, `http://127.0.0.1:${port}`])
        expect(await (await globalThis.fetch(url)).text()).toBe('ok');
    }
    vi.stubGlobal('fetch', async () => new Response('mock'));
    expect([await (await fetch(WEB)).text(), seen.length]).toEqual(['mock', 2]);
  });

  it('retries when the errors of fetch() come from another realm', async () => {
    const { fetch } = await service(answers, answers);
    const refusal = "new AggregateError([Object.assign(new Error(), { syscall: 'connect' })])";
    const error = runInNewContext(`new TypeError('fetch failed', { cause: ${refusal} })`);
    vi.stubGlobal('fetch', vi.fn(globalThis.fetch).mockRejectedValueOnce(error));
    expect((await fetch(WEB, { method: 'POST' })).status).toBe(200);
  });

  it('retries a GET on a new connection when the only instance has closed the idle ones', async () => {
    const { fetch } = await service(answers);
    await times(8, async () => (await fetch(WEB)).text());
    await new Promise(setImmediate);
    lastServer.closeAllConnections();
    expect(await (await fetch(WEB)).text()).toBe('ok');
  });

  it.each(['answers 503', 'hangs', 'stalls in the body'])(
    'ejects an instance that %s five times',
    LONG,
    async (fault) => {
      let controller = new AbortController();
      const timeOut = () => controller.abort(new DOMException('late', 'TimeoutError'));
      const sick: Handler = (_, response) => {
        if (fault === 'hangs') timeOut();
        else if (fault === 'answers 503') response.writeHead(503).end();
        else response.writeHead(206).write('a part');
      };
      const { fetch, seen, sim } = await service(sick, answers, answers);
      const sickCalls = async (): Promise<number> => {
        for (let i = 0; i < 60; i++) {
          controller = new AbortController();
          const read = (response: Response) => Promise.all([response.text(), response.status === 206 && timeOut()]);
          await Promise.allSettled([fetch(WEB, { signal: controller.signal }).then(read)]);
          await new Promise(setImmediate);
        }
        return seen.splice(0).filter((line) => line.startsWith('n0')).length;
      };
      expect(await sickCalls()).toBe(5);
      sim.run(10_000);
      expect(await sickCalls()).toBe(1);
    },
  );

  // Bun does not tell that a body has failed in text(), and only Node notices it in one that nobody reads.
  it
    .skipIf('Bun' in globalThis)
    .each([
      ['resets a body that is being read', 'resetAndDestroy', true, 1],
      ['closes a body that is being read', 'destroy', true, 1],
      ...(IS_UNDICI ? [['closes bodies before they are read', 'destroy', false, 5]] : []),
    ])('ejects an instance that %s', LONG, async (_, end, isRead, count) => {
    let open: ServerResponse;
    const sick: Handler = (_, response) => {
      open = response;
      response.writeHead(206).write('a part');
    };
    const { fetch, seen } = await service(sick, answers);
    for (let i = 0; i < 40; i++) {
      const response = await fetch(WEB);
      if (response.status !== 206) await response.text();
      else {
        const ended = isRead ? response.text() : finished(response.body);
        open.socket[end]();
        await expect(ended).rejects.toThrow();
      }
      await new Promise(setImmediate);
    }
    expect(seen.filter((line) => line.startsWith('n0'))).toHaveLength(count);
  });

  it.each(['aborts', 'cancels'])('keeps calling an instance whose event streams the caller %s', LONG, async (how) => {
    const streams: Handler = (_, response) => response.write('data: 1\n\n');
    const { fetch, seen } = await service(streams, answers);
    for (let i = 0; i < 80; i++) {
      const controller = new AbortController();
      const reader = (await fetch(WEB, { signal: controller.signal })).body.getReader();
      await reader.read();
      // This reason looks like a network error.
      const reason = new TypeError('enough', { cause: { code: 'ECONNRESET' } });
      if (how === 'aborts') controller.abort(reason);
      else await reader.cancel(reason);
      await new Promise(setImmediate);
    }
    expect(seen.filter((line) => line.startsWith('n0')).length).toBeGreaterThan(15);
  });

  it.runIf(IS_UNDICI)("keeps calling an instance after the caller's own upload has failed", LONG, async () => {
    const { fetch, registry } = await service();
    for (const name of 'ab') {
      const address = await listen(({ method }, response) => response[method === 'POST' ? 'write' : 'end'](name));
      await registry.register({ name: 'web', ...address });
    }
    const { readable, writable } = new TransformStream();
    const writer = writable.getWriter();
    void writer.write(new Uint8Array(5));
    const read = (await fetch(WEB, { method: 'POST', body: readable, duplex: 'half' })).text();
    await Promise.all([expect(read).rejects.toThrow(), writer.abort(new Error('its user has gone'))]);
    await new Promise(setImmediate);
    const names = new Set();
    for (let i = 0; i < 60; i++) names.add(await (await fetch(WEB)).text());
    expect(names.size).toBe(2);
  });

  it('ejects no instance for sporadic 5xx, and at most half of them when all answer 5xx', LONG, async () => {
    let calls = 0;
    const sporadic = await service((_, response) => response.writeHead(++calls % 5 ? 500 : 200).end(), answers);
    for (let i = 0; i < 60; i++) await sporadic.fetch(WEB);
    expect(calls).toBeGreaterThan(15);
    const fails: Handler = (_, response) => response.writeHead(500).end();
    const { fetch, seen } = await service(fails, fails, fails, fails);
    await times(60, () => fetch(WEB));
    await times(30, () => fetch(WEB));
    expect(new Set(seen.slice(60)).size).toBe(2);
  });

  it('keeps no connection to a shared port while one of its workers drains, which takes 7 s', LONG, async () => {
    const { fetch, registry, sim } = await service(({ headers }, response) =>
      response.end(headers.connection ?? 'keep-alive'),
    );
    const [{ host, port }] = registry.instances('web');
    const worker = await registry.register({ name: 'web', host, port });
    const connection = async () => (await fetch(WEB)).text();
    expect(await connection()).toBe('keep-alive');
    const beganMs = sim.nowMs;
    await worker.drain();
    expect([await connection(), sim.nowMs - beganMs]).toEqual(['close', 7000]);
    await worker.close();
    expect(await connection()).toBe('keep-alive');
  });

  it('an upstream builds https URLs with the host that the instance has registered', async () => {
    const { registry } = await service(answers);
    await registry.register({ name: 'db', host: 'db-1.internal', port: 8443 });
    expect(registry.upstream('db', { protocol: 'https' }).url('/a')).toBe('https://db-1.internal:8443/a');
    expect(() => registry.upstream('db', { protocol: 'ftp' as never })).toThrow(/protocol: expected http or https/);
    await expect(registry.register({ name: 'db', host: 'a/b', port: 1 })).rejects.toThrow(/host: expected/);
  });
});
