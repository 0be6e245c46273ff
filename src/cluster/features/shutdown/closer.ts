import { inspect } from 'node:util';
import { type Clock, TIMER_MS_MAX } from '../../../core/util/clock.ts';
import { within } from '../../../core/util/deadline.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import type { Entry } from './closables.ts';
import { SILENCE_MS, type StreamLimits, SWEEP_MS } from './streams.ts';

/** The time for each entry of `close`, unless `timeoutMs` limits them together, ms. */
const ENTRY_MS = 10_000;
/** Streams end after this share of that time. So a default shutdown fits into Docker's 10 s although they are open. */
const STREAM_SHARE = 0.8;
/** The time for a server to close after its connections were cut, ms. */
const PARTING_MS = 500;

export interface CloserPort {
  readonly clock: Clock;
  warn(entry: string, message: string): void;
  onError(error: unknown): void;
}

/**
 * Drains and closes the entries of `close` within their time. They share `timeoutMs`, and the time between them does
 * not count. Without it, each has ENTRY_MS, until two have been late.
 */
export class Closer {
  readonly #port: CloserPort;
  readonly #timeoutMs: number | undefined;
  /** When the load balancer has had its `delayMs`. */
  readonly #startMs: number;
  readonly #givenUp = new Set<Entry>();
  /** Undefined while each entry has its own time. */
  #sharedMs: number | undefined;

  constructor(port: CloserPort, timeoutMs: number | undefined, delayMs: number) {
    this.#port = port;
    this.#timeoutMs = timeoutMs;
    this.#startMs = port.clock.now() + delayMs;
    this.#sharedMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : timeoutMs;
  }

  /** What is left of `timeoutMs`, if that was given. */
  get leftMs(): number | undefined {
    return this.#timeoutMs === undefined ? undefined : this.#sharedMs;
  }

  async drain(entry: Entry, finishWork: () => Promise<void>): Promise<void> {
    const [leftMs, warn] = [this.#sharedMs, (what: string): void => this.#warn(entry, what)];
    let streamsMs = 0;
    const onOnlyStreams = (): void => {
      streamsMs += SWEEP_MS;
    };
    const drained = entry.drain(this.#streamLimits, { warn, onOnlyStreams, finishWork });
    if (await this.#wait(entry, drained)) {
      if (this.#sharedMs !== 0) await within(this.#port.clock, PARTING_MS, drained);
      // The wait for streams must not take the time of the later entries, which may save data.
    } else if (leftMs !== undefined) this.#sharedMs = Math.min(leftMs, (this.#sharedMs as number) + streamsMs);
  }

  async close(entry: Entry): Promise<void> {
    await this.#wait(entry, entry.close());
  }

  get #streamLimits(): StreamLimits {
    if (this.#timeoutMs === undefined) {
      const ms = Math.max(SILENCE_MS, this.#startMs + STREAM_SHARE * ENTRY_MS - this.#port.clock.now());
      return { webSocketMs: ms, eventStreamMs: ms, silentEventStreamMs: ms };
    }
    // A WebSocket that never falls silent must end before the deadline, and also where there is none.
    const webSocketMs = STREAM_SHARE * (this.#timeoutMs > 0 ? (this.#sharedMs as number) : ENTRY_MS);
    const silentEventStreamMs = STREAM_SHARE * (this.#sharedMs as number);
    return { webSocketMs, eventStreamMs: Number.POSITIVE_INFINITY, silentEventStreamMs };
  }

  /** Resolves with true when it has given the work up. */
  async #wait(entry: Entry, work: Promise<void>): Promise<boolean> {
    const { clock, onError } = this.#port;
    const [beganMs, leftMs] = [clock.now(), this.#sharedMs ?? ENTRY_MS];
    const ended = work.catch((error: unknown) => {
      this.#warn(entry, `has failed: ${inspect(error)}`);
      onError(error);
    });
    if (leftMs > 0 && (await within(clock, leftMs > TIMER_MS_MAX ? 0 : leftMs, ended))) {
      if (this.#sharedMs !== undefined) this.#sharedMs = Math.max(1, leftMs - (clock.now() - beganMs));
      return false;
    }
    if (this.#timeoutMs !== undefined || this.#givenUp.size > 0) this.#sharedMs = 0;
    if (leftMs === 0 && this.#givenUp.has(entry)) return true;
    const limitMs = this.#timeoutMs ?? ENTRY_MS;
    const cut = entry.isServer ? `, with ${entry.cut()}` : '';
    const what = leftMs > 0 ? `is given up after ${limitMs} ms` : 'is started but not awaited, because the time is up';
    this.#warn(entry, what + cut);
    if (this.#givenUp.size === 0)
      onError(new HearsayError('ERR_TIMEOUT', `shutdown: ${entry.name} has not finished within ${limitMs} ms`));
    this.#givenUp.add(entry);
    return true;
  }

  #warn({ name }: Entry, what: string): void {
    this.#port.warn(name, `${name} ${what}`);
  }
}
