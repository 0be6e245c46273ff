import type { LedgerEntry, ShardSetup } from './ledger.ts';

/** A write that has run. */
interface Write {
  readonly id: number;
  /**
   * The hosts that have this write in an open shard. If the set is empty, it may survive in a closed shard anywhere.
   */
  readonly holders: Set<string>;
  /** Why the write is allowed to be missing: its last holder was killed, or its loss was reported. */
  excuse: 'killed' | 'reported' | undefined;
}

/**
 * Replays the ledger, tracking which writes each shard holds, and throws at the first violation. An acknowledged write
 * may be missing in only two cases: the process that held it has ended, or its loss was reported after two copies of
 * its shard had both answered calls.
 */
export function checkLedger(ledger: readonly LedgerEntry[], { options, hasMerge }: ShardSetup): void {
  const hasQuorum = (options.quorum ?? 1) > 1;
  const writes = new Map<string, Write>();
  const outcomes = { acknowledged: new Set<string>(), refused: new Set<string>() };
  /** The host that gained each shard last. */
  const owners = new Map<number, string>();
  /** The writes that the shards held before the current faults began. */
  let earlier = new Set<string>();
  /** Whether the current faults have split the cluster, and whether they have ended a process. */
  let since = { isSplit: false, hasEnded: false };
  for (const entry of ledger) {
    switch (entry.type) {
      case 'gain':
        owners.set(entry.id, entry.host);
        for (const write of entry.writes.flatMap((name) => writes.get(name) ?? [])) {
          write.holders.add(entry.host);
          if (write.excuse === 'killed') write.excuse = undefined;
        }
        break;
      case 'lose':
        for (const name of entry.writes) writes.get(name)?.holders.delete(entry.host);
        break;
      case 'ran': {
        const { id, host, write } = entry;
        if (writes.has(write)) throw new Error(`twice: ${write} has run twice`);
        if (owners.get(id) !== host && (hasQuorum || !since.isSplit))
          throw new Error(`stale: ${host} ran ${write} after ${owners.get(id)} had gained shard ${id}`);
        writes.set(write, { id, holders: new Set([host]), excuse: undefined });
        break;
      }
      case 'loss': {
        const { id, reason } = entry;
        const hasRival = [...writes].some(([name, write]) => write.id === id && !entry.writes.includes(name));
        const isConflict = hasRival && entry.writes.length > 0 && !hasMerge;
        if (!since.isSplit || reason === 'fault' || (reason === 'conflict' && !isConflict))
          throw new Error(`discarded: the state of shard ${id} was given up without need (${reason})`);
        since.hasEnded ||= reason !== 'conflict';
        for (const write of entry.writes.flatMap((name) => writes.get(name) ?? [])) write.excuse = 'reported';
        break;
      }
      case 'killed':
        since.hasEnded = true;
        for (const write of writes.values()) {
          write.holders.delete(entry.host);
          if (write.holders.size === 0) write.excuse ??= 'killed';
        }
        break;
      case 'split':
        since.isSplit = true;
        break;
      case 'settled': {
        const kept = new Set(entry.writes);
        for (const [name, write] of writes) {
          if (outcomes.refused.has(name)) throw new Error(`refused: ${name} has run, although it was refused`);
          if (!kept.has(name) && outcomes.acknowledged.has(name)) {
            if (!write.excuse) throw new Error(`lost: ${name} was acknowledged, and is missing in shard ${write.id}`);
            if (earlier.has(name) && !hasQuorum && !since.hasEnded)
              throw new Error(`lineage: a copy that was created empty has replaced shard ${write.id}`);
          }
          write.excuse = undefined;
          if (!kept.has(name)) writes.delete(name);
          else for (const host of write.holders) owners.set(write.id, host);
        }
        earlier = kept;
        since = { isSplit: false, hasEnded: false };
        break;
      }
      case 'failed':
        break;
      default:
        outcomes[entry.type].add(entry.write);
    }
  }
}
