import { expect, test } from 'vitest';
import { resolveOptions } from '../../../../src/cluster/input/resolve-options.ts';
import { coordinates } from '../../../../src/lab/sim/index.ts';
import { LONG } from '../../../helpers/long.ts';
import { zonedCluster } from '../../../helpers/zones.ts';

test('a program learns which zones there are, which ones are lost, and who is the oldest', LONG, async () => {
  const { sim, lines } = zonedCluster({ sizes: [5, 4, 3], lineMs: 25 });
  await sim.runAsync(5000);
  const cluster = sim.cluster('paris-4');
  const relay = sim.cluster('paris-0');
  const events: string[] = [];
  cluster.on('zoneUnreachable', (zone) => events.push(`lost ${zone}`));
  cluster.on('zoneReachable', (zone) => events.push(`back ${zone}`));

  const traffic = expect.objectContaining({ sent: expect.any(Number) });
  expect(await relay.zones()).toEqual([
    { name: 'oslo', members: 3, isOwn: false, isReachable: true, roundTripMs: 50, lagMs: 0, traffic },
    { name: 'paris', members: 5, isOwn: true, isReachable: true },
    { name: 'rome', members: 4, isOwn: false, isReachable: true, roundTripMs: 50, lagMs: 0, traffic },
  ]);
  expect(cluster.oldest()?.name).toBe('oslo-0');
  expect(cluster.oldest({ zone: 'rome' })?.name).toBe('rome-0');
  expect(cluster.oldest({ tag: { role: 'none' } })).toBeUndefined();
  sim.crash('rome-0');
  lines.cut.add('oslo');
  await sim.untilAsync(() => events.length > 0, 20_000);
  expect(cluster.oldest({ zone: 'rome' })?.name).toBe('rome-1');
  expect((await cluster.zones()).map(({ isReachable }) => isReachable)).toEqual([false, true, true]);
  lines.cut.clear();
  await sim.untilAsync(() => events.length > 1, 20_000);
  expect(events).toEqual(['lost oslo', 'back oslo']);
});

test(
  'each member sees what its zone sends over a line, and for how long the other side has known other members',
  LONG,
  async () => {
    const { sim, lines } = zonedCluster({ sizes: [9, 5], lineMs: 25 });
    await sim.runAsync(20_000);
    const before = lines.bytes;
    const lineOf = async (name: string) => (await sim.cluster(name).zones()).find(({ isOwn }) => !isOwn);
    const first = await lineOf('paris-8');
    await sim.runAsync(30_000);
    const last = await lineOf('paris-8');
    const { sent = 0, received = 0, sentPerSecond = 0, receivedPerSecond = 0 } = last?.traffic ?? {};
    // The network counts 28 bytes of headers for each packet.
    const packets = 30 * 2 * 3 * 2;
    const crossed = sent + received - (first?.traffic?.sent ?? 0) - (first?.traffic?.received ?? 0);
    expect(crossed / (lines.bytes - before - 28 * packets)).toBeCloseTo(1, 1);
    expect((30 * (sentPerSecond + receivedPerSecond)) / crossed).toBeCloseTo(1, 1);
    expect(last?.lagMs).toBe(0);
    const { zoneBytes } = (await sim.cluster('paris-0').stats()).engine;
    expect(zoneBytes['rome']?.sent).toBeGreaterThan(sent / 4);

    lines.cut.add('rome');
    await sim.runAsync(20_000);
    expect((await lineOf('paris-8'))?.lagMs).toBeGreaterThan(18_000);
    lines.cut.clear();
    await sim.runAsync(5000);
    expect((await lineOf('paris-8'))?.lagMs).toBe(0);
  },
);

test('members of another zone are as far as the line to it, also for members that are no relays', LONG, async () => {
  const { sim, lines } = zonedCluster({ sizes: [9, 4, 3], lineMs: 25, layers: [{ kind: coordinates }] });
  await sim.runAsync(20_000);
  const cluster = sim.cluster('paris-8');
  expect(await cluster.rtt('rome-3')).toBe(50);
  expect(await cluster.rtt('oslo-1', 'paris-3')).toBe(50);
  expect(await cluster.rtt('oslo-1', 'rome-3')).toBeUndefined();
  const near = await cluster.nearest(15);
  expect(near.slice(0, 8).every(({ name }) => name.startsWith('paris'))).toBe(true);
  expect((await cluster.zones()).map(({ roundTripMs }) => roundTripMs)).toEqual([50, undefined, 50]);
  // The relay that it asks is gone, and does not answer any more.
  lines.delayMs = 100;
  await sim.runAsync(2000);
  for (const i of [0, 1, 2]) sim.crash(`paris-${i}`);
  expect((await cluster.zones())[0]?.roundTripMs).toBe(50);
  expect((await cluster.zones())[0]?.roundTripMs).toBe(200);
});

test('new tags keep the zone of a member, and can name another one', async () => {
  const { sim } = zonedCluster({ sizes: [4, 4] });
  const cluster = sim.cluster('paris-3');
  const { started } = cluster.self.tags;
  await cluster.setTags({ role: 'web' });
  expect(cluster.self.tags).toEqual({ role: 'web', zone: 'paris', started });
  await expect(cluster.setTags({ zone: 'two words' })).rejects.toThrow(
    'tags.zone: expected one word of at most 64 letters, digits, dots, dashes and underscores, got "two words"',
  );
  await expect(cluster.setMeta('text')).rejects.toThrow('meta: this node has a zone, which is a tag; use setTags()');
  await cluster.setTags({ zone: 'rome' });
  await sim.untilAsync(
    () => sim.up.every(({ name }) => sim.cluster(name).member('paris-3')?.tags['zone'] === 'rome'),
    15_000,
  );
  sim.crash('paris-3');
  await sim.untilAsync(() => sim.isConverged(), 5000);
});

test('an invalid zone is refused with advice', () => {
  expect(() => resolveOptions({ zone: 'two words' })).toThrow(
    'zone: expected one word of at most 64 letters, digits, dots, dashes and underscores, got "two words"',
  );
  expect(() => resolveOptions({ zone: 'paris', meta: 'x' })).toThrow(
    'zone: expected tags instead of meta, because the zone is a tag',
  );
  expect(() => resolveOptions({ zone: 'paris', tuning: { deltaSync: false } })).toThrow(
    'tuning.deltaSync: a zone needs it',
  );
  expect(resolveOptions({ zone: 'paris' }).settings.zone).toBe('paris');
});

test('calls avoid the instances of a lost zone, also in a registry that is opened after the loss', LONG, async () => {
  const { sim, lines } = zonedCluster({ sizes: [5, 3, 3] });
  const offer = (name: string) => sim.cluster(name).registry().register({ name: 'web', port: 80 });
  const [inOslo] = await Promise.all(['oslo-1', 'rome-1', 'rome-2'].map(offer));
  const called = (name: string): string[] => {
    const web = sim.cluster(name).registry().upstream('web');
    return [...new Set(Array.from({ length: 12 }, () => web.pick().instance.member))].sort();
  };
  const registry = sim.cluster('paris-3').registry();
  await sim.runAsync(30_000);
  lines.cut.add('rome');
  await sim.runAsync(10_000);
  sim.cluster('paris-4').registry();
  await sim.runAsync(2000);
  expect(registry.instances('web').map(({ isStale }) => isStale)).toEqual([false, true, true]);
  for (const name of ['paris-3', 'paris-4']) expect(called(name)).toEqual(['oslo-1']);
  inOslo?.set('critical');
  await sim.runAsync(10_000);
  expect(called('paris-3')).toEqual(['rome-1', 'rome-2']);
  inOslo?.set('passing');
  lines.cut.clear();
  await sim.runAsync(10_000);
  expect(called('paris-3')).toEqual(['oslo-1', 'rome-1', 'rome-2']);
});
