// @module-tag long
// What the adapter sends while nothing happens, and whom it still counts, in virtual time.
import { AsyncLocalStorage } from 'node:async_hooks';
import { Simulation } from 'hearsay/sim';
import { createAdapter } from 'hearsay/socket.io';
import { MessageType } from 'socket.io-adapter';
import { expect, onTestFinished, test, vi } from 'vitest';
import { parseBatch } from '../../../src/extensions/socket-io/batch.ts';

const ALL = { rooms: new Set(), except: new Set() };

/** Test files share their process, so what earlier ones left running keeps the real timers, and is not counted. */
function fakeOwnTimers() {
  const real = { setTimeout, setInterval };
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance', 'Date'] });
  const fake = { setTimeout, setInterval };
  const timers = new AsyncLocalStorage();
  timers.enterWith(fake);
  onTestFinished(() => timers.disable());
  for (const name of Object.keys(real))
    globalThis[name] = Object.assign((...args) => (timers.getStore() ?? real)[name](...args), fake[name]);
  return (ms) => timers.run(fake, () => vi.advanceTimersByTime(ms));
}

/** n0 and n1 have a server with these namespaces. `sent` lists the namespaces of the messages of n0. */
async function start(names: string[]) {
  const sim = new Simulation({ seed: 1, profile: 'lan', tick: fakeOwnTimers(), tickMs: 50 });
  sim.addNodes(3);
  sim.joinAll();
  await sim.runAsync(2000);
  const [atA, atB] = ['n0', 'n1'].map((member) => {
    const [adapterOf, server] = [createAdapter(sim.cluster(member), { logger: { warn() {} } }), { opts: {} }];
    return (name: string) => adapterOf({ name, server, sockets: new Map() });
  });
  const [a, b] = [names.map(atA), names.map(atB)];
  const sent: string[] = [];
  sim.cluster('n2').subscribe('socket.io', ({ from, data }) => {
    if (from === 'n0') sent.push(...parseBatch(data).messages.map(({ nsp }) => nsp));
  });
  await sim.runAsync(17_000);
  sent.length = 0;
  return { sim, a, b, atA, sent };
}

test('idle namespaces have no timers and send nothing', async () => {
  const { sim, sent } = await start(['/', ...Array.from({ length: 200 }, (_, i) => `/${i}`)]);
  await sim.runAsync(20_000);
  expect([sent, vi.getTimerCount()]).toEqual([Array(4).fill('/'), 2]);
  await Promise.all(['n0', 'n1'].map((name) => sim.cluster(name).leave()));
  await sim.runAsync(16_000);
  expect(vi.getTimerCount()).toBe(0);
});

test('a server whose cluster has left stops waiting for the others', async () => {
  const { sim, a } = await start(['/']);
  expect(await a[0].serverCount()).toBe(2);
  await sim.cluster('n0').leave();
  await sim.runAsync(13_000);
  expect(await a[0].serverCount()).toBe(1);
});

test('a server counts in an idle namespace until it has been silent for 10 s, and again when it is back', async () => {
  const { sim, a, b } = await start(['/', '/idle']);
  expect(await b[1].serverCount()).toBe(2);
  const muted = vi.spyOn(sim.cluster('n0'), 'broadcast').mockResolvedValue(undefined);
  vi.spyOn(sim.cluster('n0'), 'send').mockResolvedValue(undefined);
  const { nowMs } = sim;
  const fetched = b[1].fetchSockets({ ...ALL, flags: { timeout: 60_000 } }).then(() => sim.nowMs - nowMs);
  await sim.runAsync(12_000);
  expect([(await fetched) < 11_500, await b[1].serverCount()]).toEqual([true, 1]);
  muted.mockRestore();
  await sim.runAsync(7000);
  expect([await a[1].serverCount(), await b[1].serverCount()]).toEqual([2, 2]);
});

test('a new server starts while the close() of the old one waits for a request', async () => {
  const { sim, a, b } = await start(['/', '/other']);
  const fetched = Promise.allSettled([a[0].fetchSockets(ALL)]);
  const closed = a.map((one) => one.close());
  const next = createAdapter(sim.cluster('n0'))({ name: '/', server: { opts: {} }, sockets: new Map() });
  await sim.runAsync(6000);
  await Promise.all([fetched, ...closed]);
  expect([await next.serverCount(), await b[0].serverCount()]).toEqual([2, 2]);
});

test('a close() that waits for a request does not close the namespace that was created again', async () => {
  const { sim, a, atA } = await start(['/', '/child']);
  const types: MessageType[] = [];
  sim.cluster('n2').subscribe('socket.io', ({ from, data }) => {
    if (from === 'n0') for (const { nsp, type } of parseBatch(data).messages) if (nsp === '/child') types.push(type);
  });
  const ended = Promise.allSettled([a[1].fetchSockets(ALL), a[1].close()]);
  atA('/child');
  await sim.runAsync(6000);
  await ended;
  await sim.runAsync(1000);
  const { ADAPTER_CLOSE, INITIAL_HEARTBEAT } = MessageType;
  expect(types.filter((type) => type === ADAPTER_CLOSE || type === INITIAL_HEARTBEAT)).toEqual([
    ADAPTER_CLOSE,
    INITIAL_HEARTBEAT,
  ]);
});

test('a server that closes a namespace in each of its batches still counts in the idle ones', async () => {
  const { sim, b, atA } = await start(['/', '/idle']);
  let count = 0;
  setInterval(() => atA(`/short-${count++}`).close(), 50);
  await sim.runAsync(25_000);
  expect(await b[1].serverCount()).toBe(2);
});

test('a long request times out when the response of a live server is lost', async () => {
  const { sim, b } = await start(['/', '/idle']);
  vi.spyOn(sim.cluster('n0'), 'send').mockResolvedValue(undefined);
  const fetched = b[1].fetchSockets({ ...ALL, flags: { timeout: 30_000 } }).catch(String);
  await sim.runAsync(31_000);
  expect(await fetched).toContain('timeout reached');
});
