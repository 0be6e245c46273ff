// The order of a member's messages and its 'leave' or 'dead' at a busy program.
import { describe, expect, it } from 'vitest';
import { range, scene } from './scene.ts';

const SENDS = {
  packet: (cluster) => cluster.send('n0', 'x'),
  link: (cluster) => cluster.send('n0', 'x', { reliable: true }),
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
