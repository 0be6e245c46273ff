/** What work() of hearsay/jobs returns. */
interface Worker {
  close(): Promise<void>;
}

/** The open workers of hearsay/jobs at one member, which its end closes. Without any, the methods return undefined. */
export class JobWorkers {
  readonly #retirements = new Map<Worker, () => Promise<void>>();

  /** Returns a function that removes the worker. */
  add(worker: Worker, retire: () => Promise<void>): () => void {
    this.#retirements.set(worker, retire);
    return () => void this.#retirements.delete(worker);
  }

  has(worker: unknown): boolean {
    return this.#retirements.has(worker as Worker);
  }

  /** From now on, they take only this member's own jobs. Resolves when the jobs that ran before have finished. */
  retire(): Promise<unknown> | undefined {
    return this.#retirements.size > 0
      ? Promise.all([...this.#retirements.values()].map((retire) => retire()))
      : undefined;
  }

  close(): Promise<unknown> | undefined {
    return this.#retirements.size > 0
      ? Promise.all([...this.#retirements.keys()].map((one) => one.close()))
      : undefined;
  }
}
