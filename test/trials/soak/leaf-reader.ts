import { encodeMixed, type LeafRequest, parseMixed } from '../../../src/cluster/leaf/request.ts';
import { textOf } from '../../../src/core/util/bytes.ts';
import { FRAME } from '../../../src/features/layers/leaves/message.ts';
import type { SimLeaf } from '../../../src/lab/sim/node/sim-leaf.ts';
import type { Model } from './model.ts';

/** The time limit of a request, ms. A Leaf has the same. */
const ANSWER_MS = 10_000;

/** Sends a request as a Leaf does. Rejects with the code and the text of its error. */
export function askCore(leaf: SimLeaf, request: LeafRequest, ...data: Uint8Array[]): Promise<Uint8Array> {
  return new Promise((resolve, reject) =>
    leaf.act((engine, nowMs) =>
      engine.request(nowMs, FRAME.ask, [encodeMixed(request, ...data)], ANSWER_MS, (isDone, answer) =>
        isDone && answer ? resolve(answer.slice()) : reject(new Error(answer ? textOf(answer) : 'ERR_TIMEOUT')),
      ),
    ),
  );
}

export async function readThrough(leaf: SimLeaf, map: string, key: string): Promise<string | undefined> {
  const { head, bytes } = parseMixed(await askCore(leaf, { do: 'get', map, key }));
  return head === true ? textOf(bytes) : undefined;
}

/** A leaf that reads one key after the other, and checks each result against the Model. */
export class LeafReader {
  readonly leaf: SimLeaf;
  /** The running read, with all values that the model has allowed since it began. */
  #read: { readonly model: Model; readonly id: string; readonly allowed: Set<string | undefined> } | undefined;
  #mayFail = false;

  constructor(leaf: SimLeaf) {
    this.leaf = leaf;
  }

  get isReading(): boolean {
    return this.#read !== undefined;
  }

  /** Rejects when the result is wrong. `key` must have no TTL. */
  async read(map: string, key: string, model: Model): Promise<void> {
    const allowed = new Set<string | undefined>();
    this.#read = { model, id: `shared/${key}`, allowed };
    this.#mayFail = false;
    const result = await readThrough(this.leaf, map, key).catch((error: Error) => error);
    this.#read = undefined;
    if (result instanceof Error ? this.#mayFail : allowed.has(result)) return;
    const expected = [...allowed].map(String).join(' or ');
    throw new Error(`leaf: ${this.leaf.name} has read ${result} from ${key} of ${map}, expected ${expected}`);
  }

  /** Call this after each step of the workload. */
  observe(nowMs: number): void {
    const read = this.#read;
    for (const value of read?.model.allowed(read.id, nowMs, 0) ?? []) read?.allowed.add(value);
  }

  /** Allows the running read to fail, but still not to return a wrong value. */
  excuse(): void {
    this.#mayFail = true;
  }
}
