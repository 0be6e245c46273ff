// The registry on simulated clusters: the same objects as in production, in virtual time.
import { describe, expect, expectTypeOf, it } from 'vitest';
import { WORKERS_MAX } from '../../../src/features/offers/row.ts';
import { INSTANCES_MAX } from '../../../src/features/registry/record.ts';
import type { Registry, RegistryOptions } from '../../../src/features/registry/registry.ts';
import type { Instance, InstanceChange } from '../../../src/features/registry/types.ts';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { LONG } from '../../helpers/long.ts';
import { joined } from '../../helpers/simulations.ts';

/** A cluster of `count` nodes that all know each other, and their registries. */
function startRegistries(count: number, options?: RegistryOptions): { sim: Simulation; registries: Registry[] } {
  const sim = joined(count, { seed: 1, profile: 'fast' });
  const nodes = sim.up;
  return { sim, registries: nodes.map(({ name }) => sim.cluster(name).registry(options)) };
}

const ids = (registry: Registry, name = 'web'): string[] => registry.instances(name).map(({ id }) => id);

describe('a registry', () => {
  // Guarantee registry-1
  it('an instance is offered everywhere within a second, and removed within a second of a crash', async () => {
    const { sim, registries } = startRegistries(5);
    const [a, b] = registries as [Registry, Registry];
    await a.register({ name: 'web', port: 8080, tags: ['v2'], meta: { build: 'a1' }, weight: 10 });
    await sim.untilAsync(() => registries.every((registry) => registry.instances('web').length === 1), 1000);
    const [web] = b.instances('web', { tag: 'v2' });
    expect(web).toMatchObject({ id: 'n0/web:8080', member: 'n0', port: 8080, status: 'passing', weight: 10 });
    expect(web).toMatchObject({ tags: ['v2'], meta: { build: 'a1' }, isStale: false });
    expect(b.instances('web', { tag: 'v1' })).toEqual([]);
    expect(b.instances('web')).toBe(b.instances('web'));
    expect(b.names).toEqual(['web']);
    sim.crash('n0');
    await sim.untilAsync(() => registries.slice(1).every((registry) => registry.instances('web').length === 0), 1000);
  });

  it(
    'drain() resolves after callers no longer get the instance, and a recovered instance is offered again',
    LONG,
    async () => {
      const { sim, registries } = startRegistries(5);
      const [a, b] = registries as [Registry, Registry];
      const web = await a.register({ name: 'web', port: 1 });
      await b.ready('web');
      web.set('critical');
      await sim.untilAsync(() => ids(b).length === 0, 1000);
      expect(b.all('web')).toMatchObject([{ status: 'critical' }]);
      web.set('warning');
      expect(await b.ready('web')).toMatchObject([{ status: 'warning' }]);
      await web.drain();
      expect(registries.map((registry) => ids(registry))).toEqual(registries.map(() => []));
      web.set('passing');
      expect(web.status).toBe('draining');
      await web.close();
      await sim.untilAsync(() => b.all('web').length === 0, 1000);
      await a.register({ name: 'web', port: 1 });
    },
  );

  it('a watcher gets only real changes, and those of one moment together', LONG, async () => {
    const { sim, registries } = startRegistries(3);
    const [a, b, c] = registries as [Registry, Registry, Registry];
    const stop = new AbortController();
    const heard: string[] = [];
    const told = (changes: InstanceChange['all'], sign: string): string[] => changes.map(({ id }) => sign + id);
    const reading = (async () => {
      for await (const { added, removed, changed, all } of c.watch('web', { signal: stop.signal })) {
        heard.push([...told(added, '+'), ...told(removed, '-'), ...told(changed, '~'), all.length].join(' '));
      }
    })();
    const first = await a.register({ name: 'web', port: 1 });
    await a.register({ name: 'web', port: 2 });
    await a.register({ name: 'other', port: 3 });
    await sim.runAsync(1000);
    first.set('passing');
    first.set('warning');
    await sim.runAsync(1000);
    first.set('passing');
    first.set('warning');
    await first.close();
    await sim.runAsync(1000);
    await b.register({ name: 'web', port: 1 });
    await sim.runAsync(1000);
    expect(heard).toEqual(['+n0/web:1 +n0/web:2 2', '~n0/web:1 2', '-n0/web:1 1', '+n1/web:1 2']);
    stop.abort();
    await reading;
  });

  it('waiting for an instance ends when the signal aborts or the cluster stops', async () => {
    const { sim, registries } = startRegistries(2);
    const [a] = registries as [Registry];
    const stop = new AbortController();
    const aborted = a.ready('db', { signal: stop.signal });
    stop.abort(new Error('enough'));
    await expect(aborted).rejects.toMatchObject({
      code: 'ERR_ABORTED',
      message: expect.stringContaining('no service'),
    });
    const stopped = a.ready('db');
    const watched = a.watch('db').next();
    void sim.cluster('n0').stop();
    await expect(stopped).rejects.toMatchObject({ code: 'ERR_CLUSTER_STOPPED' });
    await expect(watched).resolves.toMatchObject({ done: true });
  });

  it('a new registry knows at once what others registered, and forgets the ports of its earlier life', async () => {
    const sim = joined(4, { seed: 1, profile: 'fast' });
    await sim.cluster('n0').registry().register({ name: 'web', port: 1 });
    const late = sim.cluster('n1').registry();
    expect(await late.ready('web')).toMatchObject([{ port: 1 }]);
    sim.crash('n0');
    sim.restart('n0');
    sim.joinAll();
    await sim.cluster('n0').registry().register({ name: 'web', port: 2 });
    await sim.untilAsync(() => ids(late).join() === 'n0/web:2', 2000);
  });

  it('a program can ask the owner of an instance what is wrong with it', async () => {
    const { sim, registries } = startRegistries(2);
    const [a, b] = registries as [Registry, Registry];
    const check = (): void => {
      throw new Error('the database is away');
    };
    const web = await a.register({ name: 'web', port: 1, check });
    web.set('warning', 'the queue is long');
    await sim.untilAsync(() => b.all('web').length === 1, 1000);
    const [instance] = b.all('web') as [Instance];
    expect(instance.status).toBe('critical');
    expect(await b.explain(instance)).toBe('the queue is long; the database is away');
    await web.close();
    expect(await b.explain(instance)).toBe('this member does not run it any more');
    expect(() => web.set('bad' as never)).toThrow(/status: expected/);
  });

  it("undici's DNS interceptor gets an instance with its port, each time the next one", async () => {
    const { registries } = startRegistries(1);
    const [a] = registries as [Registry];
    for (const port of [1, 2]) await a.register({ name: 'web', port });
    const find = (url: string): Promise<unknown> =>
      new Promise((resolve) => a.lookup(new URL(url), {}, (error, records) => resolve(error ?? records)));
    const found = [await find('http://web.service.hearsay/'), await find('http://web.service.hearsay/')];
    const host = a.instances('web')[0]?.host;
    const records = [1, 2].map((port) => ({ address: host, family: 4, port, ttl: 250 }));
    expect(found.map(([first]) => first)).toEqual(expect.arrayContaining(records));
    expect(await find('http://none.service.hearsay/')).toMatchObject({ code: 'ERR_SERVICE_UNAVAILABLE' });
    expect(await find('http://127.0.0.1/')).toMatchObject([{ address: '127.0.0.1' }]);
  });

  it('only a stall of 5 s makes an instance unusable, and a watcher sees no change then', async () => {
    const { sim, registries } = startRegistries(2);
    const [a, b] = registries;
    await a.register({ name: 'web', port: 1 });
    await b.ready('web');
    const changes: string[] = [];
    void (async () => {
      for await (const { all } of b.watch('web')) changes.push(all[0].status);
    })();
    const healthAfter = async (isStalled: boolean, ms: number) => {
      sim.act('n0', (engine, nowMs) => engine.setStalled(nowMs, isStalled));
      await sim.runAsync(ms);
      return b.upstream('web').pick().instance.health;
    };
    expect(await healthAfter(true, 4000)).toBe('passing');
    expect(await healthAfter(false, 500)).toBe('passing');
    expect(await healthAfter(true, 4000)).toBe('passing');
    expect(await healthAfter(true, 2000)).toBe('stalled');
    expect(await healthAfter(false, 500)).toBe('passing');
    expect(changes).toEqual(['passing', 'warning', 'passing', 'warning', 'passing']);
  });

  it('the types of a registry are those that the program declares', async () => {
    interface Ours {
      web: { build: string };
      db: { isPrimary?: boolean };
    }
    const sim = new Simulation({ seed: 1 });
    sim.addNodes(1);
    const registry = sim.cluster('n0').registry<Ours>();
    await registry.register({ name: 'web', port: 1, meta: { build: 'a1' } });
    await registry.register({ name: 'db', port: 2 });
    expectTypeOf(registry.instances).parameter(0).toEqualTypeOf<'web' | 'db'>();
    const build: string | undefined = registry.instances('web')[0]?.meta.build;
    expect(build).toBe('a1');
    expect(registry.upstream('db').pick().instance.meta.isPrimary).toBeUndefined();
  });

  it('an agent announces services of other programs, with an id, an address and names from Consul', async () => {
    const { sim, registries } = startRegistries(2);
    const [a, b] = registries as [Registry, Registry];
    const touched: string[] = [];
    b.follow((name) => touched.push(name));
    const one = await a.announce({ name: 'My_Web', id: 'web/1', port: 80, host: 'db.example.com' }, 'critical');
    await a.announce({ name: 'My_Web', id: 'web/2', port: 80, host: 'db.example.com' }, 'passing');
    await a.announce({ name: 'cron', id: 'cron' }, 'passing');
    await sim.untilAsync(() => b.all('My_Web').length === 2 && b.all('cron').length === 1, 1000);
    expect(ids(b, 'My_Web')).toEqual(['n0/My_Web:80/web/2']);
    expect(ids(b, 'cron')).toEqual(['n0/cron:0/cron']);
    const web = b.all('My_Web').find(({ id }) => id.endsWith('web/1'));
    expect(web).toMatchObject({ host: 'db.example.com', status: 'critical' });
    expect(new Set(touched)).toEqual(new Set(['My_Web', 'cron']));
    one.set('passing');
    one.replace({ name: 'My_Web', id: 'web/1', port: 80, tags: ['v2'] });
    expect(await b.ready('My_Web', { tag: 'v2' })).toMatchObject([{ host: a.all('cron')[0]?.host, status: 'passing' }]);
    await expect(a.announce({ name: 'a\nb', id: '' }, 'passing')).rejects.toThrow('name: expected');
    await expect(a.announce({ name: 'a', id: '', host: 'a b', port: -1 }, 'passing')).rejects.toThrow(/port.*host.*id/);
  });

  it('incorrect service records are ignored', async () => {
    const { sim, registries } = startRegistries(2);
    const [a, b] = registries as [Registry, Registry];
    await a.register({ name: 'web', port: 1 });
    const offers = sim.cluster('n0').offers();
    offers.set('web:2', 'no record');
    offers.set('web:99999', '{"b":1}');
    offers.set('web:3', '{"b":1,"s":9}');
    await sim.runAsync(1000);
    expect(ids(b)).toEqual(['n0/web:1']);
  });

  it('a member that lists more services than it may have does not fill the registry', LONG, async () => {
    const sim = joined(3, { seed: 1, profile: 'fast' });
    sim.cluster('n0').map('hearsay.services', { limits: { ownRecords: 1_000_000 } });
    const heard = sim.cluster('n1').registry();
    const offers = sim.cluster('n0').offers();
    const recordsMax = 4 * (INSTANCES_MAX + WORKERS_MAX);
    for (let port = 1; port <= recordsMax + 2000; port++) offers.set(`web:${port}`, '{"b":1}');
    await sim.runAsync(3000);
    await sim.cluster('n2').registry().register({ name: 'db', port: 1 });
    await sim.untilAsync(() => ids(heard, 'db').length === 1, 2000);
    expect(heard.instances('web').length).toBe(INSTANCES_MAX);
    expect(sim.cluster('n1').map('hearsay.services').stats.records).toBeLessThan(recordsMax + 100);
  });

  it('register() names every wrong field, and refuses a record that is too long for the others', async () => {
    const { registries } = startRegistries(1);
    const [a] = registries as [Registry];
    const refusal = async (service: object): Promise<string> =>
      a.register(service as never).then(
        () => 'taken',
        (error: Error) => error.message,
      );
    expect(await refusal({ name: 'Web', port: 1 })).toContain('name: expected 1 to 63 lower-case letters');
    const wrong = await refusal({ name: 'web', port: 0, tags: 2, weight: 0, meta: 1, prot: 1 });
    for (const field of ['port', 'tags', 'weight', 'meta', 'prot']) expect(wrong).toContain(`${field}: `);
    expect(await refusal({ name: 'web', port: 1, meta: { text: 'x'.repeat(1024) } })).toContain('at most 1024 bytes');
    expect(await refusal({ name: 'web', port: 1, check: { http: 1 } })).toContain('check: expected a function, { run');
    expect(await refusal({ name: 'web', port: 1 })).toBe('taken');
    expect(await refusal({ name: 'web', port: 1 })).toContain('runs web:1 already');
  });
});

describe('a node that loses most members at once', () => {
  /** Twelve nodes. The first `webs` run `web`, the others run `db`. Node 11 is the caller. */
  async function startServices(webs = 7): Promise<{ sim: Simulation; caller: Registry; registries: Registry[] }> {
    const { sim, registries } = startRegistries(12);
    for (const [i, registry] of registries.entries())
      await registry.register({ name: i < webs ? 'web' : 'db', port: 1 });
    const caller = registries[11] as Registry;
    await caller.ready('web', { atLeast: webs });
    await caller.ready('db', { atLeast: 12 - webs });
    return { sim, registries, caller };
  }

  // Guarantee registry-5
  it.each([7, 11])(
    'a node that is cut off keeps all of %d instances for a minute, then forgets them',
    LONG,
    async (webs) => {
      const { sim, caller } = await startServices(webs);
      const heal = sim.partition(['n11']);
      const counts = new Set<number>();
      caller.follow(() => queueMicrotask(() => counts.add(ids(caller).length)));
      await sim.runAsync(59_000);
      expect([...counts]).toEqual([webs]);
      expect(caller.instances('web').filter(({ isStale, status }) => isStale && status === 'warning')).not.toEqual([]);
      await sim.untilAsync(() => ids(caller).length === 0, 120_000);
      heal();
      await sim.untilAsync(() => ids(caller).length === webs && ids(caller, 'db').length === 12 - webs, 60_000);
      expect(caller.instances('web').some(({ isStale }) => isStale)).toBe(false);
    },
  );

  // Guarantee registry-5
  it('a node in a small minority keeps the instances of the majority', async () => {
    const { sim, caller } = await startServices(6);
    const counts = new Set<number>();
    caller.follow(() => queueMicrotask(() => counts.add(ids(caller).length + ids(caller, 'db').length)));
    sim.partition(['n5', 'n11']);
    await sim.runAsync(59_000);
    expect([...counts]).toEqual([12]);
  });

  it('a node that was cut off for a moment drops a crashed instance at once afterwards', LONG, async () => {
    const { sim, caller } = await startServices();
    const heal = sim.partition(['n11']);
    await sim.runAsync(3000);
    heal();
    await sim.untilAsync(() => sim.isConverged(), 60_000);
    await sim.runAsync(1000);
    sim.crash('n0');
    await sim.untilAsync(() => ids(caller).length === 6, 1500);
  });

  // Guarantee registry-1
  it.each([true, false])(
    'a sharp scale-down leaves only running instances (crashes: %s)',
    LONG,
    async (closeSockets) => {
      const { sim, registries } = startRegistries(17);
      const names = ['cart', 'user', 'shop'];
      for (let i = 2; i < 17; i++) await registries[i].register({ name: names[i % 3], port: 1 });
      const [caller] = registries;
      for (const name of names) await caller.ready(name, { atLeast: 5 });
      await sim.runAsync(4000);
      for (let i = 5; i < 17; i++) {
        sim.crash(`n${i}`, { closeSockets });
        await sim.runAsync(700);
      }
      await sim.runAsync(2000);
      expect(names.flatMap((name) => caller.instances(name).map(({ member }) => member))).toEqual(['n3', 'n4', 'n2']);
    },
  );

  it('a stale instance gets no call while another one is live', LONG, async () => {
    const { sim, caller } = await startServices(6);
    sim.partition(['n5', 'n11']);
    await sim.runAsync(30_000);
    expect(ids(caller).length).toBe(6);
    const web = caller.upstream('web');
    expect(new Set(Array.from({ length: 12 }, () => web.pick().instance.member))).toEqual(new Set(['n5']));
  });

  it('a single crash is believed within a second by all', LONG, async () => {
    const { sim, registries } = await startServices();
    sim.crash('n0');
    await sim.untilAsync(() => registries.slice(1).every((registry) => ids(registry).length === 6), 1000);
  });

  it('a crash of one service is believed at once, also when that service is most of the cluster', LONG, async () => {
    const { sim, caller } = await startServices();
    for (let i = 0; i < 7; i++) sim.crash(`n${i}`);
    await sim.untilAsync(() => ids(caller).length === 0, 10_000);
    expect(ids(caller, 'db').length).toBe(5);
  });
});
