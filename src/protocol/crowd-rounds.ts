import { type Address, sameEndpoint } from '../util/address.ts';
import { STATUS } from '../wire/constants.ts';
import type { Context } from './context.ts';
import { CROWD_MIN, RecentCount, type Slices } from './slices.ts';
import { TIMER } from './timers.ts';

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
/** Whoever expects a list of a crowd does not ask others for so long, ms. */
export const EXPECTED_MS = ROUND_MS_MAX + 10_000;
/** A leader begins a round at most this often, ms. Anybody can send it a list. */
export const REPEAT_MS = 500;
/** Members that we tell at the same time. */
const AT_ONCE = 8;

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
  readonly #teller: (crowd: Uint32Array, isWhole: boolean) => Teller;
  /** Members that have joined through us lately, and the slots of those of whom nobody has heard. */
  readonly #joins = new RecentCount();
  readonly #own = new Set<number>();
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

  constructor(context: Context, slices: Slices, teller: (crowd: Uint32Array, isWhole: boolean) => Teller) {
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
    this.#own.add(slot);
    this.#plan(nowMs, Math.min(this.#quietMs, QUIET_MS_MAX));
    this.#latestMs = Math.min(this.#latestMs + JOIN_MS, this.#plannedMs + ROUND_MS_MAX);
    return true;
  }

  /** True while members join of whom our next round will tell. */
  get isGathering(): boolean {
    return this.#own.size > 0;
  }

  /** A member tells us of a crowd, or the member at this address will do it soon. */
  expect(nowMs: number, from?: Address): void {
    this.#from = from;
    this.#expectedMs = nowMs + EXPECTED_MS;
  }

  /** True after a list has come. False when we still wait for it, and may wait in vain. */
  get isTold(): boolean {
    return this.#from === undefined;
  }

  /** True when we have joined with a crowd, and most of it does not know us yet. */
  isAwaited(nowMs: number): boolean {
    return !this.isTold && this.isExpected(nowMs);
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
    this.#left = this.#slices.audience(isOwn);
    // Leaders pass on what they get, so they get all of it.
    const tell = this.#teller(Uint32Array.from(crowd), isOwn);
    this.#beganMs = nowMs;
    for (let i = 0; i < AT_ONCE; i++) this.#next(nowMs, tell);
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
