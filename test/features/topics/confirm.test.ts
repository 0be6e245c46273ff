import { expect, it } from 'vitest';
import { CONFIRMATION_MS, CONFIRMATIONS_MAX, Confirmations } from '../../../src/features/topics/confirmations.ts';
import { LONG } from '../../helpers/long.ts';
import { dropTcp, listen, range, scene, stamped } from './scene.ts';

const CONFIRM = { confirm: true };
const outcome = (sent) => sent.then(() => 'confirmed').catch(({ code, members }) => `${code} ${members}`);

/** n0 has links to n1 and n2, which subscribe to `t`, and to n3, which subscribes to `other`. */
async function linked() {
  const { sim, clusters } = await scene(4);
  const heard = clusters.slice(1).map((cluster, i) => listen(sim, cluster, i < 2 ? 't' : 'other'));
  await clusters[0].publish('t', stamped(sim, 0), CONFIRM);
  await sim.runAsync(100);
  return { sim, clusters, heard, publisher: clusters[0] };
}

// Guarantee topic-9
it.each([20, 200_000])('a confirmed message of %i bytes survives the crash of its publisher', async (bytes) => {
  const { sim, publisher, heard } = await linked();
  sim.block('n3', 60_000);
  void publisher.publish('other', stamped(sim, 9));
  const { nowMs } = sim;
  await publisher.publish('t', stamped(sim, 1, bytes), CONFIRM);
  sim.crash('n0');
  await sim.runAsync(10);
  expect([heard.map(({ ids }) => ids), sim.nowMs - nowMs < 100]).toEqual([[[0, 1], [0, 1], []], true]);
});

// Guarantee topic-9
it.each([
  ['crashes', (sim) => sim.crash('n1', { closeSockets: true })],
  ['stays silent', (sim) => sim.crash('n1')],
  ['has no TCP', (sim) => dropTcp(sim, 'n1')],
])('each message has its own outcome when a subscriber %s', async (_, fault) => {
  const { sim, publisher } = await linked();
  fault(sim);
  const [lost, confirmed] = [[], []];
  for (const i of range(3)) {
    lost.push(outcome(publisher.publish('t', stamped(sim, i), CONFIRM)));
    confirmed.push(outcome(publisher.publish('other', stamped(sim, i), CONFIRM)));
    void publisher.flush().catch(() => undefined);
    await sim.runAsync(0.5);
  }
  expect(await Promise.all(confirmed)).toEqual(Array(3).fill('confirmed'));
  expect(await Promise.all(lost)).toEqual(Array(3).fill('ERR_MESSAGES_LOST n1'));
});

it.each([0, 2000])(
  'a member that is killed after %i ms of silence is not named or awaited for another topic',
  async (ms) => {
    const { sim, publisher } = await linked();
    sim.pause('n1', 60_000);
    await sim.runAsync(ms);
    sim.crash('n1', { closeSockets: true });
    const all = [];
    for (const i of range(200)) {
      const { nowMs } = sim;
      all.push(
        outcome(publisher.publish('other', stamped(sim, i), CONFIRM)).then(
          (text) => `${text} ${sim.nowMs - nowMs < 1000}`,
        ),
      );
      await sim.runAsync(0.25 + i / 20);
    }
    expect(new Set(await Promise.all(all))).toEqual(new Set(['confirmed true']));
  },
);

it('a signal ends the wait for a paused subscriber, which still gets the message', async () => {
  const { sim, publisher, heard } = await linked();
  sim.pause('n1', 2000);
  const controller = new AbortController();
  const options = { confirm: true, signal: controller.signal };
  const waiting = outcome(publisher.publish('t', stamped(sim, 1), options));
  const { nowMs } = sim;
  await publisher.publish('other', stamped(sim, 2), options);
  expect(sim.nowMs - nowMs).toBeLessThan(100);
  await sim.runAsync(100);
  controller.abort();
  expect([await waiting, sim.nowMs - nowMs < 300]).toEqual(['ERR_ABORTED n1', true]);
  await sim.runAsync(5000);
  expect(heard.map(({ ids }) => ids)).toEqual([[0, 1], [0, 1], [2]]);
});

it('the loss of a message whose wait was aborted is reported only by flush()', async () => {
  const { sim, publisher } = await linked();
  sim.crash('n1');
  const sent = publisher.publish('t', stamped(sim, 1), { confirm: true, signal: AbortSignal.abort() });
  await expect(sent).rejects.toMatchObject({ code: 'ERR_ABORTED' });
  expect(await outcome(publisher.flush())).toBe('ERR_MESSAGES_LOST n1');
});

it('a confirmation neither reports an earlier loss nor hides it from flush()', async () => {
  const { sim, publisher } = await linked();
  sim.crash('n1', { closeSockets: true });
  await publisher.publish('t', stamped(sim, 1));
  await sim.runAsync(3000);
  await publisher.publish('t', stamped(sim, 2), CONFIRM);
  await expect(publisher.flush()).rejects.toMatchObject({ members: ['n1'] });
});

it('waits through a short pause, and needs no subscriber', async () => {
  const { sim, publisher, heard } = await linked();
  sim.block('n1', 3000);
  const { nowMs } = sim;
  await publisher.publish('t', stamped(sim, 1), CONFIRM);
  expect(sim.nowMs - nowMs).toBeGreaterThanOrEqual(3000);
  await publisher.publish('nobody', 'x', CONFIRM);
  const own = listen(sim, publisher, 'own');
  await publisher.publish('own', stamped(sim, 7), CONFIRM);
  await sim.runAsync(10);
  expect([heard[0].ids, own.ids]).toEqual([[0, 1], [7]]);
});

it('leave() confirms what waits, and stop() names who was waited for', async () => {
  const { sim, clusters, publisher } = await linked();
  const first = outcome(publisher.publish('t', stamped(sim, 1), CONFIRM));
  await publisher.leave();
  await clusters[3].publish('t', stamped(sim, 2), CONFIRM);
  sim.block('n2', 60_000);
  const second = outcome(clusters[3].publish('t', stamped(sim, 3), CONFIRM));
  await sim.runAsync(100);
  await clusters[3].stop();
  expect([await first, await second]).toEqual(['confirmed', 'ERR_MESSAGES_LOST n2']);
  await expect(clusters[1].publish('t', 'x', { confirm: 5 })).rejects.toMatchObject({ code: 'ERR_ARGUMENT_INVALID' });
});

it('the messages that wait are bounded in number and in time', LONG, async () => {
  const { sim, publisher } = await linked();
  sim.block('n1', 600_000);
  const { nowMs } = sim;
  const all = range(CONFIRMATIONS_MAX).map((i) => outcome(publisher.publish('t', stamped(sim, i), CONFIRM)));
  await expect(publisher.publish('t', 'x', CONFIRM)).rejects.toMatchObject({ code: 'ERR_TOPIC_LIMIT' });
  expect(new Set(await Promise.all(all))).toEqual(new Set(['ERR_MESSAGES_LOST n1']));
  expect(sim.nowMs - nowMs).toBeLessThanOrEqual(CONFIRMATION_MS + 1);
  await publisher.publish('other', stamped(sim, 0), CONFIRM);
});

it('gives up on a member that stays alive and takes nothing', async () => {
  const timers = [];
  const confirmations = new Confirmations({ after: (ms, run) => timers.push([ms, run]) && (() => {}) });
  const [slow, fast] = ['slow', 'fast'].map((member) => ({ member, firstUnconfirmed: 1 }));
  const lost = confirmations.wait(new Set([slow, fast]), 't', 1);
  confirmations.distributed = 1;
  fast.firstUnconfirmed = Number.POSITIVE_INFINITY;
  for (const receiver of [slow, fast]) confirmations.onProgress(receiver);
  for (const [, run] of timers) run();
  expect([await lost, timers.reduce((sum, [ms]) => sum + ms, 0)]).toEqual([['slow'], CONFIRMATION_MS]);
});
