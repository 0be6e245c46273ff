import type { Address } from '../util/address.ts';

/** The numbers of a packet. A packet that was taken has the owner NONE. */
const ENTRY = { owner: 0, next: 1, offset: 2, length: 3, stride: 4 } as const;
const NONE = -1;
/** There are enough entries when packets have at least this average length. */
const PACKET_BYTES = 128;

export interface PacketReader {
  /** `bytes` is valid only during the call. */
  addPacket(from: Address, bytes: Uint8Array): void;
}

/**
 * Packets that wait for their nodes, as they would in a socket of each node. All are in one ring in the order
 * of their arrival, so a waiting packet is no work for the garbage collector.
 */
export class Mailboxes {
  readonly #bytes: Uint8Array;
  readonly #entries: Int32Array;
  readonly #senders: (Address | undefined)[];
  /** By owner: its first and its last entry. */
  readonly #first: Int32Array;
  readonly #last: Int32Array;
  /** The oldest entry, the number of entries from there on, and the end of the newest one's bytes. */
  #oldest = 0;
  #count = 0;
  #top = 0;

  constructor(owners: number, bytes: number) {
    const entries = Math.ceil(bytes / PACKET_BYTES);
    // fill() makes the system provide the pages now, and not during a measurement.
    this.#bytes = new Uint8Array(bytes).fill(1);
    this.#entries = new Int32Array(entries * ENTRY.stride).fill(NONE);
    this.#senders = Array.from({ length: entries });
    this.#first = new Int32Array(owners).fill(NONE);
    this.#last = new Int32Array(owners);
  }

  /** The owner of the packet that has waited longest, -1 when none waits. */
  get nextOwner(): number {
    return this.#count === 0 ? NONE : this.#read(this.#oldest, ENTRY.owner);
  }

  has(owner: number): boolean {
    return this.#first[owner] !== NONE;
  }

  /** Copies a packet. Returns false when there is no space. */
  put(owner: number, from: Address, bytes: Uint8Array): boolean {
    const offset = this.#findSpace(bytes.length);
    if (offset === NONE) return false;
    const entry = (this.#oldest + this.#count++) % this.#senders.length;
    const at = entry * ENTRY.stride;
    this.#entries[at + ENTRY.owner] = owner;
    this.#entries[at + ENTRY.next] = NONE;
    this.#entries[at + ENTRY.offset] = offset;
    this.#entries[at + ENTRY.length] = bytes.length;
    this.#senders[entry] = from;
    this.#bytes.set(bytes, offset);
    this.#top = offset + bytes.length;
    if (this.has(owner)) this.#entries[(this.#last[owner] as number) * ENTRY.stride + ENTRY.next] = entry;
    else this.#first[owner] = entry;
    this.#last[owner] = entry;
    return true;
  }

  /** Removes all packets of an owner, the oldest first. Without a reader they are lost. */
  take(owner: number, reader?: PacketReader): void {
    for (let entry = this.#first[owner] as number; entry !== NONE; entry = this.#read(entry, ENTRY.next)) {
      const offset = this.#read(entry, ENTRY.offset);
      const end = offset + this.#read(entry, ENTRY.length);
      reader?.addPacket(this.#senders[entry] as Address, this.#bytes.subarray(offset, end));
      this.#entries[entry * ENTRY.stride + ENTRY.owner] = NONE;
    }
    this.#first[owner] = NONE;
    for (; this.#count > 0 && this.#read(this.#oldest, ENTRY.owner) === NONE; this.#count--)
      this.#oldest = (this.#oldest + 1) % this.#senders.length;
  }

  #findSpace(length: number): number {
    if (this.#count === this.#senders.length || length > this.#bytes.length) return NONE;
    if (this.#count === 0) return 0;
    const used = this.#read(this.#oldest, ENTRY.offset);
    if (this.#top < used) return this.#top + length < used ? this.#top : NONE;
    if (this.#top + length <= this.#bytes.length) return this.#top;
    return length < used ? 0 : NONE;
  }

  #read(entry: number, field: number): number {
    return this.#entries[entry * ENTRY.stride + field] as number;
  }
}
