import { Prng } from '../../../core/util/prng.ts';
import { type CallId, DELETED, nameOf, type Operation, type ProcessId } from './program.ts';

/**
 * The sizes from which a broadcast's size is drawn. All fit into one packet except the last, which is sent in parts.
 */
const BROADCAST_BYTES = [0, 0, 0, 0, 0, 0, 0, 900, 900, 20_000] as const;
/** How many broadcasts a process sends in one turn. All but the first travel together as a batch. */
const BURSTS = [1, 1, 1, 1, 3, 6] as const;
const FIRST_PORT = 8000;
const PORTS = 1000;

interface Key {
  version: number;
  /** The only process that may write this key until the next checkpoint, so that its versions are totally ordered. */
  writer: ProcessId | undefined;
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

  /** The next operations of `processId`, for one turn. `processIds` are all running processes. */
  next(processId: ProcessId, processIds: readonly ProcessId[]): Operation[] {
    const roll = this.#random.below(20);
    if (roll < 7) return [this.#write(processId)];
    if (roll < 8) return [{ kind: 'count' }];
    if (roll < 11) return [{ kind: 'ask', id: this.#id(processId) }];
    if (roll < 15)
      return Array.from({ length: this.pick(BURSTS) }, () => ({
        kind: 'broadcast',
        id: this.#id(processId),
        bytes: this.pick(BROADCAST_BYTES),
        isOrdered: roll < 13,
      }));
    if (roll < 19)
      return [{ kind: 'send', id: this.#id(processId), to: [nameOf(this.pick(processIds))], isReliable: roll < 17 }];
    return [this.register(processId)];
  }

  register(processId: ProcessId): Operation {
    return { kind: 'register', id: this.#id(processId), port: FIRST_PORT + (this.#count % PORTS) };
  }

  rotate(processId: ProcessId, key: string, isHealthy: boolean): Operation & { readonly id: CallId } {
    return { kind: 'rotate', id: this.#id(processId), key, isHealthy };
  }

  /**
   * Returns the operations of a roll call: `processId` contacts all other processes by ask, by broadcast, and by
   * unreliable and reliable send.
   */
  rollCall(processId: ProcessId, processIds: readonly ProcessId[]): (Operation & { readonly id: CallId })[] {
    const to = processIds.filter((other) => other !== processId).map(nameOf);
    return [
      { kind: 'ask', id: this.#id(processId) },
      { kind: 'broadcast', id: this.#id(processId), bytes: 0, isOrdered: false },
      { kind: 'send', id: this.#id(processId), to, isReliable: false },
      { kind: 'send', id: this.#id(processId), to, isReliable: true },
    ];
  }

  /** Call this when all members agree on these versions of the keys. Any member may then become a key's next writer. */
  onAgreed(versions: Readonly<Record<string, number>>): void {
    for (const [name, key] of this.#keys) {
      if (name in versions) key.writer = undefined;
      else this.#keys.delete(name);
    }
  }

  #write(processId: ProcessId): Operation {
    const writable = [...this.#keys].filter(([, { writer = processId }]) => writer === processId);
    const isNew = writable.length === 0 || this.#random.below(3) === 0;
    const [name, key] = isNew ? [`k${++this.#count}`, { version: 0, writer: processId }] : this.pick(writable);
    key.writer = processId;
    key.version = !isNew && this.#random.below(3) === 0 ? DELETED : key.version + 1;
    if (key.version === DELETED) this.#keys.delete(name);
    else this.#keys.set(name, key);
    return { kind: 'write', key: name, version: key.version };
  }

  #id(processId: ProcessId): CallId {
    return `${processId}/${++this.#count}`;
  }
}
