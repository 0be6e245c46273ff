import type { RecentUpdate } from '../layer.ts';
import type { TableView } from './table-view.ts';

/** This many changes of members are remembered, and as many broadcasts. */
export const UPDATES_KEPT = 64;

/** Values of a change: its kind, the member's slot or name, when we heard it, and `more`. */
const STRIDE = 4;
const REST_OF_RING = Array.from({ length: (UPDATES_KEPT - 1) * STRIDE }, () => '');
type Change = [
  kind: Exclude<RecentUpdate['kind'], 'broadcast'> | 'revised',
  subject: string,
  heardMs: number,
  more: number,
];

/** The latest updates that this member has received, with their times. */
export class UpdateMemory {
  /**
   * These are rings: entry n is at index n modulo UPDATES_KEPT. A change is STRIDE values and no object,
   * because each member notes each change of each other one.
   */
  #changes: (string | number)[] = [];
  readonly #broadcasts: RecentUpdate[] = [];
  #changeCount = 0;
  #broadcastCount = 0;
  /** When a change was last not remembered. */
  #forgottenMs = Number.NEGATIVE_INFINITY;
  /** When a living member last joined, failed or left. */
  changedMs = 0;
  /** Changes before this one have names, and later ones slots. */
  #namedCount = 0;
  readonly #members: Pick<TableView, 'name'>;

  constructor(members: Pick<TableView, 'name'>) {
    this.#members = members;
  }

  /** `more` is the change in the number of living members. */
  noteChange(nowMs: number, kind: Change[0], slot: number, more: number): void {
    if (more !== 0) this.changedMs = nowMs;
    // The first change is our own start. Many simulated members never see another one.
    if (this.#changeCount === 1) this.#changes = this.#changes.concat(REST_OF_RING);
    const at = (this.#changeCount++ % UPDATES_KEPT) * STRIDE;
    this.#changes[at] = kind;
    this.#changes[at + 1] = slot;
    this.#changes[at + 2] = nowMs;
    this.#changes[at + 3] = more;
  }

  /** Call this before members are removed, because their slots are used again. */
  keepNames(): void {
    for (let n = Math.max(this.#namedCount, this.#changeCount - UPDATES_KEPT); n < this.#changeCount; n++) {
      const at = (n % UPDATES_KEPT) * STRIDE + 1;
      this.#changes[at] = this.#members.name(this.#changes[at] as number);
    }
    this.#namedCount = this.#changeCount;
  }

  /** Notes one of so many changes that it will not be remembered. */
  noteOneOfMany(nowMs: number, more: number): void {
    if (more !== 0) this.changedMs = nowMs;
    this.#forgottenMs = nowMs;
  }

  /** Call this when our program sends a broadcast, or when one arrives for the first time. */
  noteBroadcast(nowMs: number, id: string, from: string): void {
    this.#broadcasts[this.#broadcastCount++ % UPDATES_KEPT] = { kind: 'broadcast', about: from, id, heardMs: nowMs };
  }

  /** All updates, the latest first. */
  list(): RecentUpdate[] {
    const updates: RecentUpdate[] = [];
    for (let n = this.#changeCount - 1; n >= Math.max(0, this.#changeCount - UPDATES_KEPT); n--) {
      const [kind, subject, heardMs] = this.#change(n);
      if (kind !== 'revised') updates.push({ kind, about: subject, id: '', heardMs });
    }
    return [...updates, ...this.#broadcasts].sort((a, b) => b.heardMs - a.heardMs);
  }

  /** The changes of members since `ms`, the latest first. Returns undefined when there were too many. */
  changesSince(ms: number): { readonly subject: string; readonly more: number }[] | undefined {
    if (this.#forgottenMs >= ms) return undefined;
    const found: { subject: string; more: number }[] = [];
    for (let n = this.#changeCount - 1; n >= 0; n--) {
      if (n < this.#changeCount - UPDATES_KEPT) return undefined;
      const [, subject, heardMs, more] = this.#change(n);
      if (heardMs < ms) break;
      found.push({ subject, more });
    }
    return found;
  }

  #change(n: number): Change {
    this.keepNames();
    const at = (n % UPDATES_KEPT) * STRIDE;
    return this.#changes.slice(at, at + STRIDE) as Change;
  }
}
