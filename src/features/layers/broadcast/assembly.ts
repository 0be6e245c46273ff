import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { allocUnsafe, COPIED_BYTES_MAX } from '../../../core/util/bytes.ts';
import { PART_BYTES, type Part, partCount } from './part.ts';

/** The maximum total size of the unfinished messages that a member keeps, bytes. */
export const ASSEMBLY_BYTES_MAX = 64 * 1024 * 1024;
/** The maximum number of unfinished messages, and also of finished messages whose ids are remembered. */
export const ASSEMBLIES_MAX = 1024;
/** If no part of a message arrives for this time, the message is given up. */
export const ASSEMBLY_MS = 20_000;

const COPIED = new Uint8Array(0);

interface Unfinished {
  /** The parts that have arrived. A part that was already copied into `whole` is an empty array here. */
  readonly parts: (Uint8Array | undefined)[];
  /**
   * The buffer for the whole message. It is allocated when the last part arrives, or earlier if copying all parts at
   * once would take too long.
   */
  whole?: Uint8Array;
  readonly size: number;
  missing: number;
  bytes: number;
  lastMs: number;
}

/** A message whose parts have all arrived. */
export interface Finished {
  /** Whether the program has received the message; undefined while the message waits for an earlier one. */
  isDelivered?: boolean;
}

/** Puts the parts of long messages together. */
export class Assembly {
  /** The unfinished messages by id, ordered by the arrival of each message's latest part. */
  readonly #unfinished = new Map<string, Unfinished>();
  /** The finished messages by id. The origin asks about one when its slowest receiver has it, which may take minutes. */
  readonly #finished = new BoundedMap<string, Finished>(ASSEMBLIES_MAX);
  readonly #onGivenUp: () => void;
  /** The total size of all unfinished messages. */
  bytes = 0;

  /** `onGivenUp` is called for each message that will never be whole. */
  constructor(onGivenUp: () => void) {
    this.#onGivenUp = onGivenUp;
  }

  /** When tick() is due. */
  get dueMs(): number {
    const [oldest] = this.#unfinished.values();
    return oldest === undefined ? Number.POSITIVE_INFINITY : oldest.lastMs + ASSEMBLY_MS;
  }

  /** Adds a part. Returns the whole message if this part was the last missing one. */
  add(nowMs: number, { first, index, size, bytes }: Part): Uint8Array | undefined {
    this.tick(nowMs);
    if (this.#finished.has(first)) return undefined;
    const one: Unfinished = this.#unfinished.get(first) ?? {
      parts: [],
      size,
      missing: partCount(size),
      bytes: 0,
      lastMs: nowMs,
    };
    if (one.parts[index] !== undefined || size !== one.size) return undefined;
    this.#unfinished.delete(first);
    while (this.bytes + bytes.length > ASSEMBLY_BYTES_MAX || this.#unfinished.size >= ASSEMBLIES_MAX)
      this.#giveUp(this.#unfinished.keys().next().value as string);
    this.#unfinished.set(first, one);
    one.parts[index] = bytes;
    one.missing--;
    one.bytes += bytes.length;
    one.lastMs = nowMs;
    this.bytes += bytes.length;
    if (one.missing === 0 || one.bytes >= COPIED_BYTES_MAX) copyParts(one);
    if (one.missing > 0) return undefined;
    this.#unfinished.delete(first);
    this.bytes -= one.bytes;
    this.#finished.set(first, {});
    return one.whole;
  }

  finished(id: string): Finished | undefined {
    return this.#finished.get(id);
  }

  /** How many bytes of an unfinished message have arrived. */
  bytesOf(id: string): number {
    return this.#unfinished.get(id)?.bytes ?? 0;
  }

  /** Gives up messages of which no part has arrived for ASSEMBLY_MS. */
  tick(nowMs: number): void {
    for (const [id, { lastMs }] of this.#unfinished) {
      if (nowMs - lastMs < ASSEMBLY_MS) break;
      this.#giveUp(id);
    }
  }

  #giveUp(id: string): void {
    this.bytes -= this.#unfinished.get(id)?.bytes ?? 0;
    this.#unfinished.delete(id);
    this.#onGivenUp();
  }
}

function copyParts(one: Unfinished): void {
  one.whole ??= allocUnsafe(one.size);
  for (const [index, part] of one.parts.entries()) {
    if (part === undefined || part === COPIED) continue;
    one.whole.set(part, index * PART_BYTES);
    one.parts[index] = COPIED;
  }
}
