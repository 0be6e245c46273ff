/** When more events than this wait about one member, they stop waiting for its messages. */
const HELD_MAX = 256;

interface Held {
  readonly type: string;
  emit(): void;
}

/**
 * Keeps a member's 'leave' or 'dead', and its later events, from the listeners until they have got its earlier messages.
 * For each lane with such messages, a `hold` precedes the event, and a `release` follows the messages in their lane.
 */
export class HeldEvents {
  /** By member, in order: the events, and the number of a lane for each `hold`. */
  readonly #queues = new Map<string, (Held | number)[]>();

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  has(member: string): boolean {
    return this.#queues.has(member);
  }

  add(member: string, entry: Held | number): void {
    const queue = this.#queues.get(member) ?? [];
    this.#queues.set(member, queue);
    if (queue.push(entry) > HELD_MAX) this.#emit(member, queue.length);
  }

  release(member: string, lane: number): void {
    const queue = this.#queues.get(member) ?? [];
    if (queue.includes(lane)) queue.splice(queue.indexOf(lane), 1);
    const next = queue.findIndex((entry) => typeof entry === 'number');
    this.#emit(member, next < 0 ? queue.length : next);
  }

  /** Call this before a message is delivered. If its sender had returned by then, that 'join' cannot wait longer. */
  beforeMessage(member: string, lane: number): void {
    const queue = this.#queues.get(member);
    if (!queue) return;
    const earlier = queue.includes(lane) ? queue.slice(0, queue.indexOf(lane)) : queue;
    this.#emit(member, 1 + earlier.findLastIndex((entry) => typeof entry !== 'number' && entry.type === 'join'));
  }

  /** Emits everything, because the node has stopped and no `release` can follow. */
  flush(): void {
    for (const [member, { length }] of this.#queues) this.#emit(member, length);
  }

  /** Emits the events among a member's first `count` entries. */
  #emit(member: string, count: number): void {
    const queue = this.#queues.get(member) ?? [];
    const entries = queue.splice(0, count);
    queue.unshift(...entries.filter((entry) => typeof entry === 'number'));
    if (queue.length === 0) this.#queues.delete(member);
    emitAll(entries.filter((entry) => typeof entry !== 'number'));
  }
}

/** A listener that throws does not cost the remaining events. */
function emitAll([first, ...rest]: readonly Held[]): void {
  try {
    first?.emit();
  } finally {
    if (rest.length > 0) emitAll(rest);
  }
}
