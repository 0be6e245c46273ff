// The order of a member's messages and its 'leave' or 'dead' at a busy program.
import { describe, expect, it } from 'vitest';
import { LONG } from '../../helpers/long.ts';
import { listen, range, scene, stamped } from './scene.ts';

const SENDS = {
  packet: (cluster) => cluster.send('n0', 'x', { reliable: false }),
  link: (cluster) => cluster.send('n0', 'x'),
  broadcast: (cluster) => cluster.broadcast('x', { ack: false }),
  topic: (cluster) => cluster.broadcast('x', { topic: 't', ack: false }),
};

/** Records the kinds of events about each member, without repetitions. */
function record(cluster) {
  const seen = {};
  const note = (name, kind) => {
    seen[name] ??= [];
    if (seen[name].at(-1) !== kind) seen[name].push(kind);
  };
  cluster.on('message', ({ from }) => note(from, 'message')).subscribe('t', ({ from }) => note(from, 'message'));
  for (const type of ['join', 'leave', 'dead']) cluster.on(type, ({ name }) => note(name, type));
  return seen;
}

async function chatter(sim, senders, send) {
  for (const _ of range(10)) {
    for (const sender of senders) void send(sender);
    await sim.runAsync(20);
  }
}

describe.each(Object.entries(SENDS))('messages by %s', (_, send) => {
  // Guarantee topic-5
  it('reach a busy program before the end of their sender, and after its return', async () => {
    const { sim, clusters } = await scene(5);
    const [busy, ...senders] = clusters;
    const seen = record(busy);
    sim.block('n0', 3000);
    await chatter(sim, senders, send);
    await Promise.all(senders.slice(0, 3).map((sender) => sender.leave()));
    sim.crash('n4', { closeSockets: true });
    sim.restart('n1');
    await sim.cluster('n1').join(['n0']);
    await chatter(sim, [sim.cluster('n1')], SENDS.packet);
    await sim.runAsync(3000);
    const left = ['message', 'leave'];
    expect(seen).toMatchObject({ n2: left, n3: left, n4: ['message', 'dead'] });
    expect(seen.n1.slice(-3)).toEqual(['leave', 'join', 'message']);
  });
});

it('a blocked program gets each send() of a member that restarts meanwhile', async () => {
  const { sim, clusters } = await scene(3);
  let count = 0;
  clusters[0].on('message', () => count++);
  sim.block('n0', 3000);
  await chatter(sim, [clusters[1]], SENDS.link);
  sim.crash('n1', { closeSockets: true });
  sim.restart('n1');
  await sim.cluster('n1').join(['n0']);
  await chatter(sim, [sim.cluster('n1')], SENDS.link);
  await sim.runAsync(4000);
  expect(count).toBe(20);
});

// Guarantee call-2
it('under packet loss, each send() arrives once', async () => {
  const { sim, clusters } = await scene(2);
  const got = [];
  clusters[0].on('message', ({ data }) => got.push(data[0]));
  sim.network.options.loss = 0.05;
  for (const i of range(200)) await clusters[1].send('n0', Uint8Array.of(i));
  await sim.runAsync(1000);
  expect(got).toEqual(range(200));
});

// Guarantee topic-3
it.each([
  ['broadcast', SENDS.topic],
  ['publish', (cluster) => cluster.publish('t', 'x')],
])("a backlog by %s delays only its sender's event, and not the registry", async (_, send) => {
  const { sim, clusters } = await scene(3);
  const [slow, sender] = clusters;
  const seen = record(slow);
  await sender.registry().register({ name: 'web', port: 80 });
  await sim.untilAsync(() => slow.registry().instances('web').length === 1, 5000);
  let count = 0;
  const work = () => ++count % 100 === 0 && sim.block('n0', 400);
  slow.on('message', work).subscribe('t', work);
  await slow.subscribed();
  for (const _ of range(3000)) void send(sender);
  await sim.runAsync(500);
  for (const name of ['n1', 'n2']) sim.crash(name, { closeSockets: true });
  await sim.untilAsync(() => seen.n2 !== undefined && slow.registry().instances('web').length === 0, 3000);
  expect([seen, slow.members().length]).toEqual([{ n1: ['message'], n2: ['dead'] }, 1]);
  await slow.stop();
  expect(seen.n1).toEqual(['message', 'dead']);
});

/** n1 publishes every 100 ms during a cut, and calls `end` half a second before it heals. */
async function endInCut(seed, cutMs, end) {
  const { sim, clusters } = await scene(3, { seed });
  const [subscriber, publisher] = clusters;
  const seen = record(subscriber);
  const heard = listen(sim, subscriber, 't');
  await subscriber.subscribed();
  const count = 10 + (cutMs - 500) / 100;
  let heal = null;
  for (const i of range(count)) {
    if (i === 10) heal = sim.partition(['n1']);
    await publisher.publish('t', stamped(sim, i));
    await sim.runAsync(100);
  }
  void end(publisher);
  await sim.runAsync(500);
  heal();
  await sim.runAsync(15_000);
  return { events: seen.n1.join(), heard, all: range(count) };
}

const CUTS = range(36).map((i) => [i + 1, 2000 + 100 * i]);

// Guarantee topic-6. In these cuts, TCP retransmits before the publisher's process has ended.
it.each([CUTS[8], CUTS[17], CUTS[21]])(
  'a member that leaves in a cut loses no message (seed %i, %i ms)',
  async (...cut) => {
    const { heard, all } = await endInCut(...cut, (publisher) => publisher.leave());
    expect(heard.ids).toEqual(all);
  },
);

// Guarantee topic-5
it.each(CUTS)('no message follows the end of a member that leaves in a cut (seed %i, %i ms)', LONG, async (...cut) => {
  const { events, heard, all } = await endInCut(...cut, (publisher) => publisher.leave());
  expect(events).not.toMatch(/(leave|dead),message/);
  if (heard.gaps.length === 0) expect(heard.ids).toEqual(all);
});

// Guarantee topic-8
it.each(CUTS.slice(0, 30))(
  'what flush() confirms after a cut reaches the listener (seed %i, %i ms)',
  LONG,
  async (...cut) => {
    const { heard, all } = await endInCut(...cut, (publisher) => publisher.flush().then(() => publisher.stop()));
    expect(heard.ids).toEqual(all);
  },
);

/** n1 has published 0, and n0 has got it. */
async function linked() {
  const { sim, clusters } = await scene(3);
  const [subscriber, publisher] = clusters;
  const seen = record(subscriber);
  const heard = listen(sim, subscriber, 't');
  await subscriber.subscribed();
  await publisher.publish('t', stamped(sim, 0));
  await publisher.flush();
  return { sim, publisher, seen, heard };
}

// Guarantee topic-5
it.each([
  ['runs', 0],
  ['is blocked', 5000],
])("messages that a member's leave overtakes come first, at a program that %s", async (_, blockMs) => {
  const { sim, publisher, seen, heard } = await linked();
  let delayMs = 1000;
  sim.rule(({ from, kind }) => (from === 'n1' && kind === 'stream' ? { delayMs } : undefined));
  for (const id of [1, 2]) {
    await publisher.publish('t', stamped(sim, id));
    await sim.runAsync(20);
  }
  if (blockMs > 0) sim.block('n0', blockMs);
  // Its leave is then announced just before the messages arrive.
  await sim.runAsync(800);
  delayMs = 0;
  await publisher.leave({ timeoutMs: 100 });
  await sim.runAsync(6000);
  expect(heard.ids).toEqual([0, 1, 2]);
  expect(seen.n1).toEqual(['message', 'leave']);
});

it("a link that stays silent delays its member's leave by a second, and a gap covers what it holds", async () => {
  const { sim, publisher, seen, heard } = await linked();
  sim.rule(({ from, kind }) => (from === 'n1' && kind === 'stream' ? { delayMs: 3000 } : undefined));
  await publisher.publish('t', stamped(sim, 1));
  void publisher.leave({ timeoutMs: 100 });
  await sim.untilAsync(() => seen.n1.includes('leave'), 1200);
  await sim.runAsync(6000);
  expect([seen.n1, heard.ids]).toEqual([['message', 'leave'], [0]]);
  expect(heard.gaps).toContain('loss');
});

// Guarantees topic-5 and topic-8
it('messages of a member that stays dead are neither delivered nor confirmed', async () => {
  const { sim, publisher, seen, heard } = await linked();
  // Only the open link still carries data, and its reply takes too long for a probe over TCP.
  const isOwn = ({ from, to }) => from === 'n1' || to === 'n1';
  sim.rule((hop) => (isOwn(hop) ? (hop.kind === 'packet' ? 'drop' : { delayMs: 2000 }) : undefined));
  await publisher.publish('t', stamped(sim, 1));
  const flushed = publisher.flush().then(() => 'confirmed');
  flushed.catch(() => {});
  await sim.runAsync(4500);
  sim.crash('n1');
  await sim.runAsync(10_000);
  expect(seen.n1).toEqual(['message', 'dead']);
  expect([heard.ids, heard.gaps.length > 0]).toEqual([[0], true]);
  expect(await Promise.race([flushed.catch(() => 'rejected'), sim.runAsync(1)])).not.toBe('confirmed');
});

// Guarantee topic-5
it("a message that a busy program reads in the same turn as its member's death comes first", async () => {
  const { sim, publisher, seen, heard } = await linked();
  const other = sim.cluster('n2');
  await other.publish('t', stamped(sim, 1));
  await other.flush();
  sim.block('n0', 3000);
  await other.publish('t', stamped(sim, 2));
  sim.rule(({ from, kind }) => (from === 'n1' && kind === 'stream' ? { delayMs: 2000 } : undefined));
  await publisher.publish('t', stamped(sim, 3));
  await sim.runAsync(10);
  sim.crash('n1');
  await sim.runAsync(15_000);
  expect(heard.ids).toEqual([0, 1, 2, 3]);
  expect(seen.n1).toEqual(['message', 'dead']);
});
