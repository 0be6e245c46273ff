// The program and the checker of the shard trials, on real processes.
import type { HostFault } from '../../../test/trials/shards/hosts.ts';
import type { LedgerEntry, ShardSetup } from '../../../test/trials/shards/ledger.ts';
import type { ShardProgram } from '../../../test/trials/shards/program.ts';
import { ShardRun } from '../../../test/trials/shards/run.ts';
import { hostTestbedOf } from '../host-testbed.ts';
import type { Scenario } from '../scenario.ts';

interface Plan {
  readonly setup: ShardSetup;
  /** True: each of the first hosts is a zone. */
  readonly hasZones: boolean;
  readonly hosts: readonly string[];
  readonly episodes: readonly (readonly HostFault[])[];
}

function playOf({ setup, hasZones, hosts, episodes }: Plan): Scenario['play'] {
  return (run, testbed) => {
    if (hasZones) for (const name of hosts) testbed.setUp(name, { options: { zone: name } });
    const fleet = hostTestbedOf<ShardProgram, LedgerEntry>(run, testbed, (member, ledger) =>
      member.evaluate(({ hostLists }, given) => hostLists(...given), [setup, ledger] as const),
    );
    return new ShardRun(fleet, setup).play(hosts, episodes);
  };
}

export const SHARD_CONTENTS: readonly Scenario[] = [
  {
    name: 'shard-contents',
    claim: 'with default options, shards keep their contents in a scale-up beside a busy host, a cut and a pause',
    play: playOf({
      setup: { options: {}, hasMerge: false, callbackMs: 0, writeMs: 200 },
      hasZones: false,
      hosts: ['a'],
      episodes: [
        [
          { kind: 'block', hosts: ['a'], ms: 6000 },
          { kind: 'join', hosts: ['b', 'c', 'd', 'e'] },
        ],
        [{ kind: 'cut', hosts: ['c'], ms: 10_000 }],
        [{ kind: 'pause', hosts: ['a'], ms: 4000 }],
        [
          { kind: 'kill', hosts: ['d'] },
          { kind: 'leave', hosts: ['e'] },
        ],
      ],
    }),
  },
  {
    name: 'shard-quorum',
    claim: 'with a quorum, zones, `merge` and callbacks of up to 2 s, shards keep their contents and one owner',
    play: playOf({
      setup: { options: { count: 24, quorum: 2 }, hasMerge: true, callbackMs: 2000, writeMs: 200 },
      hasZones: true,
      hosts: ['a', 'b', 'c'],
      episodes: [
        [
          { kind: 'cut', hosts: ['a'], ms: 12_000 },
          { kind: 'block', hosts: ['a'], ms: 15_000 },
        ],
        [{ kind: 'restart', hosts: ['b'] }],
      ],
    }),
  },
];
