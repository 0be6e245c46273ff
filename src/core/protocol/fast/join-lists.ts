import { forwardsOffers, repairsItself } from '../../wire/capabilities.ts';
import { STATUS } from '../../wire/constants.ts';
import { BURST_JOINS_MIN, RecentCount } from '../base/recent-count.ts';
import { TIMER } from '../base/timers.ts';
import type { Context } from '../table/context.ts';
import type { ZoneScope } from '../table/scope.ts';
import type { SliceLeaders } from './slice-leaders.ts';

/** A join list is sent to its receivers in a "round". A round begins once nobody has joined for this long, ms. */
const QUIET_MS = 400;
/**
 * The upper limit for the quiet time before a join list is sent, ms. That time starts at QUIET_MS, and grows to three
 * times the longest gap between two joins, because on a busy machine joins arrive in batches.
 */
const QUIET_MS_MAX = 2000;
/** A join burst is over when nobody has joined for this long, ms. */
const BURST_MS = 10_000;
/**
 * While members keep joining, a join list is sent (a "round" begins) at least this often, ms. On a busy machine the
 * interval grows to ROUND_SHARE times the duration of the last round, up to ROUND_MS_MAX.
 */
const ROUND_MS = 1000;
const ROUND_MS_MAX = 30_000;
const ROUND_SHARE = 5;
/**
 * Each join extends the deadline for sending the next join list (see ROUND_MS) by this much, ms. So lists become rare
 * at hundreds of joins per second. Sending a list costs one stream per member, and at that rate the list would be
 * outdated before it has reached them all.
 */
const JOIN_MS = 20;
/**
 * An overloaded seed extends that deadline to this much for each member, ms, unless clusters are merging. Otherwise the
 * lists would slow the starts down, and slower starts would cause more lists.
 */
const BUSY_MEMBER_MS = 40;
/** An overloaded seed takes this many recent joins for a burst, because its machine cannot start members faster. */
const BUSY_JOINS_MIN = 8;
/** Delay before a leader forwards a list, ms, so that it can batch the lists of several members. */
const PAUSE_MS = 20;
/**
 * The minimum interval at which a slice leader forwards join lists, ms. Anybody can send the leader a list, and without
 * this limit each one could make it contact its whole slice.
 */
export const REPEAT_MS = 500;
/**
 * A list is sent to at most AT_ONCE members concurrently. A long list goes to fewer, so that about ROWS_AT_ONCE rows
 * are in transit. All leaders send at the same time, and members that share a machine merge their lists in turns.
 */
const AT_ONCE = 8;
const ROWS_AT_ONCE = 1024;

/** Sends a list to the member in this slot. Calls `done` at the end, whatever the outcome. */
type ListSender = (nowMs: number, slot: number, done: (nowMs: number, error: string | undefined) => void) => void;
/** Encodes the list of the members in these slots. `isEntry`: its receivers are to spread it in their zones. */
export type ListSenderOf = (slots: Uint32Array, isEntry: boolean) => ListSender;

/**
 * Announces a join burst, in which many members join through one seed (protocol §24.5). Sending each join to each
 * member would take n x n messages. So the seed waits until the burst is over, and sends a list of the new members to
 * the slice leaders (see SliceLeaders). Each leader forwards the list to its slice. Every member thus learns of
 * hundreds or thousands of joins at once.
 *
 * With zones, the seed also sends the list to one relay of each other zone, which sends it to that zone's leaders.
 */
export class JoinLists {
  readonly #context: Context;
  readonly #leaders: SliceLeaders;
  readonly #senderOf: ListSenderOf;
  /** The number of recent joins through us, and the slots of the joiners that we have not announced yet. */
  readonly #joins = new RecentCount();
  readonly #own = new Set<number>();
  readonly #newcomers = new Set<number>();
  /** When the latest member of a join burst joined through us. */
  #joinedMs = Number.NEGATIVE_INFINITY;
  #quietMs = QUIET_MS;
  /** Slots of the members that we have not announced to our slice yet. */
  readonly #forSlice = new Set<number>();
  /** True when some of them have entered our zone through us, so that the other leaders need them too. */
  #isEntry = false;
  /** When we last began to send a join list. */
  #notifiedMs = Number.NEGATIVE_INFINITY;
  #isScheduled = false;
  /** For the next join list: when it was scheduled, when it should be sent, and the deadline for sending it. */
  #plannedMs = 0;
  #dueMs = 0;
  #latestMs = 0;
  /** When the last round began, and how long it took, ms. */
  #beganMs = 0;
  #tookMs = 0;
  /** Slots of the members that the current join list has yet to be sent to. */
  #left: number[] = [];
  #running = 0;
  /** The leaders among its receivers. If one does not answer, we send the list to its slice ourselves. */
  #forwarders = new Set<number>();

  constructor(context: Context, leaders: SliceLeaders, senderOf: ListSenderOf) {
    this.#context = context;
    this.#leaders = leaders;
    this.#senderOf = senderOf;
  }

  /** True when this cluster spreads join bursts as lists. */
  get isPossible(): boolean {
    return this.#isEnabled && !this.#leaders.isMixed;
  }

  /**
   * Records a join through this node. Returns true during a join burst. The member is then announced in the next join
   * list, so the caller must not announce it.
   */
  take(nowMs: number, slot: number): boolean {
    if (this.#isEnabled) this.#leaders.update();
    if (!this.isPossible) return false;
    this.#joins.note(nowMs);
    const isOver = this.#own.size === 0 && nowMs >= this.#joinedMs + BURST_MS;
    const { joinBurst, members, timers } = this.#context;
    const least = timers.isOverloaded && joinBurst.isLoneJoin ? BUSY_JOINS_MIN : BURST_JOINS_MIN;
    if (isOver && !this.#joins.isMany(nowMs, 0, least)) return false;
    const isFirst = nowMs >= this.#joinedMs + QUIET_MS_MAX;
    this.#quietMs = isFirst ? QUIET_MS : Math.max(this.#quietMs, 3 * (nowMs - this.#joinedMs));
    this.#joinedMs = nowMs;
    this.#own.add(slot);
    if (joinBurst.isLoneJoin) this.#newcomers.add(slot);
    joinBurst.batch = {
      size: this.#own.size,
      newcomers: this.#newcomers,
      slotsBefore: joinBurst.batch?.slotsBefore ?? members.slotsEnd,
    };
    this.#plan(nowMs, Math.min(this.#quietMs, QUIET_MS_MAX));
    this.#latestMs = Math.min(this.#latestMs + JOIN_MS, this.#plannedMs + ROUND_MS_MAX);
    return true;
  }

  /**
   * Handles a join list that another member has sent us. If we lead a slice, we forward only the members that we have
   * not announced to it yet. So lists do not loop when two members both consider themselves the leader.
   */
  passOn(nowMs: number, batch: readonly number[], isEntry: boolean): void {
    if (this.#isEnabled) this.#leaders.update();
    if (!this.isPossible || !(isEntry || this.#leaders.isLeader)) return;
    const { members } = this.#context;
    const before = this.#forSlice.size;
    this.#isEntry ||= isEntry;
    for (const slot of batch) if (isEntry || members.statusSinceMs(slot) > this.#notifiedMs) this.#forSlice.add(slot);
    if (this.#forSlice.size > before) this.#plan(nowMs, Math.max(PAUSE_MS, this.#notifiedMs + REPEAT_MS - nowMs));
  }

  /** Sends the next list at once. Call this when we leave. */
  hurry(nowMs: number): void {
    this.#dueMs = nowMs;
    this.#schedule(nowMs);
  }

  /** Begins a round when it is time. */
  tick(nowMs: number): void {
    if (!this.#isScheduled) return;
    this.#isScheduled = false;
    const { members, scope, timers } = this.#context;
    const isBusy = timers.isOverloaded && this.#own.size > 0 && this.#newcomers.size === this.#own.size;
    const busyMs = isBusy ? Math.min(BUSY_MEMBER_MS * members.count, ROUND_MS_MAX) : 0;
    const atMs = Math.min(this.#dueMs, Math.max(this.#latestMs, this.#plannedMs + busyMs));
    if (nowMs < atMs || this.#running > 0) {
      this.#schedule(Math.max(nowMs + REPEAT_MS / 5, atMs));
      return;
    }
    const isOwn = this.#own.size > 0;
    const own = this.#living(this.#own);
    const slots = this.#living(new Set([...this.#own, ...this.#forSlice]));
    this.#own.clear();
    this.#newcomers.clear();
    this.#context.joinBurst.batch = undefined;
    this.#forSlice.clear();
    this.#notifiedMs = nowMs;
    const isDirect = isOwn && this.#areZonesMixed;
    const audience = isDirect
      ? [...this.#living(members.slots())].filter((slot) => !members.isSelf(slot))
      : this.#leaders.audience(isOwn || this.#isEntry);
    const hasLeaders = !isDirect && (isOwn || this.#isEntry) && this.#leaders.hasSlices;
    this.#forwarders = new Set(hasLeaders ? this.#leaders.firstHop() : []);
    this.#isEntry = false;
    // Reversed because #next() pops from the end. So the members that joined earliest get the list first.
    this.#left = audience.reverse();
    this.#beganMs = nowMs;
    if (isOwn && !isDirect && scope.isPart) {
      const enter = this.#senderOf(own, true);
      for (const relays of (scope as ZoneScope).others().values()) sendToOne(nowMs, relays, enter);
    }
    const send = this.#senderOf(slots, false);
    for (let i = 0; i < AT_ONCE && i * slots.length < ROWS_AT_ONCE; i++) this.#next(nowMs, send);
  }

  get #isEnabled(): boolean {
    const { config, self } = this.#context;
    return config.urgentNews && config.deltaSync && self.isFast;
  }

  /** True when we have a zone, and some member has none or would not forward a list in its own. */
  get #areZonesMixed(): boolean {
    const { members, scope } = this.#context;
    const forwards = (slot: number): boolean =>
      forwardsOffers(members.layers(slot)) &&
      repairsItself(members.layers(slot)) &&
      (scope as ZoneScope).zoneAt(slot) !== '';
    return scope.isPart && !this.#living(members.slots()).every(forwards);
  }

  #living(slots: Iterable<number>): Uint32Array {
    const { members } = this.#context;
    return Uint32Array.from(slots).filter((slot) => members.isUsed(slot) && members.status(slot) <= STATUS.suspect);
  }

  #plan(nowMs: number, pauseMs: number): void {
    this.#dueMs = nowMs + pauseMs;
    if (this.#isScheduled) return;
    this.#plannedMs = nowMs;
    this.#latestMs = nowMs + Math.min(Math.max(ROUND_MS, ROUND_SHARE * this.#tookMs), ROUND_MS_MAX);
    this.#schedule(this.#dueMs);
  }

  #schedule(atMs: number): void {
    this.#isScheduled = true;
    this.#context.timers.schedule(atMs, TIMER.joinList, 0);
  }

  #next(nowMs: number, send: ListSender): void {
    const slot = this.#left.pop();
    if (slot === undefined) return;
    this.#running++;
    send(nowMs, slot, (atMs, error) => {
      this.#running--;
      if (error !== undefined && this.#forwarders.delete(slot)) this.#left.push(...this.#leaders.sliceAround(slot));
      this.#tookMs = atMs - this.#beganMs;
      this.#next(atMs, send);
    });
  }
}

/** Tries these relays in turn. If none answers, their zone is cut off, and its relays catch up when it returns. */
function sendToOne(nowMs: number, [first, ...rest]: readonly number[], send: ListSender): void {
  if (first !== undefined) send(nowMs, first, (atMs, error) => error === undefined || sendToOne(atMs, rest, send));
}
