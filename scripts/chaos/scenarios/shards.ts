// The story of `make shards`, with the engine in its own thread and a firewall for the partition.
import assert from 'node:assert/strict';
import { ENGINE_LINK_IDLE_MS } from '../../../src/core/driver/links/engine-calls.ts';
import type { LedgerEntry } from '../../../test/trials/shards/ledger.ts';
import type { ShardProgram } from '../../../test/trials/shards/program.ts';
import { HOSTS, playShards, SETUP } from '../../shards/play.ts';
import { hostTestbedOf } from '../host-testbed.ts';
import type { Scope } from '../member.ts';
import { eventsOf, form, type Scenario } from '../scenario.ts';

export const SHARDS: readonly Scenario[] = [
  {
    name: 'shards',
    claim: 'shards keep their promises in a rolling restart with a state of 16 MiB, a kill -9 and a partition',
    isExclusive: true,
    async play(run, testbed) {
      for (const name of HOSTS) testbed.setUp(name, { options: { keys: [Buffer.alloc(32, 1).toString('base64')] } });
      const setup = { ...SETUP, largeStateBytes: 16 * 2 ** 20 };
      const hosts = hostTestbedOf<ShardProgram, LedgerEntry>(run, testbed, (member, ledger) =>
        member.evaluate(({ hostLists }, given) => hostLists(...given), [setup, ledger] as const),
      );
      const findings = await playShards(hosts, (text) => {
        if (text.startsWith('rolling restart')) assert.deepEqual(eventsOf(run, 'suspect'), []);
      });
      assert.deepEqual(
        findings.filter(({ limit, measured }) => measured > limit),
        [],
      );
    },
  },
];

type LeaseScope = Scope & { signals?: AbortSignal[] };

export const SHORT_OUTAGES: Scenario = {
  name: 'short-outages',
  claim: 'outages of 400 ms close no shard of a quorum whose links have closed as idle',
  isExclusive: true,
  async play(run, testbed) {
    await form(run, 'a', 'b', 'c');
    const members = ['a', 'b', 'c'].map((name) => testbed.member(name));
    for (const member of members) {
      await member.evaluate((scope: LeaseScope) => {
        const signals: AbortSignal[] = [];
        scope.signals = signals;
        scope.cluster.shards('s', {
          count: 24,
          quorum: 2,
          gain: ({ signal }) => signals.push(signal),
          answer: () => '',
        });
      });
    }
    const ended = async (): Promise<boolean[]> => {
      const read = ({ signals = [] }: LeaseScope) => signals.map(({ aborted }) => aborted);
      return (await Promise.all(members.map((member) => member.evaluate(read)))).flat();
    };
    await testbed.wait(2 * ENGINE_LINK_IDLE_MS);
    const before = await ended();
    assert.equal(before.filter((isEnded) => !isEnded).length, 24);
    for (let i = 0; i < 3; i++) {
      await Promise.all([testbed.setNetwork({ isCut: () => true }), testbed.wait(400)]);
      await testbed.setNetwork({});
      await testbed.wait(3000);
      assert.deepEqual(await ended(), before);
    }
  },
};
