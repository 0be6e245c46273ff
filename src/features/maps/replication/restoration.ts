import { assert } from '../../../core/util/assert.ts';

/** Maximum number of messages that wait while a snapshot is read. */
const HELD_MAX = 256;

type Message = readonly [from: string, kind: number, body: Uint8Array];

/** What a replica has to remember while it reads a snapshot, and afterwards. */
export class Restoration {
  /**
   * The timestamp of the newest record in the restored snapshot; 0 if none was restored. With several snapshots, this
   * is the earliest of those timestamps.
   */
  latestMs = 0;
  readonly #handle: (nowMs: number, ...message: Message) => void;
  /** The number of hold() calls that are not released yet, and the messages that are deferred until then. */
  #holds = 0;
  readonly #held: Message[] = [];
  /** The slots of the records that exchange partners have lacked since the restore; undefined after takeLacked(). */
  #lacked: Set<number> | undefined;

  constructor(handle: (nowMs: number, ...message: Message) => void) {
    this.#handle = handle;
  }

  get isReading(): boolean {
    return this.#holds > 0;
  }

  /**
   * Defers the messages of other members until release(). Otherwise another member could send us the records of our
   * previous process before the snapshot has restored them. We would not recognize those records as ours, and would
   * delete them.
   */
  hold(): void {
    this.#holds++;
  }

  defer(nowMs: number, ...message: Message): void {
    assert(this.isReading, 'messages wait only for a snapshot');
    if (this.#held.push(message) > HELD_MAX) this.#handleHeld(nowMs);
  }

  release(nowMs: number): void {
    assert(this.isReading, 'a hold is released once');
    if (--this.#holds === 0) this.#handleHeld(nowMs);
  }

  noteRestored(latestMs: number): void {
    if (latestMs > 0) this.latestMs = Math.min(this.latestMs || latestMs, latestMs);
    this.#lacked ??= new Set();
  }

  /** Call this for each record that an exchange sends. */
  noteSent(slot: number): void {
    this.#lacked?.add(slot);
  }

  /** Call this after a complete exchange. The other members probably lack these records too. */
  takeLacked(): Iterable<number> {
    const lacked = this.#lacked ?? [];
    this.#lacked = undefined;
    return lacked;
  }

  #handleHeld(nowMs: number): void {
    for (const message of this.#held.splice(0)) this.#handle(nowMs, ...message);
  }
}
