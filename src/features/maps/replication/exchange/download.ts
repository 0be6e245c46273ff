/** An exchange is a download when it brings at least this many records, or is about to. */
export const DOWNLOAD_RECORDS = 64;
/** A download that brings no new record for this long, ms, holds nothing up any more. */
const DOWNLOAD_STALLED_MS = 1000;

interface Source {
  readonly peer: string;
  readonly beganMs: number;
  /** The number of new records that it has brought. */
  readonly applied: number;
  readonly conversation: { readonly lacking?: number };
}

interface DownloadPort<Exchange> {
  /** Opens the exchange for a download's race with this number, unless the source is the only holder. */
  openRival(nowMs: number, source: string, race: number): Exchange | undefined;
  /** Stops the exchange that has lost a race. */
  stop(nowMs: number, loser: Exchange): void;
}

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
interface Batch {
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

/**
 * Lets a replica that lacks many records fetch them from one member. Exchanges that begin meanwhile wait, because each
 * of them would bring the same records again. Afterwards they find only what that member lacked. A source that is
 * slower than another member is replaced (SourceRace).
 */
export class Download<Exchange extends Source> {
  /** When the download last brought records. */
  progressMs = Number.NEGATIVE_INFINITY;
  /** When a download was last complete. */
  completedMs = Number.NEGATIVE_INFINITY;
  readonly #port: DownloadPort<Exchange>;
  #current: Exchange | undefined;
  #race = new SourceRace<Exchange>(0);
  readonly #waiting = new Set<Exchange>();

  constructor(port: DownloadPort<Exchange>) {
    this.#port = port;
  }

  /** When tick() or takeReleased() is due. */
  get dueMs(): number {
    return Math.min(this.#race.dueMs, this.#waiting.size > 0 ? this.#stalledMs : Number.POSITIVE_INFINITY);
  }

  get #stalledMs(): number {
    return this.progressMs + DOWNLOAD_STALLED_MS + this.#race.batchMs;
  }

  /** The exchange that is downloading. */
  current(nowMs: number): Exchange | undefined {
    return nowMs < this.#stalledMs ? this.#current : undefined;
  }

  isRival(exchange: Exchange): boolean {
    return this.#race.rival === exchange;
  }

  noteProgress(nowMs: number, exchange: Exchange): void {
    if (!this.current(nowMs) && this.#current !== exchange) this.#follow(nowMs, exchange);
    if (this.#current === exchange) this.progressMs = nowMs;
  }

  /** Notes a message that has arrived. `wasIdle` is true when all earlier ones of the exchange have been handled. */
  noteMessage(nowMs: number, exchange: Exchange, bytes: number, wasIdle: boolean): void {
    const [source, race] = [this.current(nowMs), this.#race];
    if (exchange === race.rival && race.noteRival(bytes)) {
      this.#follow(nowMs, exchange);
      if (source) this.#port.stop(nowMs, source);
    } else if (exchange === source && wasIdle) {
      const batch = { bytes, waitedMs: nowMs - this.progressMs };
      if (race.noteBatch(nowMs, batch, leftMsOf(this.progressMs, source) - batch.waitedMs))
        race.rival = this.#port.openRival(nowMs, source.peer, race.count - 1);
    }
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#race.dueMs) this.#stopRival(nowMs);
  }

  hold(exchange: Exchange): void {
    this.#waiting.add(exchange);
  }

  holds(exchange: Exchange): boolean {
    return this.#waiting.has(exchange);
  }

  noteEnd(exchange: Exchange): void {
    this.#waiting.delete(exchange);
    if (this.isRival(exchange)) this.#race.rival = undefined;
    if (this.#current === exchange) this.#current = undefined;
  }

  /** Returns the waiting exchanges, once the download has ended or stalled. Those of a stalled source come last. */
  takeReleased(nowMs: number): Exchange[] {
    if (this.#waiting.size === 0 || this.current(nowMs)) return [];
    const rank = ({ peer }: Exchange): number => Number(peer === this.#current?.peer);
    const released = [...this.#waiting].sort((a, b) => rank(a) - rank(b));
    this.#waiting.clear();
    return released;
  }

  #follow(nowMs: number, source: Exchange): void {
    if (!this.isRival(source)) this.#stopRival(nowMs);
    this.#current = source;
    this.#race = new SourceRace(nowMs);
    this.progressMs = nowMs;
  }

  #stopRival(nowMs: number): void {
    const { rival } = this.#race;
    if (rival) this.#port.stop(nowMs, rival);
  }
}

/** Estimates how long a download goes on after `atMs`, ms. Infinity when the number of its records is unknown. */
function leftMsOf(atMs: number, { beganMs, applied, conversation }: Source): number {
  const left = (conversation.lacking ?? 0) - applied;
  return left < 0 ? Number.POSITIVE_INFINITY : (left * (atMs - beganMs)) / Math.max(1, applied);
}
