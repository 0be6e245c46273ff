import { grownDigestArena } from '../../kernels/arenas/digest.ts';
import type { Digest } from '../../kernels/contract.ts';
import { type Address, formatAddress } from '../../util/address.ts';
import { atOnce, type SlicedTask } from '../../util/sliced-task.ts';
import { announcesStart, forwardsOffers } from '../../wire/capabilities.ts';
import { DIGEST_CELL_BYTES, EXT } from '../../wire/constants.ts';
import {
  decodeSync,
  encodeSyncInTurns,
  rowsIn,
  SYNC_PART,
  SYNC_VERSION,
  type SyncMessage,
} from '../../wire/sync-message.ts';
import { countReject } from '../base/stats.ts';
import type { Membership } from '../membership/membership.ts';
import type { Gate } from '../packets/gate.ts';
import type { ReplyStep, Streams } from '../packets/streams.ts';
import type { Context } from '../table/context.ts';
import { digestSummary, keyDigest, matchedSlots, setNames, unmatchedNames } from '../table/sync-fields.ts';
import { slotEnd } from '../table/table-fields.ts';
import { type MergedRows, SyncRows } from './sync-rows.ts';

/**
 * A sketch is a compact summary of a table, from which a peer can decode the rows that differ. Below this number of
 * members, sending all rows is cheaper than using a sketch.
 */
const SKETCH_MEMBERS_MIN = 17;
/**
 * The smallest number of differing items that a sketch is sized for, because a smaller sketch would save nothing. When
 * two tables have different rows for a member, each row is one item. So 20 items are ten members.
 */
const ITEMS_MIN = 20;
/**
 * A sketch has CELLS_PER_ITEM cells for each differing item, plus CELLS_EXTRA. At this size, with each item hashed to
 * four cells, about one sketch in a thousand cannot be decoded.
 */
const CELLS_PER_ITEM = 1.5;
const CELLS_EXTRA = 50;
const RANGE_BITS = 8;
/**
 * Rows per block when we send a list of newly joined members. A larger block, once decoded into records, would not stay
 * in the CPU cache.
 */
const LIST_ROWS = 1024;
/** A table of up to this many members is hashed in one turn, which takes 5 ms without the native addon. */
const HASHED_ROWS = 16_384;
/** A larger table is hashed over several turns. These are the rows in the first turn, and the most rows in any turn. */
const STEP_ROWS = { first: 2048, most: 8192 } as const;
/** The number of rows hashed per turn when names or metadata are long. Such rows take ten times as long. */
const LONG_STEP_ROWS = 1024;
/**
 * The number of turns that other exchanges wait for an exchange that holds the digest kernel but makes no progress.
 * After that, they assume that it has lost its stream, and take the kernel over.
 */
const WAIT_TURNS_MAX = 256;
const NO_BYTES = new Uint8Array(0);
const NO_WORDS = new Uint32Array(0);
/**
 * After a failed delta exchange, the next exchange with that address is a full one. This is the maximum number of
 * addresses that are remembered for that.
 */
const DISTRUSTED_MAX = 1024;

/** A message under construction. All drafts have the same object shape, which V8 handles much faster. */
type Draft = { -readonly [Field in keyof SyncMessage]: SyncMessage[Field] };

/** A list of joins that is sent to several members. */
export interface Announcement {
  readonly key: Uint32Array;
  readonly salt: number;
  readonly batch: Uint32Array;
  /** See SYNC_PART.entry. */
  readonly isEntry: boolean;
  /**
   * The encoded first message of the exchanges that deliver this join list, one per SYNC_VERSION. It holds a summary of
   * our table and the rows of the new members. It is encoded on first use, and reused for the other recipients.
   */
  readonly openings: Map<number, Uint8Array>;
}

interface Conversation {
  /** Slot of the member that we have asked; -1 when the other side asks us. */
  readonly with: number;
  readonly version: number;
  readonly key: Uint32Array;
  readonly salt: number;
}

/**
 * Records which exchange is using the shared digest kernel. Other exchanges wait for it, but for at most `turnsLeft`
 * turns in total.
 */
interface DigestUse {
  readonly conversation: Conversation;
  turnsLeft: number;
}

/** The current user of each digest kernel. This is module state, because all engines of a thread share one kernel. */
const uses = new WeakMap<Digest, DigestUse>();

/**
 * Delta push-pull (protocol §21): the periodic exchange between members that announced EXT.deltaSync.
 *
 *   1. initiator: count, sum and a sketch of its table
 *   2. acceptor: nothing when both tables are equal. Else its rows of the differing members, and the names of
 *      members that it does not have
 *   3. initiator: the rows that the acceptor asked for, and those that it knows better; or nothing
 *
 * When the sketch is too small, the acceptor answers with a larger one, whose size it calculates from the
 * range sums. Then the roles change, and there are four messages. When even this sketch cannot be read, or
 * when most rows differ, both send all their rows.
 *
 * The acceptor keeps no state between messages: each message contains all that its answer needs. Received
 * rows go through the member table, as in a full exchange, so the same rules apply to changes in the
 * meantime.
 *
 * A sketch is sized for the largest recent difference. That estimate is halved after each exchange with a smaller
 * difference. When a sketch cannot be decoded, the difference is estimated as -n ln(k/n), where k of the n range sums
 * are equal.
 *
 * Each message carries the hash key, and every member adopts the smallest key that it sees. So the cluster converges on
 * one key, and hashes can be cached. The salt is new in each exchange, so a collision does not repeat.
 *
 * A message is refused as a whole, and the stream is closed, in these cases: it is unreadable or compressed; it has
 * more rows than `membersMax`; it requests more names than a digest can hold; or it names a member twice.
 */
export class DeltaSync {
  readonly #context: Context;
  readonly #streams: Streams;
  readonly #rows: SyncRows;
  /**
   * The hash key: the smallest one that we have seen in any exchange. All members thus end up with the same key, and
   * can cache the hashes of their rows. The key is never sent outside the cluster.
   */
  #key: Uint32Array;
  /** Number of items that differed in recent exchanges. */
  #estimate = 0;
  readonly #distrusted = new Set<string>();

  constructor(context: Context, membership: Membership, streams: Streams, gate: Gate) {
    const { config, prng } = context;
    this.#context = context;
    this.#streams = streams;
    this.#rows = new SyncRows(context, membership, gate);
    this.#key = config.syncKey?.slice() ?? new Uint32Array(0);
    // Draw a random key only when `deltaSync` is on, so that an engine without it keeps the same random sequence.
    if (config.deltaSync && this.#key.length !== 4) this.#key = Uint32Array.from({ length: 4 }, () => prng.next());
  }

  /** True when the periodic exchange with this member can be a delta exchange. */
  accepts(slot: number): boolean {
    const { config, members, self } = this.#context;
    if (!config.deltaSync || (self.ext & EXT.deltaSync) === 0 || (members.ext(slot) & EXT.deltaSync) === 0)
      return false;
    return !this.#distrusted.delete(formatAddress(members.address(slot)));
  }

  /** Opens an exchange with a member. `report` is called with its outcome. */
  exchange(
    nowMs: number,
    slot: number,
    report: (nowMs: number, error: string | undefined) => void,
    announcement = this.announcement(NO_WORDS),
  ): void {
    const { config, members, stats } = this.#context;
    const to = members.address(slot);
    stats.pushPullsStarted++;
    stats.syncsStarted++;
    const version = versionFor(members.layers(slot));
    const conversation = { with: slot, version, key: announcement.key, salt: announcement.salt };
    const preparation = this.#prepare(conversation, announcement);
    this.#streams.start({
      to,
      expectsReply: true,
      deadlineMs: nowMs + config.tcpTimeoutMs,
      preparation,
      message: () => {
        atOnce(preparation);
        return this.#counted(announcement.openings.get(version) as Uint8Array);
      },
      reply: (reply) => this.#receive(reply, conversation),
      finish: (atMs, reply, error) => {
        const problem = reply === undefined ? error : undefined;
        if (problem === undefined) stats.pushPullsMerged++;
        else this.#distrust(to);
        report(atMs, problem);
      },
    });
  }

  /**
   * Handles a message on a stream that the other side opened. When `answer` is undefined, close the stream.
   */
  *accept(message: Uint8Array): SlicedTask<ReplyStep> {
    const step = yield* this.#receive(message, undefined);
    if (step.problem !== undefined) this.#context.stats.pushPullsFailed++;
    return step;
  }

  #distrust(to: Address): void {
    this.#context.stats.pushPullsFailed++;
    if (this.#distrusted.size >= DISTRUSTED_MAX) this.#distrusted.clear();
    this.#distrusted.add(formatAddress(to));
  }

  /**
   * Creates the announcement of the newly joined members in the slots `batch`. Pass it to exchange() for each
   * recipient, so that the first message is encoded only once.
   */
  announcement(batch: Uint32Array, isEntry = false): Announcement {
    return { key: this.#key.slice(), salt: this.#context.prng.next(), batch, isEntry, openings: new Map() };
  }

  *#prepare(conversation: Conversation, announcement: Announcement): SlicedTask<void> {
    const { version } = conversation;
    if (announcement.openings.has(version)) return;
    const blocks = yield* this.#rows.encode(announcement.batch, version, LIST_ROWS);
    yield* this.#hashInTurns(conversation);
    if (!announcement.openings.has(version))
      announcement.openings.set(
        version,
        yield* encodeSyncInTurns(this.#open(conversation, blocks, announcement.isEntry)),
      );
  }

  /** Builds the first message of an exchange. The table must already be hashed with this exchange's key and salt. */
  #open(conversation: Conversation, blocks: readonly Uint8Array[], isEntry: boolean): SyncMessage {
    const message = this.#message(1, conversation);
    if (blocks.length > 0) message.parts |= SYNC_PART.rows | (isEntry ? SYNC_PART.entry : 0);
    message.blocks = blocks;
    this.#addUserState(message);
    if (message.items >= SKETCH_MEMBERS_MIN) this.#addSketch(message, this.#estimate);
    return message;
  }

  /**
   * Handles a received message, in either role. `own` is set if we opened the exchange, and undefined if the peer did.
   */
  *#receive(bytes: Uint8Array, own: Conversation | undefined): SlicedTask<ReplyStep> {
    const { config, kernels, stats, timers } = this.#context;
    const message = decodeSync(bytes, config.membersMax, kernels.sync.digest.nameCapacity);
    if (typeof message === 'number') {
      countReject(stats, message);
      return failed('sync message cannot be read');
    }
    stats.syncBytesReceived += bytes.length;
    const isOurs = own !== undefined;
    if ((message.step & 1) === (isOurs ? 1 : 0)) return failed(`sync step ${message.step} is not theirs`);
    const { step } = message;
    // Every message may require reading the whole table, so each gets its own turn.
    yield;
    // In steps 1 and 3, `message.key` is the hash key of this exchange. In step 2 it is the acceptor's own hash key.
    this.#adoptKey(message.key);
    const conversation = own ?? { with: -1, version: message.version, key: message.key, salt: message.salt };
    if (step === 1 && message.blocks.length > 0)
      this.#context.joinBurst.expectLists(timers.nowMs, rowsIn(message.blocks));
    const merged = yield* this.#rows.merge(message.blocks, conversation.with, step === 1);
    if (merged.problem !== undefined) return failed(merged.problem);
    const answer = yield* step === 1
      ? this.#answerOpening(message, conversation, merged)
      : this.#answer(message, conversation, merged);
    if (step === 1) {
      stats.pushPullsMerged++;
      const isEntry = (message.parts & SYNC_PART.entry) !== 0;
      if (merged.heard.length > 0)
        this.#context.joinBurst.onListMerged(timers.nowMs, merged.heard, merged.better, isEntry);
    }
    if (message.userState.length > 0) config.mergeRemoteState?.(message.userState, false);
    if (answer === undefined || (own !== undefined && answer.parts === 0))
      return { answer: undefined, expectsReply: false, problem: undefined };
    const expectsReply = (answer.parts & SYNC_PART.last) === 0 && answer.step < 4 && answer.parts !== 0;
    return { answer: this.#counted(yield* encodeSyncInTurns(answer)), expectsReply, problem: undefined };
  }

  /** Builds step 2 of the exchange: the acceptor's answer to the initiator's first message. */
  *#answerOpening(theirs: SyncMessage, conversation: Conversation, merged: MergedRows): SlicedTask<SyncMessage> {
    const { stats } = this.#context;
    yield* this.#hashInTurns(conversation);
    const message = this.#message(2, conversation);
    message.key = this.#key;
    this.#addUserState(message);
    if (message.items === theirs.items && message.sumLow === theirs.sumLow && message.sumHigh === theirs.sumHigh) {
      stats.syncsEqual++;
      this.#updateEstimate(0);
      return message;
    }
    const found = this.#readSketch(theirs);
    if (found !== undefined) return yield* this.#differing(message, found, theirs.wants, merged);
    const estimate = this.#estimateOf(theirs);
    // `isTooMany`: more than half of the members differ, so a sketch would cost about as much as the rows that it
    // saves. There is no division by 2, because `estimate` counts each differing member twice (once per side).
    const isTooMany = estimate > Math.max(message.items, theirs.items);
    const { digest } = this.#context.kernels.sync;
    if (theirs.cells === 0 || isTooMany || cellsFor(estimate) > digest.cellCapacity)
      return yield* this.#allRows(message);
    this.#addSketch(message, estimate);
    return message;
  }

  /** Makes the message of step 3 or 4; undefined when there is nothing to send. */
  *#answer(theirs: SyncMessage, conversation: Conversation, merged: MergedRows): SlicedTask<SyncMessage | undefined> {
    const { parts, wants } = theirs;
    const has = (part: number): boolean => (parts & part) !== 0;
    if (theirs.step === 4 || parts === 0 || has(SYNC_PART.last)) return undefined;
    const message = this.#message(theirs.step + 1, conversation);
    if (has(SYNC_PART.sketch)) {
      yield* this.#hashInTurns(conversation);
      const hashed = this.#message(message.step, conversation);
      const found = this.#readSketch(theirs);
      return yield* found === undefined ? this.#allRows(hashed) : this.#differing(hashed, found, wants, merged);
    }
    const unheard = has(SYNC_PART.wantsAll) ? yield* this.#rows.unheard(merged.heard) : NO_WORDS;
    // With many rows, continue in a new turn, because each pass over them may cover a hundred thousand rows.
    if (unheard.length > HASHED_ROWS) yield;
    if (wants.length > 0) yield* this.#hashInTurns(conversation);
    const wanted = wants.length > 0 ? this.#matching(0, wants) : NO_WORDS;
    const slots = this.#rows.union(merged.better, unheard, wanted);
    // With no rows to send, end the exchange without a message, unless we are answering step 3. The peer has then asked
    // for rows and waits for our answer, even if we no longer have those rows.
    if (slots.length === 0 && theirs.step !== 3) return undefined;
    if (slots.length > HASHED_ROWS) yield;
    message.parts = slots.length === 0 ? SYNC_PART.last : SYNC_PART.rows | SYNC_PART.last;
    if (slots.length > 0) message.blocks = yield* this.#rows.encode(slots, message.version);
    return message;
  }

  /**
   * Completes `message` after #readSketch() has left the names of `found` differing items in the digest. It adds our
   * rows for those names, the rows that the peer asked for (`wants`), and the rows of which we have a newer version
   * (`better`). It also requests the rows of the names that we do not have.
   */
  *#differing(message: Draft, found: number, wants: Uint32Array, { better }: MergedRows): SlicedTask<SyncMessage> {
    const { digest } = this.#context.kernels.sync;
    const slots = this.#rows.union(better, this.#matching(found, wants));
    const lacking = unmatchedNames(digest);
    this.#updateEstimate(found);
    message.parts |= (slots.length > 0 ? SYNC_PART.rows : 0) | (lacking.length > 0 ? SYNC_PART.wants : 0);
    message.blocks = yield* this.#rows.encode(slots, message.version);
    message.wants = lacking;
    return message;
  }

  /**
   * Returns the slots of the rows to send: those of the `found` differing names that #readSketch() has left in the
   * digest, and those of the names that the peer asked for (`wants`).
   */
  #matching(found: number, wants: Uint32Array): Uint32Array {
    const { digest } = this.#context.kernels.sync;
    const names = Math.min(found + wants.length, digest.nameCapacity);
    setNames(digest, wants.subarray(0, names - found), found);
    return matchedSlots(digest, digest.match(names));
  }

  /** Builds a message with all our rows. The peer answers with those of its rows that the message lacks. */
  *#allRows(message: Draft): SlicedTask<SyncMessage> {
    this.#context.stats.syncsWhole++;
    this.#updateEstimate(ITEMS_MIN);
    message.parts |= SYNC_PART.rows | SYNC_PART.wantsAll;
    if (message.items > HASHED_ROWS) yield;
    message.blocks = yield* this.#rows.encode(this.#context.members.slots(), message.version);
    return message;
  }

  /**
   * Reads the peer's sketch. Returns the number of differing items, whose names are then in the digest; undefined when
   * the sketch cannot be read.
   */
  #readSketch(theirs: SyncMessage): number | undefined {
    const { digest } = this.#context.kernels.sync;
    const { cells, sketch } = theirs;
    if (cells < 4 || cells % 4 !== 0 || cells > digest.cellCapacity) return undefined;
    const found = digest.peel(cells, sketch, 0);
    return found < 0 ? undefined : found;
  }

  /**
   * Estimates the number of differing items from how many hash ranges have different sums in the two tables. A member
   * whose rows differ counts as two items, one per table.
   */
  #estimateOf(theirs: SyncMessage): number {
    const { digest } = this.#context.kernels.sync;
    const { rangeBits, ranges } = theirs;
    const fewest = Math.abs(theirs.items - digestSummary(digest).items);
    if (ranges.length === 0 || 1 << rangeBits > digest.rangeCapacity) return fewest;
    const count = digest.rangeSums(rangeBits);
    let different = 0;
    for (let i = 0; i < count; i++) if (digest.u8[digest.rangesOffset + 8 * i] !== ranges[i]) different++;
    // Only the lowest byte of each sum is compared, so 1 in 256 differing ranges looks equal; the factor 256 / 255
    // corrects that. When all ranges differ, no estimate is possible. `part` is then capped just below 1, and the
    // factor 4 gives a result that is probably too large.
    const part = Math.min(1 - 0.5 / count, ((different / count) * 256) / 255);
    return Math.max(fewest, Math.ceil(-count * Math.log(1 - part) * (part === 1 - 0.5 / count ? 4 : 2.2)));
  }

  #addSketch(message: Draft, estimate: number): void {
    const { digest } = this.#context.kernels.sync;
    const cells = Math.min(cellsFor(estimate), digest.cellCapacity - (digest.cellCapacity % 4));
    const sketch = new Uint8Array(cells * DIGEST_CELL_BYTES);
    digest.sketch(cells, sketch, 0);
    const count = digest.rangeSums(RANGE_BITS);
    message.parts |= SYNC_PART.sketch;
    message.cells = cells;
    message.sketch = sketch;
    message.rangeBits = RANGE_BITS;
    // Only step 1 carries the range sums. If the peer cannot decode our sketch, it uses them to size a larger sketch of
    // its own, and that is allowed only in step 2.
    if (message.step !== 1) return;
    message.parts |= SYNC_PART.ranges;
    message.ranges = new Uint8Array(count);
    for (let i = 0; i < count; i++) message.ranges[i] = digest.u8[digest.rangesOffset + 8 * i] as number;
  }

  #message(step: number, { version, key, salt }: Conversation): Draft {
    return {
      version,
      step,
      parts: 0,
      key,
      salt,
      ...digestSummary(this.#context.kernels.sync.digest),
      cells: 0,
      sketch: NO_BYTES,
      rangeBits: 0,
      ranges: NO_BYTES,
      blocks: [],
      wants: NO_WORDS,
      userState: NO_BYTES,
    };
  }

  #addUserState(message: Draft): void {
    const userState = this.#context.config.localState?.(false) ?? NO_BYTES;
    if (userState.length === 0) return;
    message.parts |= SYNC_PART.userState;
    message.userState = userState;
  }

  /**
   * Hashes the table, in several turns if it is large. Each turn hashes a longer prefix of the table. The hashes from
   * earlier turns are cached, so only the added rows cost time. Other exchanges wait meanwhile, because they may use
   * another hash key, which would invalidate the cache.
   *
   * For a large table, it yields once more at the end, so that the caller compares the hashes in a separate turn.
   */
  *#hashInTurns(conversation: Conversation): SlicedTask<void> {
    const { sync, table } = this.#context.kernels;
    const rowTop = slotEnd(table);
    const { hasLongRows } = this.#context.members;
    if (rowTop <= (hasLongRows ? LONG_STEP_ROWS : HASHED_ROWS)) {
      this.#hash(conversation);
      return;
    }
    for (let use = uses.get(sync.digest); use && use.turnsLeft-- > 0; use = uses.get(sync.digest)) yield;
    for (let rows = 0; rows < rowTop; ) {
      // The first steps are short, because V8 may not have compiled the hash functions yet.
      rows += hasLongRows ? LONG_STEP_ROWS : Math.min(STEP_ROWS.most, Math.max(STEP_ROWS.first, rows));
      this.#hash(conversation, rows);
      uses.set(sync.digest, { conversation, turnsLeft: WAIT_TURNS_MAX });
      yield;
    }
    if (uses.get(sync.digest)?.conversation !== conversation) this.#hash(conversation);
    uses.delete(sync.digest);
  }

  #hash({ key, salt }: Conversation, rowsMax?: number): void {
    const { sync, table } = this.#context.kernels;
    const { digest } = sync;
    const rows = slotEnd(table);
    if (rows > digest.capacity)
      digest.setArena(grownDigestArena(digest.arena, { capacity: Math.max(rows, 2 * digest.capacity) }));
    keyDigest(digest, key, salt);
    digest.hashTable(table, rowsMax);
    uses.delete(digest);
  }

  /** Uses the peer's hash key from now on if it is smaller than ours. */
  #adoptKey(key: Uint32Array): void {
    for (let i = 3; i >= 0; i--) {
      const theirs = key[i] as number;
      const ours = this.#key[i] ?? 0xffffffff;
      if (theirs > ours) return;
      if (theirs < ours) {
        this.#key = key.slice();
        return;
      }
    }
  }

  #updateEstimate(items: number): void {
    this.#estimate = Math.max(items, this.#estimate / 2);
  }

  #counted(message: Uint8Array): Uint8Array {
    this.#context.stats.syncBytesSent += message.length;
    return message;
  }
}

function versionFor(layers: number): number {
  if (forwardsOffers(layers)) return SYNC_VERSION.withOffers;
  return announcesStart(layers) ? SYNC_VERSION.withStarts : SYNC_VERSION.plain;
}

function cellsFor(items: number): number {
  return 4 * Math.ceil((CELLS_PER_ITEM * Math.max(items, ITEMS_MIN) + CELLS_EXTRA) / 4);
}

function failed(problem: string): ReplyStep {
  return { answer: undefined, expectsReply: false, problem };
}
