// The program and the checker of the shard trials, on real processes.
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ShardSetup } from '../../../src/sim/chaos/shards/ledger.ts';
import { type ShardFault, ShardRun, type ShardTestbed } from '../../../src/sim/chaos/shards/run.ts';
import type { Scenario } from '../scenario.ts';

interface Plan {
  readonly setup: ShardSetup;
  /** True: each host is a zone. */
  readonly hasZones: boolean;
  readonly hosts: readonly string[];
  readonly episodes: readonly (readonly ShardFault[])[];
}

function playOf({ setup, hasZones, hosts, episodes }: Plan): Scenario['play'] {
  return (run, testbed) => {
    // All processes append to one file, so its lines are in the order of the events.
    const ledger = join(testbed.folderOf('conductor'), 'ledger');
    const fleet: ShardTestbed = {
      get nowMs() {
        return testbed.nowMs;
      },
      wait: (ms) => testbed.wait(ms),
      async start(name, seeds) {
        testbed.setUp(name, { options: hasZones ? { zone: name } : {} });
        await run.start({ name, seeds });
        await testbed.member(name).evaluate(({ hostLists }, given) => hostLists(...given), [setup, ledger] as const);
      },
      stop: (name, how) => run.stop(name, how),
      pause: (name, ms) => run.pause(name, ms),
      block: (name, ms) =>
        void testbed
          .member(name)
          .evaluate((_, waitMs) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, waitMs), ms)
          // The next call to a process that has ended reports that.
          .catch(() => undefined),
      setNetwork: (faults) => run.setNetwork(faults),
      call: (name, method) =>
        testbed.member(name).evaluate(({ lists }, key) => lists?.[key](), method) as Promise<never>,
      record: (entry) => appendFileSync(ledger, `${JSON.stringify(entry)}\n`),
      ledger: () =>
        readFileSync(ledger, 'utf8')
          .split('\n')
          .slice(0, -1)
          .map((line) => JSON.parse(line)),
    };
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
