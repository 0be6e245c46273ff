import { HANDOVER_MS_MAX } from './replication/exchange/handover.ts';

/**
 * Closed maps whose other holders have all failed. Such a holder may be behind a partition and lack the last writes, so
 * the map waits HANDOVER_MS_MAX for its return. For everybody else the map has ended, and its name is free.
 */
export class ParkedMaps<T> {
  /** When each wait ends, the earliest first. */
  readonly #untilMs = new Map<T, number>();

  get size(): number {
    return this.#untilMs.size;
  }

  get dueMs(): number {
    return this.#untilMs.values().next().value ?? Number.POSITIVE_INFINITY;
  }

  add(nowMs: number, map: T): void {
    this.#untilMs.set(map, nowMs + HANDOVER_MS_MAX);
  }

  /** Removes the maps for which `resume` returns true. */
  offer(resume: (map: T) => boolean): void {
    for (const map of this.#untilMs.keys()) if (resume(map)) this.#untilMs.delete(map);
  }

  *takeExpired(nowMs: number): Generator<T> {
    for (const [map, untilMs] of this.#untilMs) {
      if (untilMs > nowMs) return;
      this.#untilMs.delete(map);
      yield map;
    }
  }
}
