import { type Address, sameEndpoint } from '../../util/address.ts';
import { STATUS } from '../../wire/constants.ts';
import { TIMER } from '../base/timers.ts';
import type { Context } from '../table/context.ts';
import { CROWD_MIN, RecentCount, type Slices } from './slices.ts';

/**
 * A round begins when nobody has joined for this long, ms, or for three times the longest pause between
 * two joins.
 * On a busy machine they come in batches.
 */
const QUIET_MS = 400;
const QUIET_MS_MAX = 2000;
/** A crowd is over when nobody has joined for this long, ms. */
const CROWD_MS = 10_000;
/**
 * While members go on joining, a round begins at least this often, ms. If rounds take longer than a fraction
 * of this, because the machine is busy with the joins, they begin less often.
 */
const ROUND_MS = 1000;
const ROUND_MS_MAX = 30_000;
const ROUND_SHARE = 5;
/**
 * Each join postpones the round by this much, ms. A round costs each member a stream, and while hundreds join
 * in a second it is out of date before its end.
 */
const JOIN_MS = 20;
/**
 * Leaders pass a crowd on this much later. Then they can pass on what several members tell them together, ms.
 */
const PAUSE_MS = 20;
/**
 * Whoever expects the list of a crowd does not ask others for so long, ms. Each member that is told before it
 * adds JOIN_MS, up to CROWD_MAX of them. Otherwise a machine with thousands of members would get all their
 * questions while it is still busy with the lists.
 */
export const EXPECTED_MS = ROUND_MS_MAX + 10_000;
const CROWD_MAX = 10_000;
/** A leader begins a round at most this often, ms. Anybody can send it a list. */
export const REPEAT_MS = 500;
/** We tell at most so many members at the same time, and fewer when that would be more rows. */
const AT_ONCE = 8;
const ROWS_AT_ONCE = 8192;

/** A crowd that has joined through us, and of which nobody else has heard. */
export interface Gathering {
  readonly size: number;
  /** All other members that we knew when it began have slots below this one. */
  readonly slotsBefore: number;
}

/** Tells a member of these slots. Calls `done` at the end, whatever the outcome. */
export type Teller = (nowMs: number, slot: number, done: (nowMs: number) => void) => void;

/**
 * Tells everybody of a crowd that joins through one member (protocol §24.5). One message to each member for
 * each join would be n x n messages. So the member through which they join waits until the crowd is over, and
 * sends the leaders (see Slices) a list of it. Each leader does the same with its slice. So each member
 * learns of hundreds or thousands at once.
 */
export class CrowdRounds {
  readonly #context: Context;
  readonly #slices: Slices;
  readonly #teller: (crowd: Uint32Array) => Teller;
  readonly #onTold: (nowMs: number) => void;
  /** Members that have joined through us lately, and the slots of those of whom nobody has heard. */
  readonly #joins = new RecentCount();
  readonly #own = new Set<number>();
  #slotsBefore = 0;
  /** When the last of them joined. */
  #joinedMs = Number.NEGATIVE_INFINITY;
  #quietMs = QUIET_MS;
  /** Slots of members of whom our slice has not heard. */
  readonly #forSlice = new Set<number>();
  /** When our slice was last told. */
  #toldMs = Number.NEGATIVE_INFINITY;
  #expectedMs = Number.NEGATIVE_INFINITY;
  /** The address of the member that will tell us of a crowd; undefined when it has done so. */
  #from: Address | undefined;
  #isScheduled = false;
  /** When the next round was planned, when it should begin, and when it must. */
  #plannedMs = 0;
  #dueMs = 0;
  #latestMs = 0;
  /** When the last round began, and how long it took, ms. */
  #beganMs = 0;
  #tookMs = 0;
  /** Members that the present round has not reached yet. */
  #left: number[] = [];
  #running = 0;

  /** `onTold` is called when we have merged a list. */
  constructor(
    context: Context,
    slices: Slices,
    teller: (crowd: Uint32Array) => Teller,
    onTold: (nowMs: number) => void,
  ) {
    this.#onTold = onTold;
    this.#context = context;
    this.#slices = slices;
    this.#teller = teller;
  }

  /**
   * A member has joined through us. Returns true when so many do that a round tells of them, and nothing else
   * should.
   */
  takes(nowMs: number, slot: number): boolean {
    if (!this.#isPossible) return false;
    this.#joins.note(nowMs);
    const isOver = this.#own.size === 0 && nowMs >= this.#joinedMs + CROWD_MS;
    if (isOver && !this.#joins.isMany(nowMs, 0, CROWD_MIN)) return false;
    const isFirst = nowMs >= this.#joinedMs + QUIET_MS_MAX;
    this.#quietMs = isFirst ? QUIET_MS : Math.max(this.#quietMs, 3 * (nowMs - this.#joinedMs));
    this.#joinedMs = nowMs;
    if (this.#own.size === 0) this.#slotsBefore = this.#context.roster.slotsEnd;
    this.#own.add(slot);
    this.#plan(nowMs, Math.min(this.#quietMs, QUIET_MS_MAX));
    this.#latestMs = Math.min(this.#latestMs + JOIN_MS, this.#plannedMs + ROUND_MS_MAX);
    return true;
  }

  /** Members of whom our next round will tell; undefined when there are none. */
  get gathering(): Gathering | undefined {
    return this.#own.size > 0 ? { size: this.#own.size, slotsBefore: this.#slotsBefore } : undefined;
  }

  /** We have joined after so many others of a crowd. The member at this address will have us told of it. */
  await(nowMs: number, from: Address, before: number): void {
    this.#from = from;
    this.#expect(nowMs, before);
  }

  /** A list with so many rows has come. Others may get theirs much later. */
  onList(nowMs: number, rows: number): void {
    this.#expect(nowMs, rows);
  }

  #expect(nowMs: number, members: number): void {
    this.#expectedMs = nowMs + EXPECTED_MS + JOIN_MS * Math.min(members, CROWD_MAX);
  }

  /** Until then others tell of a crowd. */
  get expectedMs(): number {
    return this.#expectedMs;
  }

  /** True when we have joined with a crowd, and most of it does not know us yet. */
  isAwaited(nowMs: number): boolean {
    return this.#from !== undefined && this.isExpected(nowMs);
  }

  /** The slot of the member for whose list we wait, -1 = none. */
  awaitedSlot(nowMs: number): number {
    return this.#from !== undefined && this.isExpected(nowMs) ? this.#context.roster.slotAt(this.#from) : -1;
  }

  /**
   * A member has failed or left. Returns true when we waited for its list. Then we do not wait any longer.
   */
  stopWaiting(nowMs: number, slot: number): boolean {
    const from = this.#from;
    if (from === undefined || !this.isExpected(nowMs)) return false;
    if (!sameEndpoint(this.#context.roster.address(slot), from)) return false;
    this.#expectedMs = nowMs;
    return true;
  }

  /** True while others tell us of a crowd, so that we need not ask. */
  isExpected(nowMs: number): boolean {
    return nowMs < this.#expectedMs;
  }

  /** True while so many members join that rounds and exchanges tell of them, and gossip should not. */
  isCrowded(nowMs: number): boolean {
    return this.isExpected(nowMs) || (this.#isPossible && this.#slices.isSettling(nowMs));
  }

  /**
   * Another member has told us of this crowd. If we lead a slice, we pass on what it has not heard from us.
   * So lists do not go round in circles when two members think that they lead.
   */
  onTold(nowMs: number, crowd: readonly number[]): void {
    this.#from = undefined;
    this.#onTold(nowMs);
    if (!this.#isPossible || !this.#slices.isLeader()) return;
    const { roster } = this.#context;
    const before = this.#forSlice.size;
    for (const slot of crowd) if (roster.statusSinceMs(slot) > this.#toldMs) this.#forSlice.add(slot);
    if (this.#forSlice.size > before) this.#plan(nowMs, Math.max(PAUSE_MS, this.#toldMs + REPEAT_MS - nowMs));
  }

  /** Begins a round when it is time. */
  tick(nowMs: number): void {
    this.#isScheduled = false;
    const atMs = Math.min(this.#dueMs, this.#latestMs);
    if (nowMs < atMs || this.#running > 0) {
      this.#schedule(Math.max(nowMs + REPEAT_MS / 5, atMs));
      return;
    }
    const { roster } = this.#context;
    const isOwn = this.#own.size > 0;
    const crowd = new Set([...this.#own, ...this.#forSlice]);
    this.#own.clear();
    this.#forSlice.clear();
    this.#toldMs = nowMs;
    for (const slot of crowd) if (!roster.isUsed(slot) || roster.status(slot) > STATUS.suspect) crowd.delete(slot);
    // Those who have joined first are told first.
    this.#left = this.#slices.audience(isOwn).reverse();
    const tell = this.#teller(Uint32Array.from(crowd));
    this.#beganMs = nowMs;
    for (let i = 0; i < AT_ONCE && i * crowd.size < ROWS_AT_ONCE; i++) this.#next(nowMs, tell);
  }

  get #isPossible(): boolean {
    const { config, scope, self } = this.#context;
    return config.urgentNews && config.deltaSync && self.isFast && !scope.isPart && !this.#slices.isMixed;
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
    this.#context.timers.schedule(atMs, TIMER.crowdRound, 0);
  }

  #next(nowMs: number, tell: Teller): void {
    const slot = this.#left.pop();
    if (slot === undefined) return;
    this.#running++;
    tell(nowMs, slot, (atMs) => {
      this.#running--;
      this.#tookMs = atMs - this.#beganMs;
      this.#next(atMs, tell);
    });
  }
}
