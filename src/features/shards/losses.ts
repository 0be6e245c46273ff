import type { Context } from './context.ts';
import { STAGE } from './hosts.ts';
import type { ShardLoss } from './types.ts';

/** Losses are collected for this long, so that a single warning reports their total, ms. */
const COLLECT_MS = 1000;

const EXPLANATIONS: Readonly<Record<ShardLoss['reason'], string>> = {
  conflict: 'two copies had both answered calls, in a partition or a pause',
  lastHost: 'no other host is left',
  timeout: 'the drain timed out',
  fault: '`lose` failed or returned too much',
  exit: 'the process exits, and `lose` is asynchronous, the engine is inline, or the state has just come from another crash',
};

/** Reports discarded state: in a counter, in a warning, and in the host's record, which outlives the host. */
export class Losses {
  readonly #context: Context;
  readonly #unreported = new Map<ShardLoss['reason'], { readonly ids: number[]; actors: number }>();

  constructor(context: Context) {
    this.#context = context;
  }

  add({ id, reason }: ShardLoss, actors = 0): void {
    const context = this.#context;
    context.counters.statesLost++;
    // During a drain the timer reports nothing, because the drain reports all its losses together when it ends.
    if (this.#unreported.size === 0)
      context.after(COLLECT_MS, () => context.record.stage !== STAGE.draining && this.report());
    const lost = this.#unreported.get(reason) ?? { ids: [], actors: 0 };
    lost.ids.push(id);
    lost.actors += actors;
    this.#unreported.set(reason, lost);
  }

  report(): void {
    const context = this.#context;
    const { name, port, clock, counters } = context;
    if (this.#unreported.size === 0) return;
    for (const [reason, { ids, actors }] of this.#unreported) {
      const shards = ids.length === 1 ? `shard ${ids[0]}` : `${ids.length} shards`;
      const which = actors > 0 ? `${actors} ${actors === 1 ? 'actor' : 'actors'} in ${shards}` : shards;
      const fields = { shards: name, id: ids[0], count: ids.length, reason };
      port.warn('HEARSAY_SHARD_LOST', fields, `${name}: discarded the state of ${which}: ${EXPLANATIONS[reason]}`);
    }
    this.#unreported.clear();
    if (!context.isStopped) context.announce({ lost: counters.statesLost, lostAt: clock.wallMs() });
  }
}
