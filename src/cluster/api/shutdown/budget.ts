// The time that the entries of `close` have. The defaults fit into Docker's 10 s although streams are open.
import type { Clock } from '../../../core/util/clock.ts';

export const ENTRY_MS = 10_000;
/** How long WebSockets may stay open by default, ms. The rest of the 10 s is for later entries that save data. */
const WEB_SOCKET_MS = 5500;
const STREAM_SHARE = 0.8;
/** The time for an entry to end its connections before they are cut, and for its server to close after that, ms. */
export const PARTING_MS = 500;
/** A stream ends after this silence, ms. */
export const SILENCE_MS = 3000;

/** All in ms from the start of a server's drain. */
export interface DrainLimits {
  /** How long WebSockets and event streams may stay open. */
  readonly webSocketMs: number;
  readonly eventStreamMs: number;
  /** From when on silence ends an event stream. Until then, it may be a pause before a result. */
  readonly silentEventStreamMs: number;
  /** How long running requests delay a framework's close(); `shardsMs` if no other host has taken this node's shards. */
  readonly requestMs: number;
  readonly shardsMs: number;
}

/** The entries share `timeoutMs`, and the time between them does not count. Without it, each has its own time. */
export class Budget {
  /** What is left of `timeoutMs`: Infinity if that is 0, and undefined if it was not given. */
  sharedMs: number | undefined;
  readonly #timeoutMs: number | undefined;
  /** The time since the load balancer has had its `delayMs`. */
  readonly #elapsedMs: () => number;

  constructor(clock: Clock, timeoutMs: number | undefined, delayMs: number) {
    const startMs = clock.now() + delayMs;
    this.#elapsedMs = () => clock.now() - startMs;
    this.#timeoutMs = timeoutMs;
    this.sharedMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : timeoutMs;
  }

  /** The limit that applies to an entry, as a warning names it. */
  get limitMs(): number {
    return this.#timeoutMs ?? ENTRY_MS;
  }

  get drainLimits(): DrainLimits {
    const shardsMs = this.#timeoutMs ? 0 : ENTRY_MS - PARTING_MS;
    if (this.sharedMs === undefined) {
      const until = (ms: number): number => Math.max(SILENCE_MS, ms - this.#elapsedMs());
      const ms = until(STREAM_SHARE * ENTRY_MS);
      return { webSocketMs: until(WEB_SOCKET_MS), eventStreamMs: ms, silentEventStreamMs: ms, requestMs: ms, shardsMs };
    }
    // Busy WebSockets and long polls never end by themselves, so they get a limit also where there is no deadline.
    const ms = STREAM_SHARE * (this.#timeoutMs ? this.sharedMs : ENTRY_MS);
    const silentEventStreamMs = STREAM_SHARE * this.sharedMs;
    return { webSocketMs: ms, eventStreamMs: Number.POSITIVE_INFINITY, silentEventStreamMs, requestMs: ms, shardsMs };
  }

  spend(ms: number): void {
    if (this.sharedMs !== undefined) this.sharedMs = Math.max(1, this.sharedMs - Math.max(0, ms));
  }

  onLate(): void {
    if (this.sharedMs !== undefined) this.sharedMs = 0;
  }
}
