import { BoundedMap } from '../../util/bounded-map.ts';
import type { Cover, StateEntry } from '../reconcile/port.ts';
import type { WriterLog } from '../reconcile/writer-log.ts';

/**
 * REFUSALS_MAX is the maximum number of writers with refused records. A writer is forgotten REFUSAL_MS after its last
 * refusal, because the refused record has been replaced by then.
 */
const REFUSALS_MAX = 4096;
const REFUSAL_MS = 600_000;

/**
 * Remembers the lowest refused sequence of each writer, and keeps our coverage (reconcile/port.ts) below it. A record
 * is refused when it exceeds a limit or its writer's clock is too far ahead, but we may accept it later. A write that
 * we cover but do not store counts as deleted. So if we covered a refused record, we could never accept it.
 */
export class Refusals {
  readonly #bySequence = new BoundedMap<string, { readonly sequence: number; readonly atMs: number }>(REFUSALS_MAX);

  refused(nowMs: number, { writer, sequence }: StateEntry): void {
    const known = this.#bySequence.get(writer)?.sequence ?? sequence;
    this.#bySequence.set(writer, { sequence: Math.min(known, sequence), atMs: nowMs });
  }

  taken({ writer, sequence }: StateEntry): void {
    if (this.#bySequence.size > 0 && this.#bySequence.get(writer)?.sequence === sequence)
      this.#bySequence.delete(writer);
  }

  forget(isGone: (writer: string) => boolean): void {
    for (const writer of this.#bySequence.keys()) if (isGone(writer)) this.#bySequence.delete(writer);
  }

  /** Accepts the coverage that another member reports, up to the first refused record. */
  cover(log: WriterLog, nowMs: number, { writer, from, to }: Cover): void {
    const refusal = this.#bySequence.get(writer);
    if (refusal && nowMs - refusal.atMs > REFUSAL_MS) this.#bySequence.delete(writer);
    else if (refusal && to >= refusal.sequence) {
      log.cover(writer, from, refusal.sequence - 1);
      return;
    }
    log.cover(writer, from, to);
  }
}
