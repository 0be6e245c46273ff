// The story of `make shards`, with the engine in its own thread and a firewall for the partition.
import assert from 'node:assert/strict';
import type { LedgerEntry } from '../../../src/sim/chaos/shards/ledger.ts';
import type { ShardProgram } from '../../../src/sim/chaos/shards/program.ts';
import { HOSTS, playShards, SETUP } from '../../shards/play.ts';
import { hostTestbedOf } from '../host-testbed.ts';
import { eventsOf, type Scenario } from '../scenario.ts';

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
