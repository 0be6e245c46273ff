import { beginMessage, openMessage, readSum, writeSum } from './codec.ts';
import { versionBytes } from './coverage.ts';
import { BUDGET_BYTES_DEFAULT, isSame, newStats, rootOf } from './exchange-state.ts';
import {
  type Conversation,
  type ConversationOptions,
  type ConversationStats,
  type RangeSum,
  REFUSED,
  type ReconcileStore,
  type Refused,
  type Strategy,
  type Turn,
} from './port.ts';
import { GAPS_MAX } from './writer-log.ts';

const FLAG = {
  /** The checksums of both stores are equal, so the exchange is over. */
  equal: 1,
  /** The writers' versions have been compared already. The remaining differences need the full comparison. */
  afterVersions: 2,
  /** The two stores have different hash keys, so they can only compare versions. */
  foreign: 4,
  /** The sender has missed so many separate writes that a digest of versions cannot list all the gaps. */
  gappy: 8,
} as const;
const FLAGS_ALL = 15;
/**
 * A threshold for the number of differing records per writer. Above it, comparing the writers' versions is cheaper than
 * comparing all records.
 */
const MANY_PER_WRITER = 1 / 16;

export interface ChecksumFirstPlan {
  readonly id: number;
  /**
   * The strategy that compares versions, that is, which sequence numbers of each writer a store has seen (WriterVersion
   * in port.ts). It is cheap, but does not find every difference.
   */
  readonly versions: Strategy;
  /** The strategy that compares all records. */
  readonly full: Strategy;
  /**
   * When either side has more writers than this, comparing versions costs more than the full comparison, unless many
   * records differ.
   */
  readonly writersMax: number;
}

interface Checksums {
  readonly flags: number;
  readonly keyId: number;
  readonly records: RangeSum;
  readonly versions: RangeSum;
}

/**
 * The default strategy of a map. It compares checksums first, so two equal stores exchange only two short messages
 * (Demers et al. 1987, §1.4). If they differ, it runs other strategies as stages. The stage of versions compares which
 * sequence numbers of each writer the stores have seen. The full comparison compares all records.
 *
 *   opener     sums of records and of versions
 *   acceptor   answers "equal", or opens a stage: versions when those differ and writers are few, else the
 *              full comparison
 *   ...        the stage runs
 *
 * The side that ended a stage of versions sends sums again. "equal" ends the conversation; otherwise the
 * other side opens the full comparison.
 *
 * With many writers, the acceptor opens the full comparison at once. If the sums in its opening message show many
 * differences, the opener sets that message aside and runs a stage of versions first. The opener answers the saved
 * message afterwards, if the stores may still differ.
 *
 * The first byte of a message names its strategy. Stores with different hash keys (when not all nodes have
 * the same one yet) compare only versions, and `needsFull` stays true.
 */
export class ChecksumFirstConversation implements Conversation {
  readonly #store: ReconcileStore;
  readonly #options: ConversationOptions;
  readonly #plan: ChecksumFirstPlan;
  readonly #own: ConversationStats = newStats();
  readonly #stages = new Map<number, Conversation>();
  #current: Conversation | undefined;
  /** True while we wait for the answer to the checksums that we have sent. */
  #isWaiting = false;
  #isOver = false;
  #hasBegun = false;
  #isForeign = false;
  #lacking = 0;
  /** The acceptor's opening message of the full comparison, set aside while versions are compared first. */
  #kept: Uint8Array | undefined;

  constructor(store: ReconcileStore, options: ConversationOptions, plan: ChecksumFirstPlan) {
    this.#store = store;
    this.#options = options;
    this.#plan = plan;
  }

  get stats(): ConversationStats {
    const total = { ...this.#own };
    for (const { stats } of this.#stages.values()) {
      for (const name of Object.keys(total) as (keyof ConversationStats)[]) total[name] += stats[name];
    }
    return total;
  }

  get needsFull(): boolean {
    return this.#isForeign;
  }

  get lacking(): number {
    return Math.max(this.#lacking, this.#current?.lacking ?? 0);
  }

  begin(_nowMs: number): Uint8Array {
    this.#hasBegun = true;
    return this.#checksums(0);
  }

  receive(nowMs: number, bytes: Uint8Array): Turn {
    if (this.#isOver) return this.#refuse(REFUSED.outOfTurn);
    const { id, versions, full } = this.#plan;
    if (bytes[0] === id) return this.#compare(nowMs, bytes);
    if (bytes[0] !== versions.id && bytes[0] !== full.id) return this.#refuse(REFUSED.unknown);
    if (!this.#hasBegun) return this.#refuse(REFUSED.outOfTurn);
    this.#isWaiting = false;
    if (bytes[0] === full.id && this.#isMuch(bytes)) {
      this.#kept = bytes.slice();
      return { reply: this.#stage(versions).begin(nowMs), isDone: false, refused: undefined };
    }
    const isVersions = bytes[0] === versions.id;
    const turn = this.#stage(isVersions ? versions : full).receive(nowMs, bytes);
    if (turn.refused !== undefined) return this.#refuse(turn.refused);
    if (turn.reply !== undefined || !turn.isDone) return { ...turn, isDone: turn.isDone && !isVersions };
    if (isVersions && this.#kept === undefined)
      return { reply: this.#checksums(FLAG.afterVersions), isDone: false, refused: undefined };
    if (isVersions) {
      const { needsFull, stats } = this.#stage(versions);
      // The comparison of versions has ended. Resume the postponed full comparison (`#kept`) if it was incomplete or
      // transferred no record. If it transferred none, the stores differ in writes that both have already seen, which
      // only the full comparison can find.
      if (needsFull || stats.entriesSent + stats.entriesApplied === 0)
        return this.#resume(nowMs, this.#kept as Uint8Array);
    }
    this.#isOver = true;
    return turn;
  }

  next(nowMs: number): Uint8Array | undefined {
    return this.#current?.next(nowMs);
  }

  #compare(nowMs: number, bytes: Uint8Array): Turn {
    const theirs = decode(this.#plan.id, bytes);
    if (typeof theirs === 'string') return this.#refuse(theirs);
    const { versions, full, writersMax } = this.#plan;
    const { log } = this.#store;
    const isAnswer = (theirs.flags & (FLAG.equal | FLAG.foreign)) !== 0;
    const isAfter = (theirs.flags & FLAG.afterVersions) !== 0;
    // Refuse a message that is out of turn, or the two sides could continue for ever. An answer to our checksums is in
    // turn only while we wait for one. The peer's own checksums are in turn once at the start, and once after the stage
    // of versions (`isAfter`).
    const isInTurn = isAnswer
      ? this.#isWaiting
      : isAfter
        ? !this.#isWaiting && this.#stages.has(versions.id) && !this.#stages.has(full.id)
        : !this.#hasBegun;
    if (!isInTurn) return this.#refuse(REFUSED.outOfTurn);
    this.#hasBegun = true;
    this.#lacking = theirs.records.count - this.#store.index.size;
    this.#own.messagesReceived++;
    this.#own.bytesReceived += bytes.length;
    this.#isForeign = theirs.keyId !== this.#store.index.keyId;
    if (isAnswer) {
      this.#isOver = true;
      return { reply: undefined, isDone: true, refused: undefined };
    }
    if (this.#isForeign) {
      this.#isOver = isAfter;
      const reply = isAfter ? this.#checksums(FLAG.foreign) : this.#stage(versions).begin(nowMs);
      return { reply, isDone: isAfter, refused: undefined };
    }
    const isCovered = isSame(theirs.versions, log.sum);
    // Normally the exchange ends only if both the records and the versions (`isCovered`) are equal. But after a
    // complete comparison of versions, equal records are enough. The versions may never match: if one side has already
    // collected a tombstone, the other side cannot receive that write any more.
    const isEnough = isCovered || (isAfter && !this.#stages.get(versions.id)?.needsFull);
    if (isSame(theirs.records, rootOf(this.#store)) && isEnough) {
      this.#isOver = true;
      return { reply: this.#checksums(FLAG.equal), isDone: true, refused: undefined };
    }
    if (this.#kept) return this.#resume(nowMs, this.#kept);
    const isFew = Math.max(log.writers, theirs.versions.count) <= writersMax;
    const isGapped = (theirs.flags & FLAG.gappy) !== 0 || log.isGappy;
    // The full comparison is also the better choice when either store is empty. If the transfer is interrupted, the
    // next full comparison continues where it stopped, even if records were replaced in between.
    const isEmpty = theirs.records.count === 0 || this.#store.index.size === 0;
    const stage = !isAfter && !isCovered && isFew && !isGapped && !isEmpty ? versions : full;
    return { reply: this.#stage(stage).begin(nowMs), isDone: false, refused: undefined };
  }

  /**
   * True when the peer's opening message of the full comparison shows so many differences that versions should be
   * compared first.
   */
  #isMuch(opening: Uint8Array): boolean {
    const { full } = this.#plan;
    const { log } = this.#store;
    if (this.#stages.size > 0 || full.estimate === undefined || log.isGappy) return false;
    this.#lacking = full.estimate(this.#store, this.#options.salt, opening);
    if (this.#lacking <= MANY_PER_WRITER * log.writers) return false;
    let bytes = 0;
    for (const version of log.versions()) bytes += versionBytes(version, GAPS_MAX);
    return bytes < (this.#options.budgetBytes ?? BUDGET_BYTES_DEFAULT) / 2;
  }

  /** Answers the opening message of the full comparison, which was set aside in #kept. */
  #resume(nowMs: number, opening: Uint8Array): Turn {
    this.#kept = undefined;
    const turn = this.#stage(this.#plan.full).receive(nowMs, opening);
    this.#isOver = turn.reply === undefined;
    return turn;
  }

  #stage(strategy: Strategy): Conversation {
    const known = this.#stages.get(strategy.id);
    this.#current = known ?? strategy.converse(this.#store, this.#options);
    if (!known) this.#stages.set(strategy.id, this.#current);
    return this.#current;
  }

  #refuse(refused: Refused): Turn {
    this.#isOver = true;
    return { reply: undefined, isDone: false, refused };
  }

  #checksums(flags: number): Uint8Array {
    const gaps = this.#store.log.isGappy ? FLAG.gappy : 0;
    const out = beginMessage(this.#plan.id, flags | gaps, 64);
    out.u32(this.#store.index.keyId);
    writeSum(out, rootOf(this.#store));
    writeSum(out, this.#store.log.sum);
    this.#isWaiting = (flags & (FLAG.equal | FLAG.foreign)) === 0;
    this.#own.messagesSent++;
    this.#own.bytesSent += out.length;
    return out.toBytes();
  }
}

function decode(id: number, bytes: Uint8Array): Checksums | Refused {
  const { input, flags } = openMessage(id, bytes, FLAGS_ALL);
  const keyId = input.u32();
  const records = readSum(input);
  const versions = readSum(input);
  return input.isComplete() ? { flags, keyId, records, versions } : (input.refused as Refused);
}
