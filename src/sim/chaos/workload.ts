import { Prng } from '../../util/prng.ts';
import { type CallId, DELETED, type Life, nameOf } from './history.ts';
import type { Operation } from './program.ts';

/** Sizes of broadcasts: most fit into a packet, and the last travels in parts. */
const BROADCAST_BYTES = [0, 0, 0, 0, 0, 0, 0, 900, 900, 20_000] as const;
const FIRST_PORT = 8000;
const PORTS = 1000;

interface Key {
  version: number;
  /** The only life that may write it until the next checkpoint, so that its versions have one order. */
  writer: Life | undefined;
}

/** Draws the operations of a chaos run. */
export class Workload {
  readonly #random: Prng;
  readonly #keys = new Map<string, Key>();
  #count = 0;

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T;
  }

  /** The next operation of `life`. `lives` are all running ones. */
  next(life: Life, lives: readonly Life[]): Operation {
    const roll = this.#random.below(20);
    if (roll < 7) return this.#write(life);
    if (roll < 8) return { kind: 'count' };
    if (roll < 11) return { kind: 'ask', id: this.#id(life) };
    if (roll < 15)
      return { kind: 'broadcast', id: this.#id(life), bytes: this.pick(BROADCAST_BYTES), isOrdered: roll < 13 };
    if (roll < 19) return { kind: 'send', id: this.#id(life), to: [nameOf(this.pick(lives))], isReliable: roll < 17 };
    return this.register(life);
  }

  register(life: Life): Operation {
    return { kind: 'register', id: this.#id(life), port: FIRST_PORT + (this.#count % PORTS) };
  }

  rotate(life: Life, key: string, isHealthy: boolean): Operation & { readonly id: CallId } {
    return { kind: 'rotate', id: this.#id(life), key, isHealthy };
  }

  /** Calls by which `life` reaches all others in each way. */
  rollCall(life: Life, lives: readonly Life[]): (Operation & { readonly id: CallId })[] {
    const to = lives.filter((other) => other !== life).map(nameOf);
    return [
      { kind: 'ask', id: this.#id(life) },
      { kind: 'broadcast', id: this.#id(life), bytes: 0, isOrdered: false },
      { kind: 'send', id: this.#id(life), to, isReliable: false },
      { kind: 'send', id: this.#id(life), to, isReliable: true },
    ];
  }

  /** All members have these versions, so anybody may write the next ones. */
  onAgreed(versions: Readonly<Record<string, number>>): void {
    for (const [name, key] of this.#keys) {
      if (name in versions) key.writer = undefined;
      else this.#keys.delete(name);
    }
  }

  #write(life: Life): Operation {
    const writable = [...this.#keys].filter(([, { writer = life }]) => writer === life);
    const isNew = writable.length === 0 || this.#random.below(3) === 0;
    const [name, key] = isNew ? [`k${++this.#count}`, { version: 0, writer: life }] : this.pick(writable);
    key.writer = life;
    key.version = !isNew && this.#random.below(3) === 0 ? DELETED : key.version + 1;
    if (key.version === DELETED) this.#keys.delete(name);
    else this.#keys.set(name, key);
    return { kind: 'write', key: name, version: key.version };
  }

  #id(life: Life): CallId {
    return `${life}/${++this.#count}`;
  }
}
