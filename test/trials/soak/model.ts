/**
 * One version of a cell, which is a single replicated value such as a map key (see Model). A version results from a
 * write, a deletion, or the end of the cell's owner. Times are the simulator's, ms.
 */
export interface Version {
  /** undefined: the cell is empty. */
  readonly value: string | undefined;
  /** The member that wrote this version. */
  readonly by: string;
  /** No reader may see this version before this time. */
  readonly fromMs: number;
  /** From this time on, no reader may see an earlier version. */
  dueMs: number;
  /** When the value expires, by the clock of each reader, ms since 1970. */
  readonly expiresMs?: number;
}

/** The state that a reader sees: the value of each cell (a map key, a counter and so on; see Model), by cell id. */
export type Cells = ReadonlyMap<string, string>;

/**
 * The reference model: what each reader may see of a map, or of the registry. It tracks cells. A cell is a shared key,
 * a key of an owner, an element of a set, a register, a counter or a registry instance.
 *
 * The model knows nothing of replication. The versions of a cell are totally ordered, and each has a deadline (`dueMs`)
 * by which all readers must see it.
 */
export class Model {
  readonly #cells = new Map<string, Version[]>();

  /**
   * The ids of the cells that may still have a value on some member. Only ids that begin with `prefix` are returned.
   */
  ids(prefix = ''): string[] {
    return [...this.#cells.keys()].filter((id) => id.startsWith(prefix));
  }

  last(id: string): Version | undefined {
    return this.#cells.get(id)?.at(-1);
  }

  add(id: string, version: Version): void {
    this.#cells.set(id, [...(this.#cells.get(id) ?? []), version]);
  }

  /**
   * True when a new write by `member` is certain to win against all existing versions of this cell, despite clock skew.
   * That is so when the member has seen each version: either it wrote the version, or the version's deadline has
   * passed.
   */
  mayWrite(id: string, member: string, nowMs: number): boolean {
    return (this.#cells.get(id) ?? []).every(({ by, dueMs }) => by === member || dueMs <= nowMs);
  }

  /** Forgets the versions that no reader may see any more. `wallMs` is the time of the slowest clock. */
  prune(nowMs: number, wallMs: number): void {
    for (const [id, versions] of this.#cells) {
      const due = versions.findLastIndex(({ dueMs }) => dueMs <= nowMs);
      if (due === versions.length - 1 && valueAt(versions[due] as Version, wallMs) === undefined)
        this.#cells.delete(id);
      else if (due > 0) versions.splice(0, due);
    }
  }

  /**
   * Describes how a reader's view violates the model, or returns undefined if it does not. `wallMs` is the reader's
   * clock.
   *
   * A value that expires at or before the time `missedMs` is allowed to be missing, because members with faster clocks
   * may have dropped it before the reader synced with them.
   */
  problemOf(seen: Cells, nowMs: number, wallMs: number, missedMs = 0): string | undefined {
    for (const id of new Set([...this.#cells.keys(), ...seen.keys()])) {
      const allowed = this.allowed(id, nowMs, wallMs, missedMs);
      const value = seen.get(id);
      if (allowed.includes(value)) continue;
      const kind = value === undefined ? 'missing' : allowed.some((each) => each !== undefined) ? 'stale' : 'present';
      return `${kind}: ${id} is ${value}, expected ${[...new Set(allowed)].map(String).join(' or ')}`;
    }
    return undefined;
  }

  /** The values that a reader may see in one cell. See problemOf(). */
  allowed(id: string, nowMs: number, wallMs: number, missedMs = 0): (string | undefined)[] {
    const versions = this.#cells.get(id) ?? [];
    const due = versions.findLastIndex(({ dueMs }) => dueMs <= nowMs);
    const allowed = versions
      .slice(Math.max(0, due))
      .filter(({ fromMs }) => fromMs <= nowMs)
      .flatMap((version) => [valueAt(version, wallMs), valueAt(version, Math.max(wallMs, missedMs))]);
    if (due < 0) allowed.push(undefined);
    return allowed;
  }
}

function valueAt({ value, expiresMs = Number.POSITIVE_INFINITY }: Version, wallMs: number): string | undefined {
  return expiresMs > wallMs ? value : undefined;
}
