// The story of `make shards`, with the engine in its own thread and a firewall for the partition.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { CLIENT, type Fleet, playShards, REJOIN_INTERVAL_MS } from '../../shards/play.ts';
import type { Scenario } from '../scenario.ts';

export const SHARDS: readonly Scenario[] = [
  {
    name: 'shards',
    claim: 'shards keep their promises in a rolling restart with a state of 16 MiB, a kill -9 and a partition',
    isExclusive: true,
    async play(run, testbed) {
      const options = { rejoinIntervalMs: REJOIN_INTERVAL_MS, keys: [Buffer.alloc(32, 1).toString('base64')] };
      const fleet: Fleet = {
        start(name) {
          testbed.setUp(name, { options });
          return run.start({ name, seeds: name === CLIENT ? [] : [CLIENT] });
        },
        stop: (name, how) => run.stop(name, how),
        isolate: (names) => run.setNetwork({ isCut: (from, to) => names.includes(from) !== names.includes(to) }),
        call: (name, method, argument) =>
          testbed.member(name).evaluate(({ counters }, call) => counters(call), [method, argument] as const),
      };
      const ledger = join(testbed.folderOf(CLIENT), 'ledger');
      const findings = await playShards(fleet, { ledger, hasLargeState: true, say: () => {} });
      assert.deepEqual(
        findings.filter(({ limit, measured }) => measured > limit),
        [],
      );
    },
  },
];
