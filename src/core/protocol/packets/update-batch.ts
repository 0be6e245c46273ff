import { encodeCompound } from '../../wire/compound.ts';
import { COMPOUND_PARTS_MAX } from '../../wire/constants.ts';
import type { TableView } from '../table/table-view.ts';
import { UPDATE_BYTES_MAX } from './direct-updates.ts';
import { COMPOUND_HEADER_BYTES, type Outbox, PART_BYTES, SEND } from './outbox.ts';

/** Maximum number of bytes of waiting updates. */
const WAITING_BYTES_MAX = 65536;
/** A scratch buffer that all engines of a thread share. It is valid only during one call. */
const update = new Uint8Array(UPDATE_BYTES_MAX);

/** Collects messages that will be sent together to one set of receivers. */
export class UpdateBatch {
  readonly #parts: Uint8Array[] = [];
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#parts.length === 0;
  }

  get messages(): readonly Uint8Array[] {
    return this.#parts;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Adds the message bytes[start, end). Returns false when there is no more space. */
  add(bytes: Uint8Array, start: number, end: number): boolean {
    if (this.#bytes + end - start > WAITING_BYTES_MAX) return false;
    this.#bytes += end - start;
    this.#parts.push(bytes.slice(start, end));
    return true;
  }

  /** Puts the messages of `first` before ours. `first` keeps them too. */
  prepend(first: UpdateBatch): void {
    this.#parts.unshift(...first.#parts);
    this.#bytes += first.#bytes;
  }

  /** Adds an update that announces a member's status as our table has it. */
  addMember(members: TableView, slot: number): boolean {
    return this.add(update, 0, members.encodeUpdate(update, 0, slot));
  }

  /**
   * Sends the messages to each member in `slots`, in as few packets as possible, and empties the batch. All receivers
   * get the same bytes. Returns the number of packets.
   */
  send(outbox: Outbox, slots: readonly number[]): number {
    let packets = 0;
    if (slots.length > 0)
      this.#pack(outbox, (end) => {
        outbox.commitToAll(end, slots, SEND.crc);
        packets += slots.length;
      });
    this.clear();
    return packets;
  }

  /** Like send(), but returns the datagrams for Outbox.sendEncoded(). */
  encode(outbox: Outbox): Uint8Array[] {
    const datagrams: Uint8Array[] = [];
    this.#pack(outbox, (end) =>
      datagrams.push(new Uint8Array(outbox.encoded(outbox.bytes.subarray(outbox.top, end), true))),
    );
    this.clear();
    return datagrams;
  }

  /** Writes each packet at `outbox.top`, and passes its end to `take`. */
  #pack(outbox: Outbox, take: (end: number) => void): void {
    const capacity = outbox.updateCapacity;
    const parts = this.#parts;
    for (let first = 0, next = 0; first < parts.length; first = next) {
      let bytes = 0;
      do bytes += PART_BYTES + (parts[next++] as Uint8Array).length;
      while (
        next < parts.length &&
        next - first < COMPOUND_PARTS_MAX &&
        bytes + PART_BYTES + (parts[next] as Uint8Array).length <= capacity
      );
      outbox.reserve(COMPOUND_HEADER_BYTES + bytes);
      take(encodeCompound(outbox.bytes, outbox.top, parts.slice(first, next)));
    }
  }

  clear(): void {
    this.#bytes = 0;
    this.#parts.length = 0;
  }
}
