// Processes that come and go, and clusters that have to find each other again.
import assert from 'node:assert/strict';
import { SERVICE } from '../../../src/lab/sim/chaos/program.ts';
import { KEYS } from '../../../src/lab/sim/chaos/schedule.ts';
import { splitOff } from '../../../src/lab/sim/chaos/testbed.ts';
import { PORT } from '../lan.ts';
import { eventsOf, form, type Scenario, within } from '../scenario.ts';

export const CHURN: readonly Scenario[] = [
  {
    name: 'long-partition',
    claim: 'two halves that were apart for longer than every default timeout become one, with all their writes',
    async play(run, testbed) {
      await form(run, 'seed', 'a', 'b', 'c', 'd', 'e');
      await run.testbed.setNetwork({ isCut: splitOff('c', 'd', 'e') });
      await run.work(130_000);
      await run.settle();
      // The notices are held for a second, which may be longer than the merge takes.
      await within(testbed, 5000, "all six get 'rejoined'", () => new Set(eventsOf(run, 'rejoined')).size === 6);
    },
  },
  {
    name: 'key-rotation',
    claim: 'a key rotation is not complete while a member is cut off, and completes after healing',
    async play(run) {
      for (const name of ['seed', 'a', 'b']) await run.start({ name, seeds: ['seed'], key: KEYS.first });
      await run.settle();
      await run.testbed.setNetwork({ isCut: splitOff('b') });
      await run.work(3000);
      await run.rotate('a', KEYS.next, false);
      await run.settle();
      await run.rotate('a', KEYS.next, true);
      await run.start({ name: 'c', seeds: ['seed'], key: KEYS.next });
      await run.settle();
    },
  },
  {
    name: 'cut-off',
    claim: 'a member that is cut off from nine others keeps all their instances',
    async play(run) {
      await form(run, 'seed', ...'abcdefghi');
      await run.isolate('a', 15_000);
      await run.settle();
    },
  },
  {
    name: 'replaced-pod',
    claim: 'a pod that replaces a forgotten one gets services, keys and answers under its own name',
    async play(run, testbed) {
      await form(run, 'seed', 'a', 'b', 'pod-a');
      await run.work(2000);
      await run.stop('pod-a', 'leave');
      await within(testbed, 90_000, 'all have forgotten pod-a', async () => {
        const knows = ['seed', 'a', 'b'].map((name) =>
          testbed.member(name).evaluate(({ cluster }) => cluster.member('pod-a') !== undefined),
        );
        return !(await Promise.all(knows)).includes(true);
      });
      await run.start({ name: 'pod-b', seeds: ['seed'] });
      await run.settle(5000);
    },
  },
  {
    name: 'all-replaced',
    claim: 'a member that was cut off while all others were replaced finds them through its seed',
    async play(run) {
      await form(run, 'seed', 'a', 'b', 'lonely');
      await run.testbed.setNetwork({ isCut: splitOff('lonely') });
      for (const name of ['a', 'b', 'seed']) await run.stop(name, 'leave');
      await run.start({ name: 'seed', seeds: [] });
      for (const name of ['c', 'd']) await run.start({ name, seeds: ['seed'] });
      await run.work(35_000);
      await run.settle();
    },
  },
  {
    name: 'many-failed-names',
    claim: 'a partition heals within two rejoin intervals, without a seed, although 120 failed names are remembered',
    async play(run, testbed) {
      await form(run, 'seed', 'a', 'b', 'c', 'd', 'factory');
      await testbed.member('factory').evaluate(async ({ hearsay, cluster }, port) => {
        for (let i = 1; i <= 120; i++) {
          const options = { name: `gone-${i}`, bind: `:${port + i}`, seeds: [cluster.self.address] };
          await (await hearsay.Cluster.start({ ...options, thread: 'inline' })).stop();
        }
      }, PORT);
      await run.settle();
      for (const name of ['factory', 'seed']) await run.stop(name, 'leave');
      await run.testbed.setNetwork({ isCut: splitOff('a', 'b') });
      await run.work(35_000);
      await run.settle();
    },
  },
  {
    name: 'seed-restart',
    claim: 'a seed without seeds of its own is back in the cluster within 5 s of a restart',
    async play(run) {
      await form(run, 'seed', 'a', 'b');
      for (const [how, downMs] of [
        ['leave', 0],
        ['kill', 0],
        ['leave', 35_000],
      ] as const) {
        await run.stop('seed', how);
        await run.work(downMs);
        await run.start({ name: 'seed', seeds: [] });
        await run.settle(5000);
      }
    },
  },
  {
    name: 'rolling-deployment',
    claim: 'a map survives the replacement of every process that has held it',
    async play(run, testbed) {
      await form(run, 'seed', 'a', 'b');
      await run.work(3000);
      await run.settle();
      const { versions } = await testbed.view('a');
      assert.notDeepEqual(versions, {});
      for (const name of ['a', 'b', 'seed']) {
        await run.stop(name, 'leave');
        await run.start({ name: name === 'seed' ? name : `new-${name}`, seeds: ['seed'] });
        await run.settle();
      }
      assert.deepEqual((await testbed.view('new-a')).versions, versions);
    },
  },
  {
    name: 'crashed-instance',
    claim: 'the instance of a crashed process stays gone when a process of that name joins without a registry',
    async play(run, testbed) {
      await form(run, 'seed', 'a', 'web');
      await run.stop('web', 'kill');
      const isOffered = async (): Promise<boolean> =>
        (await testbed.view('seed')).instances.some((id) => id.startsWith(`web/${SERVICE}`));
      await within(testbed, 10_000, 'the instance is withdrawn', async () => !(await isOffered()));
      const options = JSON.stringify({ name: 'web', seeds: [testbed.ipOf('seed')], keys: 'none' });
      const bare = `require('hearsay').Cluster.start(${options})`;
      testbed.spawn(await testbed.host('web'), [process.execPath, '-e', bare]);
      await within(testbed, 10_000, 'web has joined again', () =>
        testbed.member('seed').evaluate(({ cluster }) => cluster.member('web')?.status === 'alive'),
      );
      for (const endMs = testbed.nowMs + 3000; testbed.nowMs < endMs; await testbed.wait(100))
        assert.equal(await isOffered(), false, 'the instance of the crashed process is offered again');
    },
  },
];
