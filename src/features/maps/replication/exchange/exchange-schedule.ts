import { assert } from '../../../../core/util/assert.ts';
import type { Prng } from '../../../../core/util/prng.ts';
import type { ExchangeReport } from './exchanges.ts';

/** The delay until the next exchange after one that found differences, ms. It is short, because there may be more. */
const SOON_MS = 1000;
const NEVER = Number.POSITIVE_INFINITY;

/**
 * Decides when a replica next compares its map with a random member. There is a routine exchange in each interval, and
 * an extra one when something suggests a difference.
 *
 * While neither the map nor its peers change, each interval is twice as long as the last, up to `slowdownMax` times the
 * configured one. So a node's idle work does not grow with its maps.
 */
export class ExchangeSchedule {
  /** The factor by which the intervals are stretched now. */
  slowdown = 1;
  readonly #intervalMs: number;
  readonly #prng: Prng;
  #routineMs = NEVER;
  #extraMs: number;
  #retryMs = NEVER;
  #retries = 0;
  #wantsSoon = false;
  #wantsFull = false;
  /** How many of our exchanges in a row have asked for a full comparison. */
  #inconclusive = 0;
  #hasChanged = true;
  #checksum = 0;
  /** The lowest number of peers since it last doubled. */
  #fewestPeers = 0;

  /** With an interval of 0, no exchange is ever due. */
  constructor(nowMs: number, intervalMs: number, prng: Prng) {
    this.#intervalMs = intervalMs;
    this.#prng = prng;
    // A random start, so that nodes that start together do not send at the same moments.
    this.#extraMs = nowMs + Math.floor(prng.unit() * Math.min(SOON_MS, intervalMs));
  }

  get dueMs(): number {
    const dueMs = Math.min(this.#extraMs, this.#retryMs, this.#routineMs);
    assert(dueMs < NEVER, 'a next exchange is always planned');
    return this.#intervalMs > 0 ? dueMs : NEVER;
  }

  /** Takes the exchange that is due, and plans the next. */
  take(nowMs: number, slowdownMax: number): 'routine' | 'extra' {
    assert(nowMs >= this.dueMs, 'an exchange is taken only when it is due');
    const reason = this.#extraMs === NEVER ? 'routine' : 'extra';
    this.#extraMs = NEVER;
    this.#retryMs = NEVER;
    this.slowdown = this.#hasChanged ? 1 : Math.min(slowdownMax, 2 * this.slowdown);
    this.#hasChanged = false;
    this.#routineMs = nowMs + this.#pauseMs();
    return reason;
  }

  /** True when the exchange that begins now has to compare all records. */
  takeFull(): boolean {
    const isFull = this.#wantsFull;
    this.#wantsFull = false;
    return isFull;
  }

  now(nowMs: number): void {
    this.#extraMs = Math.min(this.#extraMs, nowMs);
  }

  fullNow(nowMs: number): void {
    this.#wantsFull = true;
    this.now(nowMs);
  }

  /** Asks for another exchange unless one completes first. The delay doubles with each call. */
  retryUnlessComplete(nowMs: number): void {
    this.#retryMs = nowMs + SOON_MS * 2 ** this.#retries++;
  }

  /** Asks for an exchange one to two seconds after this turn. */
  soon(): void {
    this.#wantsSoon = this.#intervalMs > 0;
  }

  /** Call this at the end of each turn, with the map's checksum. */
  endTurn(nowMs: number, checksum: number): void {
    if (checksum !== this.#checksum) this.noteChange(nowMs);
    this.#checksum = checksum;
    if (this.#wantsSoon && this.#extraMs > nowMs + 2 * SOON_MS)
      this.#extraMs = nowMs + Math.floor(SOON_MS * (1 + this.#prng.unit()));
    this.#wantsSoon = false;
  }

  /** Returns to the configured interval. */
  noteChange(nowMs: number): void {
    this.#hasChanged = true;
    if (this.slowdown === 1) return;
    this.slowdown = 1;
    this.#routineMs = Math.min(this.#routineMs, nowMs + this.#pauseMs());
  }

  /** When the peers have doubled, most of them have missed our latest records. */
  notePeerCount(count: number): void {
    const hasDoubled = count > 2 * this.#fewestPeers;
    if (hasDoubled) this.soon();
    if (hasDoubled || count < this.#fewestPeers) this.#fewestPeers = count;
  }

  noteFinished(nowMs: number, { needsFull, isOpener, isComplete, stats }: ExchangeReport): void {
    this.#wantsFull ||= needsFull;
    if (isComplete) this.#retryMs = NEVER;
    if (!isOpener) return;
    if (!isComplete) this.noteChange(nowMs);
    // Replicas with different secrets ask for a full comparison every time, so only the first request is urgent.
    this.#inconclusive = this.#wantsFull ? this.#inconclusive + 1 : 0;
    if (stats.entriesApplied + stats.entriesSent + stats.entriesObsolete > 0 || this.#inconclusive === 1) this.soon();
  }

  /** A random time between 0.75 and 1.25 intervals, so that nodes do not act at the same moments. */
  #pauseMs(): number {
    return Math.floor(this.slowdown * this.#intervalMs * (0.75 + this.#prng.unit() / 2));
  }
}
