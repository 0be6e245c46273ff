import type { ShardClock } from '../index.ts';
import type { StorePort } from '../util/actor-hooks.ts';
import { errorMessage } from '../util/error-message.ts';

/** A host whose probes have failed for this long gives its shards up, ms. */
const FAILING_MS = 1000;
const PROBE_PAUSE_MS = 250;
/**
 * A successful probe lets a host take shards for this long, ms. It is below FAILING_MS, so that an outage which affects
 * all hosts moves no shard.
 */
const VERIFIED_MS = 500;

/**
 * Distinguishes a store that this host cannot use at all from one that fails only some operations, as with a locked
 * row.
 */
export class StoreHealth {
  readonly #port: StorePort;
  readonly #clock: ShardClock;
  readonly #operation: () => Promise<void>;
  #workedMs = Number.NEGATIVE_INFINITY;
  /** The outcome of the first probe of the present series. */
  #firstProbe: Promise<boolean> | undefined;

  constructor(port: StorePort, clock: ShardClock, operation: () => Promise<void>) {
    this.#port = port;
    this.#clock = clock;
    this.#operation = operation;
  }

  /** Whether the store works. The caller waits for the probe, because the result could expire before it asks again. */
  check(): boolean | Promise<boolean> {
    return this.#clock.now() - this.#workedMs < VERIFIED_MS || this.probe();
  }

  /** Probes until the store works. Resolves with whether it did so at once. */
  probe(): Promise<boolean> {
    this.#firstProbe ??= new Promise((resolve) => void this.#probeUntilWorking(resolve));
    return this.#firstProbe;
  }

  async #probeUntilWorking(onOutcome: (hasWorked: boolean) => void): Promise<void> {
    for (const beganMs = this.#clock.now(); ; await this.#port.pause(PROBE_PAUSE_MS)) {
      try {
        await this.#operation();
        break;
      } catch (error) {
        onOutcome(false);
        if (this.#clock.now() - beganMs >= FAILING_MS) this.#port.setError(errorMessage(error));
      }
    }
    this.#firstProbe = undefined;
    this.#workedMs = this.#clock.now();
    this.#port.setError(undefined);
    onOutcome(true);
  }
}
