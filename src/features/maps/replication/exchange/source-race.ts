/**
 * A download runs this long before its first race, ms. The pause doubles with each race, and the
 * download must have as much time left.
 */
const FIRST_RACE_MS = 1000;
/** A source whose batches follow each other within this time is fast enough, ms. */
const FAST_MS = 20;
/** A rival has this share of the time that the source took for its last batch. */
const RIVAL_SHARE = 0.75;
/** When one of the source's next few batches takes this many times as long, the slow link is our own. */
const SHARED_LINK = { batches: 4, factor: 1.5 };

/** A message of the source, which a rival has to match. */
export interface Batch {
  readonly bytes: number;
  /** How long we have waited for it with nothing else to apply, ms. */
  readonly waitedMs: number;
}

/**
 * Finds out whether another member can serve a long download faster than its source. The source goes on meanwhile. A
 * rival that loses is stopped during its first batch, so a race costs one batch at most.
 */
export class SourceRace<Exchange> {
  /** The number of races so far. */
  count = 0;
  rival: Exchange | undefined;
  /** What the source's last batch took before the latest race, ms. A rival's batch can delay the source by as much. */
  batchMs = 0;
  #nextMs: number;
  #endMs = 0;
  #bytesLeft = 0;

  constructor(nowMs: number) {
    this.#nextMs = nowMs + FIRST_RACE_MS;
  }

  /** When the rival has lost. */
  get dueMs(): number {
    return this.rival ? this.#endMs : Number.POSITIVE_INFINITY;
  }

  /** Notes a batch of the source, which needs `leftMs` more. Returns true when a race begins, whose rival the caller has to open. */
  noteBatch(nowMs: number, { bytes, waitedMs }: Batch, leftMs: number): boolean {
    const followsRace = this.count > 0 && nowMs < this.#endMs + SHARED_LINK.batches * this.batchMs;
    if (followsRace && waitedMs > SHARED_LINK.factor * this.batchMs) this.#nextMs = Number.POSITIVE_INFINITY;
    const pauseMs = FIRST_RACE_MS * 2 ** this.count;
    if (this.rival || nowMs < this.#nextMs || waitedMs < FAST_MS || leftMs < pauseMs) return false;
    this.count++;
    this.#nextMs = nowMs + pauseMs;
    this.#endMs = nowMs + Math.ceil(RIVAL_SHARE * waitedMs);
    this.#bytesLeft = bytes;
    this.batchMs = waitedMs;
    return true;
  }

  /** Notes a message of the rival. Returns true when it has won. */
  noteRival(bytes: number): boolean {
    this.#bytesLeft -= bytes;
    return this.#bytesLeft <= 0;
  }
}
