/** An exchange is a download when it brings at least this many records, or is about to. */
export const DOWNLOAD_RECORDS = 64;
/** A download that brings no new record for this long, ms, holds nothing up any more. */
const DOWNLOAD_STALLED_MS = 1000;

/**
 * Lets a replica that lacks many records fetch them from one member. Exchanges that begin meanwhile wait, because each
 * of them would bring the same records again. Afterwards they find only what that member lacked.
 */
export class Download<Exchange extends { readonly peer: string }> {
  /** When the download last brought records. */
  progressMs = Number.NEGATIVE_INFINITY;
  #current: Exchange | undefined;
  readonly #waiting = new Set<Exchange>();

  /** When takeReleased() has exchanges to return. */
  get dueMs(): number {
    return this.#waiting.size > 0 ? this.progressMs + DOWNLOAD_STALLED_MS : Number.POSITIVE_INFINITY;
  }

  /** The exchange that is downloading. */
  current(nowMs: number): Exchange | undefined {
    return nowMs < this.progressMs + DOWNLOAD_STALLED_MS ? this.#current : undefined;
  }

  noteProgress(nowMs: number, exchange: Exchange): void {
    this.#current = this.current(nowMs) ?? exchange;
    if (this.#current === exchange) this.progressMs = nowMs;
  }

  hold(exchange: Exchange): void {
    this.#waiting.add(exchange);
  }

  holds(exchange: Exchange): boolean {
    return this.#waiting.has(exchange);
  }

  noteEnd(exchange: Exchange): void {
    this.#waiting.delete(exchange);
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
}
