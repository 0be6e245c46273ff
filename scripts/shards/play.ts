// Five hosts under load go through a rolling restart, a kill -9 and a partition.
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { type Counters, type Method, type Ownership, QUORUM, type Tally } from './counters.ts';

/** The member that makes the calls. It is the seed of the hosts. */
export const CLIENT = 'client';
export const HOSTS = ['host-1', 'host-2', 'host-3', 'host-4', 'host-5'] as const;
/** A healed partition is noticed within this time, ms. The default would only make the run longer. */
export const REJOIN_INTERVAL_MS = 1000;
const RECOVERY_MS = 3000;

/** Processes that run Counters. */
export interface Fleet {
  start(name: string): Promise<void>;
  stop(name: string, how: 'leave' | 'kill'): Promise<void>;
  /** Cuts these members off from all others. An empty list heals. */
  isolate(names: readonly string[]): Promise<void>;
  call(name: string, method: Method, argument?: unknown): Promise<unknown>;
}

export interface Finding {
  readonly stage: string;
  readonly what: string;
  readonly limit: number;
  readonly measured: number;
}

export interface PlayOptions {
  /** Path of a file that all processes can write. */
  readonly ledger: string;
  /** A state of 16 MiB also moves in each restart. */
  readonly hasLargeState: boolean;
  say(text: string): void;
}

export async function playShards(fleet: Fleet, { ledger, hasLargeState, say }: PlayOptions): Promise<Finding[]> {
  const findings: Finding[] = [];
  const client = <M extends Method>(method: M, argument?: unknown) =>
    fleet.call(CLIENT, method, argument) as Promise<Awaited<ReturnType<Counters[M]>>>;
  const start = async (name: string): Promise<void> => {
    await fleet.start(name);
    await fleet.call(name, 'host', ledger);
    if (hasLargeState) await fleet.call(name, 'hostLargeState');
  };
  let overlaps = 0;
  /** Calls to the shards in `excused` may be lost. */
  const judge = (
    stage: string,
    tally: Tally,
    excused: readonly number[],
    more: Record<string, [number, number]>,
  ): void => {
    const before = overlaps;
    overlaps = readLedger(ledger).overlaps;
    const lost = tally.lost.filter((id) => !excused.includes(id)).length;
    const rows: Record<string, [number, number]> = {
      [excused.length > 0 ? 'counts lost on other hosts' : 'counts lost']: [0, lost],
      'calls that ran twice': [0, tally.ranTwice],
      'shards with two owners': [0, overlaps - before],
      ...more,
    };
    for (const [what, [limit, measured]] of Object.entries(rows)) findings.push({ stage, what, limit, measured });
    say(
      `${stage}: ${tally.acknowledged} calls acknowledged, ${tally.failed} failed, ${tally.lost.length} counters reset`,
    );
  };

  writeFileSync(ledger, '');
  await fleet.start(CLIENT);
  await Promise.all(HOSTS.map(start));
  await client('settled', HOSTS.length);
  const hash = hasLargeState && (await client('hashLargeState'));
  await client('startLoad');
  await client('takeTally');
  say(`${HOSTS.length} hosts with a quorum of ${QUORUM} serve counters`);

  for (const name of HOSTS) {
    await fleet.stop(name, 'leave');
    await start(name);
    await client('settled', HOSTS.length);
    say(`${name} was restarted`);
  }
  const isIntact = !hasLargeState || hash === (await client('hashLargeState'));
  const restarts = await client('takeTally');
  judge('rolling restart', restarts, [], {
    'calls that failed': [0, restarts.failed],
    ...(hasLargeState && { 'states of 16 MiB lost': [0, isIntact ? 0 : 1], suspicions: [0, restarts.suspicions] }),
  });

  const [victim] = HOSTS;
  const ofVictim = readLedger(ledger).shardsOf([victim]);
  await fleet.stop(victim, 'kill');
  appendFileSync(ledger, ofVictim.map((id) => `${JSON.stringify({ host: victim, id, isGain: false })}\n`).join(''));
  say(`${victim} was killed`);
  const crash = await client('takeTally');
  judge('kill -9', crash, ofVictim, { 'ms until its shards answer again': [RECOVERY_MS, crash.longestGapMs] });
  await start(victim);
  await client('settled', HOSTS.length);

  const minority = HOSTS.slice(QUORUM);
  const ofMinority = readLedger(ledger).shardsOf(minority);
  await fleet.isolate(minority);
  say(`${minority.join(' and ')} are cut off`);
  await client('settled', QUORUM);
  const stillOpen = readLedger(ledger).shardsOf(minority).length;
  await fleet.isolate([]);
  say('the majority serves all shards; the partition heals');
  await client('settled', HOSTS.length);
  judge('partition', await client('takeTally'), ofMinority, { 'shards that the minority kept open': [0, stillOpen] });
  return findings;
}

/** `overlaps` counts the gains of a shard that another host still owned. */
function readLedger(path: string): { overlaps: number; shardsOf(hosts: readonly string[]): number[] } {
  const owners = new Map<number, Set<string>>();
  let overlaps = 0;
  for (const line of readFileSync(path, 'utf8').split('\n').slice(0, -1)) {
    const { host, id, isGain } = JSON.parse(line) as Ownership;
    const hosts = owners.get(id) ?? new Set();
    if (isGain && hosts.size > 0) overlaps++;
    if (isGain) owners.set(id, hosts.add(host));
    else hosts.delete(host);
  }
  return {
    overlaps,
    shardsOf: (hosts) => [...owners].flatMap(([id, names]) => (hosts.some((host) => names.has(host)) ? [id] : [])),
  };
}
