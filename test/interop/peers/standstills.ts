import { Worker } from 'node:worker_threads';

/** A pause of the whole machine that is shorter than this harms no member. */
const HARMFUL_MS = 300;
/** Members suspect each other, and refute, within this time after the machine goes on. */
const AFTERMATH_MS = 8000;

/** A thread that only sleeps. When it wakes up late, nobody got a processor. */
const SLEEPER = `
  const { parentPort } = require('node:worker_threads');
  const cell = new Int32Array(new SharedArrayBuffer(4));
  for (let last = Date.now(); ; ) {
    Atomics.wait(cell, 0, 0, 20);
    const now = Date.now();
    if (now - last > ${HARMFUL_MS}) parentPort.postMessage({ from: last, to: now });
    last = now;
  }
`;

/**
 * The times at which this whole machine stood still, as shared virtual machines do. The members of a cluster
 * are right when they suspect each other then.
 */
export class Standstills {
  readonly #sleeper = new Worker(SLEEPER, { eval: true });
  readonly #seen: { readonly from: number; readonly to: number }[] = [];

  constructor() {
    this.#sleeper.on('message', (pause: { from: number; to: number }) => this.#seen.push(pause));
    this.#sleeper.unref();
  }

  get count(): number {
    return this.#seen.length;
  }

  /** True when what happened at this time may be the result of a standstill. */
  explains(atMs: number): boolean {
    return this.#seen.some(({ from, to }) => atMs >= from && atMs <= to + AFTERMATH_MS);
  }

  async end(): Promise<void> {
    await this.#sleeper.terminate();
  }
}
