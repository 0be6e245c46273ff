import { MAP_LIMIT } from '../../../../core/kernels/layout.ts';
import { BoundedMap } from '../../../../core/util/bounded-map.ts';
import type { StateEntry } from '../../reconcile/port.ts';
import type { RecordTable } from '../../store/record-table.ts';
import { PUSHES_MAX } from './push-window.ts';
import { writeEntries } from './rumors.ts';

/** A message takes no further record beyond this size. */
const PUSH_BYTES = 128 * 1024;
/** Maximum number of records in the log. The older half is then left to anti-entropy. */
const PUSH_LOG_MAX = 1 << 17;

export interface PushPort {
  /** Sends the result of `build` reliably, once the member has room for it. Replaces a call that still waits. */
  push(peer: string, build: () => Uint8Array, sent: (isWritten: boolean) => void): void;
  /** Called when records were left to anti-entropy. */
  overflowed(): void;
}

/**
 * Sends large records and bursts over TCP. The log only refers to the records, and each receiver has its own position
 * in it. So a slow receiver delays no other, and skips the values that were overwritten while it lagged.
 */
export class PushLog {
  /** The number of records that were left out because a receiver was too far behind. */
  dropped = 0;
  readonly #table: RecordTable;
  readonly #port: PushPort;
  #slots: number[] = [];
  #versions: number[] = [];
  /** The position of the log's first record, and the end of the records that release() has addressed. */
  #start = 0;
  #released = 0;
  /** The positions of the receivers that have not been sent everything. */
  readonly #positions = new Map<string, number>();
  /** The latest messages by their position, so that receivers that keep up share the encoding. */
  readonly #messages = new BoundedMap<number, { readonly end: number; readonly body: Uint8Array }>(PUSHES_MAX);

  constructor(table: RecordTable, port: PushPort) {
    this.#table = table;
    this.#port = port;
  }

  /** The number of records that wait for release(). */
  get waiting(): number {
    return this.#start + this.#slots.length - this.#released;
  }

  isBehind(peer: string): boolean {
    return this.#positions.has(peer);
  }

  add(slot: number): void {
    if (this.#slots.length >= PUSH_LOG_MAX) {
      const kept = this.#start + PUSH_LOG_MAX / 2;
      const lost = kept - Math.min(kept, this.#released, ...this.#positions.values());
      this.dropped += lost;
      if (lost > 0) this.#port.overflowed();
      this.#dropBefore(kept);
    }
    this.#slots.push(slot);
    this.#versions.push(this.#table.version(slot));
  }

  /** Sends the waiting records to these members. */
  release(peers: readonly string[]): void {
    for (const peer of peers) if (!this.#positions.has(peer)) this.#positions.set(peer, this.#released);
    this.#released += this.waiting;
    for (let round = 0; round < PUSHES_MAX; round++) for (const peer of peers) this.#push(peer);
    this.#trim();
  }

  /** Passes all that the `count` most advanced receivers still lack to `send`, without waiting for room. */
  drain(count: number, send: (peer: string, body: Uint8Array) => void): void {
    for (const [peer] of [...this.#positions].sort(([, a], [, b]) => b - a).slice(0, count))
      while (this.#positions.has(peer)) send(peer, this.#next(peer));
  }

  /** Forgets the receivers that are gone. */
  keep(isPeer: (name: string) => boolean): void {
    for (const peer of this.#positions.keys()) if (!isPeer(peer)) this.#positions.delete(peer);
    this.#trim();
  }

  #push(peer: string): void {
    if (!this.#positions.has(peer)) return;
    this.#port.push(
      peer,
      () => this.#next(peer),
      (isWritten) => {
        if (!isWritten) {
          this.#positions.delete(peer);
          this.#port.overflowed();
        }
        this.#push(peer);
        this.#trim();
      },
    );
  }

  #next(peer: string): Uint8Array {
    const from = this.#positions.get(peer) ?? this.#released;
    const message = this.#messages.get(from) ?? this.#encode(from);
    if (message.end > from) this.#messages.set(from, message);
    if (message.end < this.#released) this.#positions.set(peer, message.end);
    else this.#positions.delete(peer);
    return message.body;
  }

  #encode(from: number): { end: number; body: Uint8Array } {
    const entries: StateEntry[] = [];
    let end = from;
    for (let bytes = 0; end < this.#released && bytes < PUSH_BYTES && entries.length < MAP_LIMIT.records; end++) {
      const slot = this.#slots[end - this.#start] as number;
      if (!this.#table.has(slot) || this.#table.version(slot) !== this.#versions[end - this.#start]) continue;
      const entry = this.#table.read(slot);
      bytes += entry.key.length + entry.value.length;
      entries.push(entry);
    }
    return { end, body: writeEntries(entries) };
  }

  #trim(): void {
    if (this.#positions.size === 0 && this.#released > this.#start) this.#dropBefore(this.#released);
  }

  #dropBefore(position: number): void {
    this.#slots = this.#slots.slice(position - this.#start);
    this.#versions = this.#versions.slice(position - this.#start);
    this.#start = position;
    this.#released = Math.max(this.#released, position);
    for (const [peer, at] of this.#positions) this.#positions.set(peer, Math.max(at, position));
    this.#messages.clear();
  }
}
