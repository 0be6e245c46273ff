import type { ShardClock } from '../index.ts';
import type { StorePort } from '../util/actor-hooks.ts';
import { errorMessage } from '../util/error-message.ts';

/** A host whose probes have failed for this long gives its shards up, ms. */
const FAILING_MS = 1000;
const PROBE_PAUSE_MS = 250;
/** A host takes shards for this long after a probe, ms. Below FAILING_MS, so an outage for all moves no shard. */
const VERIFIED_MS = 500;

/** Tells a store that a host has lost from one that fails only some operations, as with a locked row. */
export class StoreHealth {
  readonly #port: StorePort;
  readonly #clock: ShardClock;
  readonly #operation: () => Promise<void>;
  #workedMs = Number.NEGATIVE_INFINITY;
  #isProbing = false;

  constructor(port: StorePort, clock: ShardClock, operation: () => Promise<void>) {
    this.#port = port;
    this.#clock = clock;
    this.#operation = operation;
  }

  /** True when the store has just worked. Otherwise it is probed. */
  check(): boolean {
    if (this.#clock.now() - this.#workedMs < VERIFIED_MS) return true;
    this.probe();
    return false;
  }

  /** Probes until the store works. */
  probe(): void {
    if (!this.#isProbing) void this.#probeUntilWorking();
  }

  async #probeUntilWorking(): Promise<void> {
    this.#isProbing = true;
    for (const beganMs = this.#clock.now(); this.#isProbing; ) {
      try {
        await this.#operation();
        this.#isProbing = false;
      } catch (error) {
        if (this.#clock.now() - beganMs >= FAILING_MS) this.#port.setError(errorMessage(error));
        await this.#port.pause(PROBE_PAUSE_MS);
      }
    }
    this.#workedMs = this.#clock.now();
    this.#port.setError(undefined);
  }
}
