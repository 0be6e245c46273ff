import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { beginMessage, EntryReader, EntryWriter, entryBytesMax, openMessage, readSum, writeSum } from './codec.ts';
import { ENTRIES_MAX, ExchangeState, isSame, rootOf } from './exchange-state.ts';
import {
  type Conversation,
  type ConversationOptions,
  type ConversationStats,
  type RangeSum,
  REFUSED,
  type ReconcileStore,
  type Refused,
  type StateEntry,
  type Turn,
} from './port.ts';

const FLAG = {
  /** The sender has sent everything that it has. */
  dry: 1,
  /** The sender has finished and expects no answer. */
  last: 2,
} as const;
const FLAGS_ALL = 3;
const HEAD_BYTES = 40;
/** Bytes of records in the first message. Each later message may have twice as many as the previous one. */
const FIRST_BYTES = 512;

interface Message {
  readonly flags: number;
  readonly step: number;
  readonly keyId: number;
  readonly records: RangeSum;
  readonly entries: readonly StateEntry[];
}

export interface PeelBackOptions extends ConversationOptions {
  readonly id: number;
}

/**
 * "Peel back and rumor" (Demers et al. 1987, §1.5). Both sides send records, the most recently updated first, until
 * their checksums are equal. This is cheap when all differences are recent, and it needs neither versions nor trees.
 * When an old record differs, however, all more recent records are sent before it. "Recent" refers to each store's own
 * list of changes: a record that is new to a store goes to the front of that list, whenever it was written.
 */
export class PeelBackConversation implements Conversation {
  needsFull = false;
  readonly #store: ReconcileStore;
  readonly #id: number;
  readonly #exchangeState: ExchangeState;
  #batchBytes = FIRST_BYTES;
  /**
   * Our cursor in the store's list of recent changes (RecentView), which we walk from newest to oldest. It is a stamp,
   * the sequence number of a change. Only records with a lower stamp remain to be sent: the others were already sent,
   * or arrived after the exchange began.
   */
  #before: number;
  #isDry = false;

  constructor(store: ReconcileStore, options: PeelBackOptions) {
    this.#store = store;
    this.#id = options.id;
    this.#exchangeState = new ExchangeState(options);
    this.#before = (store.recent?.stamp ?? 0) + 1;
  }

  get stats(): ConversationStats {
    return this.#exchangeState.stats;
  }

  begin(_nowMs: number): Uint8Array {
    return this.#encode(0, 0);
  }

  receive(nowMs: number, bytes: Uint8Array): Turn {
    const message = decode(this.#id, bytes, this.#store);
    if (typeof message === 'string') return this.#exchangeState.refuse(message);
    const isForeign = message.keyId !== this.#store.index.keyId;
    const refused = isForeign ? REFUSED.keyMismatch : this.#exchangeState.problemOf(message.step);
    if (refused !== undefined) return this.#exchangeState.refuse(refused);
    this.#exchangeState.countReceived(bytes, false);
    const { obsolete } = this.#exchangeState.apply(this.#store, nowMs, message.entries, []);
    if (obsolete.length > 0) this.needsFull = true;
    return this.#answer(message);
  }

  /** Always undefined: the size of each batch depends on the answer to the previous one. */
  next(_nowMs: number): undefined {
    return undefined;
  }

  #answer({ flags, records }: Message): Turn {
    const isEqual = isSame(rootOf(this.#store), records);
    const isHopeless = this.#isDry && (flags & FLAG.dry) !== 0;
    const isLast = (flags & FLAG.last) !== 0;
    if (!isEqual && (isLast || isHopeless)) this.needsFull = true;
    if (isLast) return this.#exchangeState.end();
    const isOver = isEqual || isHopeless;
    this.#exchangeState.isOver = isOver;
    const capacity = Math.min(this.#batchBytes, this.#exchangeState.budgetBytes - HEAD_BYTES);
    this.#batchBytes *= 2;
    return {
      reply: isOver ? this.#encode(FLAG.last, 0) : this.#encode(0, capacity),
      isDone: isOver,
      refused: undefined,
    };
  }

  /** Makes a message with the next most recent records, as many as fit into `capacity` bytes. */
  #encode(flags: number, capacity: number): Uint8Array {
    const { recent } = this.#store;
    const body = new ByteWriter();
    const writer = new EntryWriter(body);
    let entries = 0;
    let isCut = false;
    if (capacity > 0) {
      recent?.visitBefore(this.#before, (slot, stamp) => {
        const entry = this.#store.read(slot);
        const fits = entries === 0 || (entries < ENTRIES_MAX && body.length + entryBytesMax(entry) <= capacity);
        isCut = !fits;
        if (isCut) return false;
        writer.entry(entry);
        entries++;
        this.#before = stamp;
        return true;
      });
      this.#isDry = !isCut;
    }
    this.stats.entriesSent += entries;
    const out = beginMessage(this.#id, flags | (this.#isDry ? FLAG.dry : 0), body.length + HEAD_BYTES);
    out.varint(this.#exchangeState.step);
    out.u32(this.#store.index.keyId);
    writeSum(out, rootOf(this.#store));
    out.varint(entries);
    out.bytes(body.toBytes());
    return this.#exchangeState.countSent(out.toBytes());
  }
}

function decode(id: number, bytes: Uint8Array, { hash }: ReconcileStore): Message | Refused {
  const { input, flags } = openMessage(id, bytes, FLAGS_ALL);
  const step = input.varint();
  const keyId = input.u32();
  const records = readSum(input);
  const entries = new EntryReader(input).entries(hash);
  return input.isComplete() ? { flags, step, keyId, records, entries } : (input.refused as Refused);
}
