import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bootIdOf, countOf, idOf } from './message.ts';
import { PARTS_MAX } from './windows.ts';

/**
 * A digest lists the messages that a member has received in the last few seconds. It travels on the acks to probes, and
 * has one entry for each sender:
 *
 *   boot id u32 | counter u32 | earlier u8 | age u8
 *
 * The boot id and the counter form the id of the sender's last message (message.ts). `earlier` says how many consecutive
 * messages before that one were also received. `age` is that of the oldest of these messages, in units of 0.1 s.
 */
const ENTRY_BYTES = 10;
/** The maximum number of senders in a digest. Those with the latest messages are kept. */
const SENDERS_MAX = 25;
export const DIGEST_BYTES_MAX = SENDERS_MAX * ENTRY_BYTES;
/**
 * The maximum age of a message that a digest lists, ms. Members remember messages for longer than this. Otherwise a
 * member could request a message that it has already received and forgotten.
 */
const AGE_MS_MAX = 5000;
const AGE_UNIT_MS = 100;
/** The maximum number of messages that a member requests at a time. */
export const WANTED_MAX = 32;

interface Known {
  readonly startMs: number;
  /** undefined unless the message is a request. */
  readonly request: unknown;
}

/** Encodes our digest. Returns undefined when there was no recent message. */
export function encodeDigest(nowMs: number, messages: ReadonlyMap<string, Known>): Uint8Array | undefined {
  if (messages.size === 0) return undefined;
  const last = new Map<number, number>();
  for (const [id, { startMs, request }] of messages) {
    if (nowMs - startMs > AGE_MS_MAX || request !== undefined) continue;
    const bootId = bootIdOf(id);
    last.set(bootId, Math.max(last.get(bootId) ?? 0, countOf(id)));
  }
  if (last.size === 0) return undefined;
  const senders = [...last].slice(-SENDERS_MAX);
  const out = new ByteWriter(senders.length * ENTRY_BYTES);
  for (const [bootId, count] of senders) {
    let before = 0;
    let ageMs = nowMs - (messages.get(idOf(bootId, count))?.startMs ?? nowMs);
    for (; before < WANTED_MAX; before++) {
      const earlier = messages.get(idOf(bootId, count - before - 1));
      if (earlier === undefined || nowMs - earlier.startMs > AGE_MS_MAX) break;
      ageMs = Math.max(ageMs, nowMs - earlier.startMs);
    }
    out
      .u32(bootId)
      .u32(count)
      .u8(before)
      .u8(Math.ceil(ageMs / AGE_UNIT_MS));
  }
  return out.finish();
}

/** After a sender's message has arrived on a stream, its other messages may still be in transit for this long, ms. */
const TRANSFER_MS = 2000;

/**
 * Distinguishes late messages from lost ones. On a slow link, we may get a part of a long message seconds after other
 * members. Requesting that part meanwhile would put a second copy on the same slow link.
 */
export class Transfers {
  /**
   * For each sender, by its boot id: the counter and arrival time of its last message that came over a stream. The most
   * recent entry comes last.
   */
  readonly #last = new BoundedMap<number, { readonly count: number; readonly atMs: number }>(SENDERS_MAX);

  note(nowMs: number, id: string): void {
    this.#last.set(bootIdOf(id), { count: countOf(id), atMs: nowMs });
  }

  mayBeUnderWay(nowMs: number, id: string): boolean {
    const last = this.#last.get(bootIdOf(id));
    return last !== undefined && nowMs - last.atMs < TRANSFER_MS && ((last.count - countOf(id)) | 0) < PARTS_MAX;
  }
}

/**
 * Returns the ids of the messages that another member's digest lists and we lack. Messages that were sent before this
 * node started are skipped, because they were not meant for it.
 */
export function missingFrom(nowMs: number, digest: Uint8Array, messages: ReadonlyMap<string, Known>): string[] {
  const input = new ByteReader(digest);
  const missing: string[] = [];
  while (input.left >= ENTRY_BYTES) {
    const [bootId, count, earlier, age] = [input.u32(), input.u32(), input.u8(), input.u8()];
    if (age * AGE_UNIT_MS > nowMs) continue;
    for (let before = Math.min(WANTED_MAX, earlier); before >= 0; before--) {
      const id = idOf(bootId, count - before);
      if (!messages.has(id) && missing.length < WANTED_MAX) missing.push(id);
    }
  }
  return missing;
}
