// Five hosts under load go through a rolling restart, a kill -9 and a partition.

import { splitOff } from '../../src/lab/sim/chaos/testbed.ts';
import type { HostTestbed } from '../../test/trials/shards/hosts.ts';
import type { LedgerEntry, ShardSetup } from '../../test/trials/shards/ledger.ts';
import type { ShardProgram } from '../../test/trials/shards/program.ts';
import { ShardRun } from '../../test/trials/shards/run.ts';

export const HOSTS = ['host-1', 'host-2', 'host-3', 'host-4', 'host-5'] as const;
const QUORUM = 3;
export const SETUP: ShardSetup = { options: { quorum: QUORUM }, hasMerge: false, callbackMs: 0, writeMs: 20 };
const RECOVERY_MS = 3000;
const POLL_MS = 50;
/** The violations of checkLedger() that have a row of their own. */
const ROWS = { lost: 'writes lost by running hosts', twice: 'calls that ran twice', stale: 'shards with two owners' };

export type ShardTestbed = HostTestbed<ShardProgram, LedgerEntry>;

export interface Finding {
  readonly stage: string;
  readonly what: string;
  readonly limit: number;
  readonly measured: number;
}

export async function playShards(testbed: ShardTestbed, say: (text: string) => void): Promise<Finding[]> {
  const run = new ShardRun(testbed, SETUP);
  const { hosts } = run;
  const findings: Finding[] = [];
  const count = (first: number, ...types: LedgerEntry['type'][]): number =>
    testbed.ledger().filter(({ type }, i) => i >= first && types.includes(type)).length;
  /** `play` returns further rows, each with its limit and what happened. */
  const stage = async (name: string, play: (first: number) => Promise<Record<string, [number, number]>>) => {
    const first = testbed.ledger().length;
    await hosts.startLoad();
    const more = await play(first);
    const problem = await run.check().then(
      () => '',
      ({ message }: Error) => message,
    );
    const isListed = problem === '' || Object.keys(ROWS).some((kind) => problem.startsWith(`${kind}:`));
    if (!isListed) throw new Error(problem);
    for (const [kind, what] of Object.entries(ROWS))
      findings.push({ stage: name, what, limit: 0, measured: Number(problem.startsWith(`${kind}:`)) });
    for (const [what, [limit, measured]] of Object.entries(more)) findings.push({ stage: name, what, limit, measured });
    say(
      `${name}: ${count(first, 'acknowledged')} calls acknowledged, ${count(first, 'refused', 'failed')} failed ${problem}`.trim(),
    );
  };

  await run.play(HOSTS, []);
  say(`${HOSTS.length} hosts with a quorum of ${QUORUM} serve lists of writes`);

  await stage('rolling restart', async (first) => {
    const hash = await testbed.call(hosts.oldest, 'hashLargeState');
    for (const name of HOSTS) {
      await testbed.call(name, 'stopLoad');
      await hosts.inflict({ kind: 'restart', hosts: [name] });
      await hosts.settle();
      say(`${name} was restarted`);
    }
    const isIntact = hash === (await testbed.call(hosts.oldest, 'hashLargeState'));
    return {
      'calls that failed': [0, count(first, 'refused', 'failed')],
      ...(hash !== undefined && { 'states of 16 MiB lost': [0, Number(!isIntact)] }),
    };
  });

  await stage('kill -9', async () => {
    const [victim] = HOSTS;
    const killedMs = testbed.nowMs;
    await hosts.inflict({ kind: 'kill', hosts: [victim] });
    say(`${victim} was killed`);
    while (!(await testbed.call(hosts.oldest, 'isServed'))) await testbed.wait(POLL_MS);
    const gapMs = Math.round(testbed.nowMs - killedMs);
    await hosts.inflict({ kind: 'join', hosts: [victim] });
    return { 'ms until its shards answer again': [RECOVERY_MS, gapMs] };
  });

  await stage('partition', async () => {
    const minority: string[] = HOSTS.slice(QUORUM);
    testbed.record({ type: 'split' });
    await testbed.setNetwork({ isCut: splitOff(...minority) });
    say(`${minority.join(' and ')} are cut off`);
    while ((await testbed.call(HOSTS[0], 'settledHosts')) !== QUORUM) await testbed.wait(POLL_MS);
    const signs = { gain: 1, lose: -1 } as const;
    const stillOpen = testbed
      .ledger()
      .reduce(
        (sum, one) =>
          sum + ((one.type === 'gain' || one.type === 'lose') && minority.includes(one.host) ? signs[one.type] : 0),
        0,
      );
    await testbed.setNetwork({});
    say('the majority serves all shards; the partition heals');
    return { 'shards that the minority kept open': [0, stillOpen] };
  });
  return findings;
}
