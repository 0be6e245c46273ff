const SWEEP_MS = 1000;
/** Every fifth sweep sends the heartbeats. */
const SWEEPS_PER_BEAT = 5;

/** A namespace, as far as it has periodic work. */
export interface Sweepable {
  /** Forgets the servers that have fallen silent, and sends a heartbeat if needed. Returns false once it is idle. */
  sweep(nowMs: number, isBeat: boolean): boolean;
}

/**
 * The one timer of a Socket.IO server. A single heartbeat keeps the server counted in all namespaces (see Servers), so
 * only those that have lately heard another server have periodic work. The timer does not keep the process alive.
 */
export class Heartbeats {
  readonly #awake = new Set<Sweepable>();
  readonly #timer: NodeJS.Timeout;

  constructor(beat: () => void) {
    let sweeps = 0;
    this.#timer = setInterval(() => {
      const isBeat = ++sweeps % SWEEPS_PER_BEAT === 0;
      const nowMs = performance.now();
      if (isBeat) beat();
      for (const namespace of this.#awake) if (!namespace.sweep(nowMs, isBeat)) this.#awake.delete(namespace);
    }, SWEEP_MS).unref();
  }

  get isIdle(): boolean {
    return this.#awake.size === 0;
  }

  wake(namespace: Sweepable): void {
    this.#awake.add(namespace);
  }

  forget(namespace: Sweepable): void {
    this.#awake.delete(namespace);
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}
