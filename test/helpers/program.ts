import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { Cluster } from 'hearsay';
import { onTestFinished } from 'vitest';
import { untilMembers } from './clusters.ts';

/** A member whose program has a thread of its own, so that a test can block it for as long as it needs. */
export class Program {
  readonly #worker: Worker;
  readonly #gate: Int32Array;

  private constructor(worker: Worker, gate: Int32Array) {
    this.#worker = worker;
    this.#gate = gate;
  }

  /** Joins `seed`, and stops after the test. */
  static async start(name: string, seed: Cluster, options: object = {}): Promise<Program> {
    const gate = new Int32Array(new SharedArrayBuffer(4));
    const all = { name, bind: '127.0.0.1:0', profile: 'local', seeds: [seed.self.address], ...options };
    const worker = new Worker(new URL('program-thread.mjs', import.meta.url), { workerData: { options: all, gate } });
    onTestFinished(async () => void (await worker.terminate()));
    await once(worker, 'message');
    await untilMembers(seed, (members) => members.some((member) => member.name === name));
    return new Program(worker, gate);
  }

  /** Runs the text of a function there. `state` lasts from call to call, and has the codes of `warnings`. */
  async run(step: (cluster: Cluster, state) => unknown) {
    this.#worker.postMessage(step.toString());
    return (await once(this.#worker, 'message'))[0];
  }

  /** Resolves, when its event loop is blocked, with a function that ends this. */
  async block(): Promise<() => Promise<unknown>> {
    Atomics.store(this.#gate, 0, 1);
    this.#worker.postMessage('block');
    await once(this.#worker, 'message');
    return () => {
      Atomics.store(this.#gate, 0, 0);
      Atomics.notify(this.#gate, 0);
      return this.run(() => undefined);
    };
  }
}
