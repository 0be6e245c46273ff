import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { beginMessage, EntryReader, EntryWriter, entryBytesMax, openMessage } from './codec.ts';
import { type Spans, uncovered, versionBytes } from './coverage.ts';
import { ENTRIES_MAX, ExchangeState, LISTEN } from './exchange-state.ts';
import type {
  Conversation,
  ConversationOptions,
  ConversationStats,
  Cover,
  ReconcileStore,
  Refused,
  StateEntry,
  Turn,
  WriterVersion,
} from './port.ts';

const FLAG = {
  /** The sender has more to send, so an answer is required, even an empty one. */
  more: 1,
  /** The sender has finished and expects no answer. */
  last: 2,
  /** The digest contains all writers of the sender. */
  whole: 4,
  /** Another message follows at once, so do not answer yet. */
  stream: 8,
  /** More parts of the sender's digest follow. */
  digest: 16,
} as const;
const FLAGS_ALL = 31;
const HEAD_BYTES = 32;
const COVER_BYTES = 20;
/**
 * Maximum number of runs that a digest lists for one writer. A run is a range of sequence numbers that we have seen
 * beyond a gap (WriterVersion.ahead in port.ts). The peer resends all of the writer's records after the last listed
 * run.
 */
const RUNS_MAX = 256;

interface Message {
  readonly flags: number;
  readonly step: number;
  readonly entries: readonly StateEntry[];
  readonly covers: readonly Cover[];
  readonly digest: readonly WriterVersion[];
}

/** The sequence ranges of one writer that we have to send, and the approximate number of records in them. */
interface Pending {
  readonly spans: Spans;
  count: number;
}

export interface ScuttlebuttOptions extends ConversationOptions {
  readonly id: number;
}

/**
 * Scuttlebutt reconciliation (van Renesse et al., LADIS 2008; used by Cassandra and chitchat). First both sides send a
 * digest of their coverage: which sequence numbers of each writer they have seen (WriterVersion in port.ts). Then each
 * sends the records that the other one does not cover, in the order of the writers' sequences.
 *
 *   opener: digest          acceptor: delta and its own digest of what it lacks          opener: delta
 *
 * What does not fit into a message follows in the next one. If the conversation ends early, the next digest
 * shows what has arrived, and the rest is sent then.
 *
 * A write W that the sender covers may no longer exist, because a later write of the same key has replaced it. The
 * sender therefore reports such coverage only at the end of its delta, after every record that could be the
 * replacement. Otherwise the receiver could cover W while it has no record for that key. It would conclude that the key
 * was deleted, and refuse W when another member sends it.
 *
 * Writers with the most records are sent first (scuttle-depth, the order with the lowest staleness in the paper's
 * figures). Two things differ from the paper. First, budgets are in bytes. Second, a digest lists not only the highest
 * sequence up to which a writer is covered, but also the covered runs above it, which arise when a rumor is lost or
 * overtaken. So a single lost rumor does not cause all later writes to be sent again.
 *
 * This strategy compares coverage, not records, so it can miss differences in two cases. When one side has collected a
 * tombstone, the other may still hold the deleted record. And when a digest does not fit into one message, coverage is
 * not updated. In both cases the conversation sets `needsFull`, which tells the caller to follow up with a strategy
 * that compares all records.
 */
export class ScuttlebuttConversation implements Conversation {
  needsFull = false;
  lacking = 0;
  readonly #store: ReconcileStore;
  readonly #id: number;
  readonly #salt: number;
  readonly #exchangeState: ExchangeState;
  /** Records that the peer lacks, as far as we know, and that we have not sent yet. */
  readonly #pending = new Map<string, Pending>();
  /** Cached send order of the writers in #pending: the most records first. Reset when a writer is added. */
  #order: readonly string[] | undefined;
  /** The buffer in which each message body is built. */
  readonly #body = new ByteWriter();
  /** The sequence ranges that the peer may mark as seen. They are sent after all pending records. */
  #covers: Cover[] = [];
  /**
   * The value of `store.recent.stamp` when we worked out what the peer lacks. Changes with a later stamp are not in
   * #pending, so #fillRecent() sends them.
   */
  #since: number | undefined;
  /**
   * The stamps in `store.recent` of the changes that came from the peer, and so need not be sent back. Each pair of
   * numbers is an interval (start, end].
   */
  readonly #theirs: number[] = [];
  /** True while the peer has not yet reported everything that it lacks. */
  #isAsking = false;
  /** The writers for which the peer has seen writes that we have not. Our next digest requests those writes. */
  readonly #wanted = new Set<string>();

  constructor(store: ReconcileStore, options: ScuttlebuttOptions) {
    this.#store = store;
    this.#id = options.id;
    this.#salt = options.salt;
    this.#exchangeState = new ExchangeState(options);
  }

  get stats(): ConversationStats {
    return this.#exchangeState.stats;
  }

  begin(_nowMs: number): Uint8Array {
    const digest: WriterVersion[] = [];
    const all = this.#store.log.versions();
    let capacity = this.#exchangeState.budgetBytes - HEAD_BYTES;
    // When not all versions fit into the digest, start at a different writer in each exchange, so that all get a turn.
    const start = all.length > 0 && bytesOfAll(all) > capacity ? this.#salt % all.length : 0;
    for (let i = 0; i < all.length; i++) {
      const version = all[(start + i) % all.length] as WriterVersion;
      capacity -= versionBytes(version, RUNS_MAX);
      if (capacity < 0) break;
      digest.push(version);
    }
    const isComplete = digest.length === all.length;
    // If the digest is incomplete, the peer sends records but does not tell us which sequence ranges to mark as seen.
    // Repeating this exchange would not change that, so a full comparison is needed.
    if (!isComplete) this.needsFull = true;
    return this.#encode(isComplete ? FLAG.whole : 0, digest);
  }

  receive(nowMs: number, bytes: Uint8Array): Turn {
    const message = decode(this.#id, bytes, this.#store);
    if (typeof message === 'string') return this.#exchangeState.refuse(message);
    const refused = this.#exchangeState.problemOf(message.step);
    if (refused !== undefined) return this.#exchangeState.refuse(refused);
    const isStream = (message.flags & FLAG.stream) !== 0;
    this.#exchangeState.countReceived(bytes, isStream);
    const { recent } = this.#store;
    const before = recent?.stamp ?? 0;
    const { obsolete } = this.#exchangeState.apply(this.#store, nowMs, message.entries, message.covers);
    if (recent && recent.stamp > before) {
      // Merge consecutive changes from the peer into one interval.
      if (this.#theirs.at(-1) === before) this.#theirs.pop();
      else this.#theirs.push(before);
      this.#theirs.push(recent.stamp);
    }
    if (obsolete.length > 0) this.needsFull = true;
    this.#isAsking = (message.flags & FLAG.digest) !== 0;
    this.#read(message);
    return isStream ? LISTEN : this.#answer(message);
  }

  next(_nowMs: number): Uint8Array | undefined {
    return this.#exchangeState.isStreaming ? this.#encode(0, []) : undefined;
  }

  /** Finds out what each side lacks. */
  #read({ digest, flags, step }: Message): void {
    const { log } = this.#store;
    const named = new Set<string>();
    let unnamed = log.writers;
    for (const theirs of digest) {
      if (named.has(theirs.writer)) continue;
      named.add(theirs.writer);
      const mine = log.version(theirs.writer);
      if (mine) unnamed--;
      const missing = uncovered(mine, theirs);
      this.#owe(theirs.writer, missing, mine?.gc ?? 0);
      const lacking = uncovered(theirs, mine);
      for (let i = 0; i < lacking.length; i += 2) this.lacking += (lacking[i + 1] as number) - (lacking[i] as number);
      // Request the writes that we lack, but only in reply to the opening message (step 0).
      if (step === 0 && lacking.length > 0) this.#wanted.add(theirs.writer);
      // One side has collected tombstones that the other has never seen. The other side may still hold the deleted
      // records, and only a full comparison can find those. A gap that both sides have is no such case.
      if ((mine?.gc ?? 0) > (missing[0] ?? Infinity) || theirs.gc > (lacking[0] ?? Infinity)) this.needsFull = true;
    }
    if ((flags & FLAG.whole) === 0) {
      // The peer's digest is incomplete, so we do not send the records of the writers that it omits. One of those
      // records may have replaced a write of a listed writer. So it is not safe to let the peer mark any range as seen.
      if (step === 0) {
        this.#covers = [];
        this.needsFull = true;
      }
      return;
    }
    for (const mine of unnamed > 0 ? log.versions() : []) {
      const missing = named.has(mine.writer) ? [] : uncovered(mine, undefined);
      this.#owe(mine.writer, missing, mine.gc);
      if (missing.length > 0 && mine.gc > 0) this.needsFull = true;
    }
  }

  #owe(writer: string, spans: Spans, gc: number): void {
    if (spans.length === 0) return;
    const { log, recent } = this.#store;
    this.#since ??= recent?.stamp;
    // `width` estimates how many records are to be sent. It counts sequence numbers, so it may include writes that have
    // since been replaced.
    let width = 0;
    for (let i = 0; i < spans.length; i += 2) {
      const from = spans[i] as number;
      const to = spans[i + 1] as number;
      width += to - from;
      // Do not tell the peer that it has all writes of a span that starts below `gc`. We may have collected tombstones
      // in that span, and so cannot send them. The peer would then never notice that it has missed those deletions.
      if (from >= gc) this.#covers.push({ writer, from, to });
    }
    const count = Math.min(width, log.countAfter(writer, spans[0] as number));
    this.#pending.set(writer, { spans, count });
    this.#order = undefined;
  }

  #answer(theirs: Message): Turn {
    const isLast = (theirs.flags & FLAG.last) !== 0;
    const isNothing = !this.#hasMore && (theirs.flags & FLAG.more) === 0;
    // The acceptor always answers the opening (step 0), even with nothing to send, so that the opener learns that the
    // exchange is over. Later in the exchange, a side that has finished sends nothing.
    if (isLast || (isNothing && theirs.step > 0)) return this.#exchangeState.end();
    const digest: WriterVersion[] = [];
    let capacity = (this.#exchangeState.budgetBytes >> 1) - HEAD_BYTES;
    for (const writer of this.#wanted) {
      const version = this.#store.log.version(writer) ?? { writer, max: 0, gc: 0, ahead: [] };
      capacity -= versionBytes(version, RUNS_MAX);
      if (capacity < 0 && digest.length > 0) break;
      digest.push(version);
      this.#wanted.delete(writer);
    }
    const reply = this.#encode(0, digest);
    this.#exchangeState.isOver = isNothing;
    return { reply, isDone: isNothing, refused: undefined };
  }

  get #hasMore(): boolean {
    return this.#pending.size + this.#wanted.size + this.#covers.length > 0;
  }

  /** Builds a message with as many of the records that the peer lacks as fit. */
  #encode(flags: number, digest: readonly WriterVersion[]): Uint8Array {
    const { step } = this.#exchangeState;
    const body = this.#body;
    body.length = 0;
    const writer = new EntryWriter(body);
    const used = digest.reduce((sum, version) => sum + versionBytes(version, RUNS_MAX), HEAD_BYTES);
    const capacity = this.#exchangeState.budgetBytes - used;
    let entries = this.#fill(writer, body, capacity);
    let covers: Cover[] = [];
    if (this.#pending.size === 0 && this.#covers.length > 0 && !this.#isAsking) {
      entries += this.#fillRecent(writer, body, capacity, entries);
      covers = this.#covers.splice(0, Math.max(1, Math.floor((capacity - body.length) / COVER_BYTES)));
    }
    const isMore = this.#hasMore;
    this.stats.entriesSent += entries;
    body.varint(covers.length);
    for (const cover of covers) writer.cover(cover);
    body.varint(digest.length);
    for (const version of digest) writer.version(version, RUNS_MAX);
    const isLast = step === 1 && entries === 0 && covers.length === 0 && digest.length === 0 && !isMore;
    // Stream (send the next message without waiting for an answer) only if this message has no digest, because a digest
    // must be answered first.
    const isStream = this.#exchangeState.stream(isMore && digest.length === 0 && entries > 0);
    const going = (isStream ? FLAG.stream : isMore ? FLAG.more : 0) | (this.#wanted.size > 0 ? FLAG.digest : 0);
    const out = beginMessage(this.#id, flags | going | (isLast ? FLAG.last : 0), body.length + HEAD_BYTES);
    out.varint(step);
    out.varint(entries);
    out.bytes(body.written);
    return this.#exchangeState.countSent(out.written);
  }

  /**
   * Writes pending records in scuttle-depth order: the writer with the most records first, and each writer's records by
   * ascending sequence. Returns the number of written entries.
   */
  #fill(writer: EntryWriter, body: ByteWriter, capacity: number): number {
    const { log } = this.#store;
    let entries = 0;
    this.#order ??= [...this.#pending].sort(([, a], [, b]) => b.count - a.count).map(([name]) => name);
    let done = 0;
    for (const name of this.#order) {
      const pending = this.#pending.get(name) as Pending;
      const { spans } = pending;
      let isFull = false;
      while (spans.length > 0 && !isFull) {
        const [from, to] = spans as [number, number];
        log.visitAfter(name, from, (sequence, slot) => {
          if (sequence > to) return false;
          const entry = this.#store.read(slot);
          isFull = !fits(entry, body, capacity, entries);
          if (isFull) return false;
          writer.entry(entry);
          entries++;
          pending.count--;
          spans[0] = sequence;
          return true;
        });
        if (!isFull) spans.splice(0, 2);
      }
      if (isFull) break;
      this.#pending.delete(name);
      done++;
    }
    this.#order = this.#order.slice(done);
    return entries;
  }

  /**
   * Adds the records that have changed here since we worked out what the peer lacks, except those that came from the
   * peer.
   *
   * Such a record may have replaced a write that we still had to send. We may tell the peer that it has seen ("covers")
   * that write only once it has the replacement. So if these records do not fit into the message, we report no
   * coverage, and leave that to a later exchange.
   */
  #fillRecent(writer: EntryWriter, body: ByteWriter, capacity: number, sent: number): number {
    const since = this.#since ?? Number.POSITIVE_INFINITY;
    let entries = 0;
    this.#store.recent?.visitBefore(Number.POSITIVE_INFINITY, (slot, stamp) => {
      if (stamp <= since) return false;
      if (isWithin(this.#theirs, stamp)) return true;
      const entry = this.#store.read(slot);
      if (!fits(entry, body, capacity, sent + entries)) {
        this.#covers = [];
        return false;
      }
      writer.entry(entry);
      entries++;
      return true;
    });
    this.#since = this.#store.recent?.stamp;
    return entries;
  }
}

function fits(entry: StateEntry, body: ByteWriter, capacity: number, entries: number): boolean {
  return entries === 0 || (entries < ENTRIES_MAX && body.length + entryBytesMax(entry) <= capacity);
}

/**
 * True when `value` lies in one of the intervals in `pairs`. Each two consecutive numbers form an interval (start,
 * end].
 */
function isWithin(pairs: readonly number[], value: number): boolean {
  for (let i = 0; i < pairs.length; i += 2) {
    if (value > (pairs[i] as number) && value <= (pairs[i + 1] as number)) return true;
  }
  return false;
}

function bytesOfAll(versions: readonly WriterVersion[]): number {
  return versions.reduce((sum, version) => sum + versionBytes(version, RUNS_MAX), 0);
}

function decode(id: number, bytes: Uint8Array, { hash }: ReconcileStore): Message | Refused {
  const { input, flags } = openMessage(id, bytes, FLAGS_ALL);
  const step = input.varint();
  const reader = new EntryReader(input);
  const entries = reader.entries(hash);
  const covers = reader.covers();
  const digest = reader.versions();
  return input.isComplete() ? { flags, step, entries, covers, digest } : (input.refused as Refused);
}
