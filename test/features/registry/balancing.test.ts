// How calls are spread over instances that fail, are slow, or are in other zones. The cluster is simulated, and a mock
// of fetch() plays the instances, so that nothing depends on real time.
// @module-tag long

import { channel } from 'node:diagnostics_channel';
import { createServer } from 'node:http';
import { Agent, interceptors, request } from 'undici';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Prng } from '../../../src/core/util/prng.ts';
import type { RegistryOptions } from '../../../src/features/registry/registry.ts';
import { listening } from '../../helpers/servers.ts';
import { joined } from '../../helpers/simulations.ts';
import { zonedCluster } from '../../helpers/zones.ts';

const WEB = 'http://web.service.hearsay/';
const turn = () => new Promise(setImmediate);
const status = (code: number) => new Response(null, { status: code });
const shareOf = (ports: readonly number[], test: (port: number) => boolean) => ports.filter(test).length / ports.length;

/** Answers every request with `answer`, and returns the list of the ports that were called. */
function serve(answer: (port: number, init: RequestInit) => Response | Promise<Response>): number[] {
  const ports: number[] = [];
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    const port = Number(new URL(url).port);
    ports.push(port);
    return answer(port, init);
  });
  return ports;
}

/** One member with instances at the ports 1 to `count`. */
async function alone(count: number) {
  const sim = joined(1, { seed: 1, profile: 'fast' });
  const registry = sim.cluster('n0').registry();
  for (let port = 1; port <= count; port++) await registry.register({ name: 'web', port });
  return { sim, registry };
}

/** The caller is in paris. Its instances have the ports 1, 2, ..., those of rome 101, ..., and those of oslo 201, .... */
async function zoned(counts: readonly number[], options?: RegistryOptions) {
  const { sim, lines } = zonedCluster({ sizes: counts.map(() => 3), seed: 1 });
  const registry = sim.cluster('paris-2').registry(options);
  const own = [];
  for (const [z, count] of counts.entries()) {
    const there = sim.cluster(['paris-0', 'rome-0', 'oslo-0'][z]).registry();
    for (let i = 1; i <= count; i++) own.push(await there.register({ name: 'web', port: 100 * z + i }));
  }
  await registry.ready('web', { atLeast: own.length });
  await sim.runAsync(3000);
  return { sim, lines, registry, own };
}

describe('outlier detection', () => {
  async function load(count: number, answer: (port: number) => Response): Promise<number[]> {
    const { sim, registry } = await alone(count);
    const ports = serve(answer);
    for (let i = 0; i < 4000; i++) {
      await registry.fetch(WEB);
      sim.run(10);
    }
    return ports;
  }

  it('one of eight instances that fails every third request gets under 7 % of the calls', async () => {
    let calls = 0;
    const ports = await load(8, (port) => status(port === 1 && ++calls % 3 === 0 ? 503 : 200));
    expect(shareOf(ports, (port) => port === 1)).toBeLessThan(0.07);
  });

  it.each([
    ['one instance fails 5 % of its calls', 0.05, 0],
    ['all instances fail 15 % of their calls', 0.15, 0.15],
  ])('no instance is ejected when %s', async (_, first, others) => {
    const prng = new Prng(3);
    const ports = await load(4, (port) => status(prng.unit() < (port === 1 ? first : others) ? 500 : 200));
    for (const one of [1, 2, 3, 4]) expect(shareOf(ports, (port) => port === one)).toBeGreaterThan(0.22);
  });

  it('a failed address is avoided although a second member offers it, but not its next process', async () => {
    const sim = joined(3, { seed: 1, profile: 'fast' });
    const [a, b, c] = ['n0', 'n1', 'n2'].map((name) => sim.cluster(name).registry());
    const shared = { name: 'web', host: '10.9.9.9', port: 1 };
    for (const registry of [a, b]) await registry.register(shared);
    await a.register({ name: 'web', port: 2 });
    await sim.untilAsync(() => c.all('web').length === 3, 5000);
    const web = c.upstream('web');
    const picked = () => new Set(Array.from({ length: 6 }, () => web.pick().instance.port));
    [web.pick(), web.pick()].find(({ instance }) => instance.port === 1)?.failed();
    expect(picked()).toEqual(new Set([2]));
    await c.register(shared);
    expect(picked()).toEqual(new Set([1, 2]));
  });
});

describe('the load of an instance', () => {
  /** Makes 1,000 calls, 10 ms apart. Port 1 is slow: it takes a second, after which `later` runs its argument. */
  async function slowShare(slow: (later: (run: () => void) => void) => Response | Promise<Response>, reads: boolean) {
    const { registry } = await alone(8);
    const due = new Map<number, () => void>();
    let step = 0;
    const ports = serve((port) => (port === 1 ? slow((run) => due.set(step + 100, run)) : new Response('ok')));
    for (; step < 1000; step++) {
      due.get(step)?.();
      void registry.fetch(WEB).then((response) => reads && response.text());
      await turn();
    }
    return shareOf(ports, (port) => port === 1);
  }

  it('one of eight instances whose body takes a second gets under 7 % of the calls', async () => {
    const slow = (later) => new Response(new ReadableStream({ start: (body) => void later(() => body.close()) }));
    expect(await slowShare(slow, true)).toBeLessThan(0.07);
  });

  it('a caller that reads no body still avoids an instance whose headers take a second', async () => {
    const slow = (later) => new Promise<Response>((resolve) => later(() => resolve(new Response('ok'))));
    expect(await slowShare(slow, false)).toBeLessThan(0.07);
  });
});

describe('failover to other zones', () => {
  it.each([3, 1])(
    'when six local instances answer 503 and %i others work, under 60 percent of the calls fail',
    async (remote) => {
      const { sim, registry } = await zoned([6, remote]);
      let isBroken = true;
      const ports = serve((port) => status(port < 100 && isBroken ? 503 : 200));
      const call = async (count: number): Promise<number[]> => {
        for (let i = 0; i < count; i++) {
          await registry.fetch(WEB);
          sim.run(10);
        }
        return ports.splice(0);
      };
      expect(shareOf(await call(1500), (port) => port < 100)).toBeLessThan(0.6);
      isBroken = false;
      await call(20);
      expect(shareOf(await call(100), (port) => port < 100)).toBe(1);
    },
  );

  it.each([
    ['one local instance works', (port: number) => port === 6 || port > 100],
    ['the only local instance fails every third call', () => ++calls % 3 > 0, 1],
  ])('calls stay local while %s', async (_, works, local = 6) => {
    const { registry } = await zoned([local, 3]);
    const ports = serve((port) => status(works(port) ? 200 : 503));
    for (let i = 0; i < 500; i++) await registry.fetch(WEB);
    expect(shareOf(ports, (port) => port < 100)).toBe(1);
  });
  let calls = 0;

  it('other zones help a zone with few usable instances only with spillBelow', async () => {
    const { sim, registry, own } = await zoned([6, 6], { spillBelow: 0.5 });
    const ports = serve(() => status(200));
    const localShares = async (critical: number): Promise<number[]> => {
      for (const one of own.slice(0, critical)) one.set('critical');
      await sim.runAsync(2000);
      for (let i = 0; i < 210; i++) await registry.fetch(WEB);
      const picks = [{}, { spillBelow: 0 }].map((options) => {
        const web = registry.upstream('web', options);
        return Array.from({ length: 70 }, () => web.pick().instance.port);
      });
      return [ports.splice(0), ...picks].map((list) => shareOf(list, (port) => port < 100));
    };
    expect(await localShares(3)).toEqual([1, 1, 1]);
    expect(await localShares(5)).toEqual([expect.closeTo(1 / 7, 1), 1 / 7, 1]);
    expect(() => registry.upstream('web', { spillBelow: 2 })).toThrow('spillBelow: expected a number from 0 to 1');
  });
});

describe('calls into a lost zone', () => {
  /** Requests to rome hang until they are aborted. */
  const hangInRome = () =>
    serve((port, { signal }) =>
      port > 200
        ? status(200)
        : new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
    );

  // Guarantee registry-2
  it('a GET is retried in another zone within 10 s, and a POST runs until its member is dead', async () => {
    const { sim, lines, registry } = await zoned([0, 2, 2]);
    const ports = hangInRome();
    const ends: unknown[] = [];
    const call = (method: string) =>
      registry.fetch(WEB, { method }).then(
        ({ status }) => ends.push(`${method} ${status}`),
        ({ code }) => ends.push(`${method} ${code}`),
      );
    const count = (end: string) => ends.filter((one) => one === end).length;
    for (let i = 0; i < 12; i++) for (const method of ['GET', 'POST']) void call(method);
    await turn();
    const hanging = ports.filter((port) => port < 200).length;
    lines.cut.add('rome');
    await sim.runAsync(10_000);
    expect([count('GET 200'), count('POST ERR_SERVICE_UNAVAILABLE')]).toEqual([12, 0]);
    lines.cut.delete('rome');
    sim.crash('rome-0');
    await sim.untilAsync(() => ends.length === 24, 60_000);
    const failed = count('POST ERR_SERVICE_UNAVAILABLE');
    expect(failed).toBeGreaterThan(0);
    expect(ports.length).toBe(24 + hanging - failed);
  });

  it.each([
    ['a POST', () => ({ method: 'POST' })],
    ['a PUT with a stream', () => ({ method: 'PUT', body: new Blob(['x']).stream(), duplex: 'half' })],
  ])('%s that is carried out during a cut of 8 s succeeds', async (_, init) => {
    const { sim, lines, registry } = await zoned([0, 2, 2]);
    const answers = [];
    serve(
      (_, { signal }) =>
        new Promise((resolve, reject) => {
          answers.push(resolve);
          signal.addEventListener('abort', () => reject(signal.reason));
        }),
    );
    const calls = Promise.allSettled(Array.from({ length: 10 }, () => registry.fetch(WEB, init())));
    await vi.waitUntil(() => answers.length === 10, { timeout: 60_000 });
    lines.cut.add('rome');
    await sim.runAsync(8000);
    expect(registry.instances('web').some(({ isStale }) => isStale)).toBe(true);
    for (const answer of answers) answer(status(200));
    expect((await calls).map(({ value }) => value?.status)).toEqual(Array(10).fill(200));
  });

  it('a POST that still waits for its connection is retried in another zone', async () => {
    const { sim, lines, registry } = await zoned([0, 2, 2]);
    const ports = serve((port, { signal }) => {
      if (port > 200) return status(200);
      const request = { origin: `http://${registry.instances('web').find((one) => one.port === port).host}:${port}` };
      channel('undici:request:create').publish({ request: { ...request, abort: null, aborted: false } });
      return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    });
    const ends = [];
    for (let i = 0; i < 12; i++) void registry.fetch(WEB, { method: 'POST' }).then(({ status }) => ends.push(status));
    await turn();
    lines.cut.add('rome');
    await sim.runAsync(10_000);
    expect([ends, ports.length > 12]).toEqual([Array(12).fill(200), true]);
  });

  it('go on while only stale instances exist, and are aborted when a usable one appears', async () => {
    const { sim, lines, registry } = await zoned([0, 1]);
    await registry.register({ name: 'web', port: 1, tags: ['other'] });
    await sim
      .cluster('rome-1')
      .registry()
      .register({ name: 'web', port: 2, tags: ['v2'] });
    await registry.ready('web', { tag: 'v2' });
    const { signal } = registry.upstream('web', { tag: 'v2' }).pick();
    lines.cut.add('rome');
    await sim.runAsync(15_000);
    expect([registry.instances('web', { tag: 'v2' })[0].isStale, signal.aborted]).toEqual([true, false]);
    await registry.register({ name: 'web', port: 3, tags: ['v2'] });
    await sim.runAsync(100);
    expect(signal.reason).toMatchObject({ code: 'ERR_SERVICE_UNAVAILABLE' });
  });
});

describe('registry.lookup', () => {
  it("no request through undici's DNS interceptor fails while the clock advances, and weights hold", async () => {
    const { registry } = await alone(0);
    const counts = [0, 0];
    for (const [i, weight] of [1, 3].entries()) {
      const server = createServer((_, response) => response.end(String(++counts[i])));
      onTestFinished(() => server.close().closeAllConnections());
      await registry.register({ name: 'web', host: '127.0.0.1', port: await listening(server), weight });
    }
    const dispatcher = new Agent().compose(interceptors.dns({ lookup: registry.lookup }));
    onTestFinished(() => dispatcher.destroy());
    let nowMs = Date.now();
    vi.spyOn(Date, 'now').mockImplementation(() => nowMs++);
    for (let i = 0; i < 200; i++) await (await request(WEB, { dispatcher })).body.text();
    expect(counts[0] / 200).toBeCloseTo(0.25, 1);
  });

  it('one IPv6 instance among four IPv4 instances gets a fifth of the requests', async () => {
    const { registry } = await alone(4);
    await registry.register({ name: 'web', host: '::1', port: 5 });
    const ports: number[] = [];
    const dispatch = interceptors.dns({ lookup: registry.lookup })(({ origin }) => {
      ports.push(Number(new URL(origin).port));
      return true;
    });
    let nowMs = Date.now();
    vi.spyOn(Date, 'now').mockImplementation(() => nowMs);
    for (let i = 0; i < 2000; i++, nowMs += 50) dispatch({ origin: WEB, path: '/', method: 'GET' }, {});
    for (let one = 1; one <= 5; one++) expect(shareOf(ports, (port) => port === one)).toBeCloseTo(0.2, 1);
  });

  it.each([2, 3, 7, 8])('a client that uses only the first two records reaches %i instances evenly', async (count) => {
    const { registry } = await alone(count);
    const ports: number[] = [];
    for (let i = 0; i < 500; i++) registry.lookup(new URL(WEB), {}, (_, [a, b]) => ports.push(a.port, b.port));
    for (let one = 1; one <= count; one++) expect(shareOf(ports, (port) => port === one)).toBeCloseTo(1 / count, 1);
  });
});
