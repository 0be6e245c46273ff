import type { StorePort } from '../../core/util/actor-hooks.ts';
import { LatencyRecorder } from '../../core/util/latency.ts';
import type { Context } from './context.ts';
import { PROBLEM_CHARACTERS } from './messages.ts';
import { STORAGE } from './storage.ts';

/**
 * Tracks whether a host is on standby, which means that it leaves the shards to other hosts if there are any. A host is
 * on standby until its `minUptimeMs` has elapsed, and while its store is failing.
 *
 * In both cases it announces a `warmUpMs` above 0 (1 for a failing store).
 */
export class Standby implements StorePort {
  storeError: string | undefined;
  /** undefined until the store has been used. */
  storeLatency: LatencyRecorder | undefined;
  /** The host's `minUptimeMs` until that time has elapsed, then 0. */
  warmUpMs: number;
  readonly #context: Context;

  constructor(context: Context, minUptimeMs: number) {
    this.#context = context;
    this.warmUpMs = Math.ceil(minUptimeMs);
    if (this.warmUpMs > 0) context.after(this.warmUpMs, () => this.endWarmUp());
  }

  endWarmUp(): void {
    this.warmUpMs = 0;
    this.#announce();
  }

  setError(message: string | undefined): void {
    if (message !== undefined)
      this.warn('lost', `this host cannot use its store, and leaves its shards to hosts that can: ${message}`);
    this.storeError = message?.slice(0, PROBLEM_CHARACTERS);
    this.#announce();
  }

  setIdentity(identity: number): boolean {
    const context = this.#context;
    const storage = STORAGE.store + identity;
    if (storage !== context.record.storage && !context.isStopped) context.announce({ storage });
    return context.hosts.view.matches(context.record);
  }

  observe(ms: number): void {
    this.storeLatency ??= new LatencyRecorder();
    this.storeLatency.add(ms);
  }

  warn(kind: string, message: string, error?: unknown): void {
    const fields = error === undefined ? {} : { err: error };
    if (!this.#context.isStopped) this.#context.warn('HEARSAY_STORE_FAILED', `store ${kind}`, message, fields);
  }

  random(): number {
    return this.#context.prng.unit();
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#context.after(ms, resolve));
  }

  soon(run: () => void): void {
    this.#context.clock.soon(run);
  }

  #announce(): void {
    const context = this.#context;
    const warmUpMs = this.warmUpMs || Number(this.storeError !== undefined);
    if (warmUpMs !== context.record.warmUpMs && !context.isStopped) context.announce({ warmUpMs });
  }
}
