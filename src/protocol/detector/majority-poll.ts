import { PICK } from '../../kernels/contract.ts';
import { LONG_AGO_MS } from '../base/timers.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import { pickedSlots } from '../table/table-fields.ts';
import { Ping, type PingPort } from './ping.ts';
import { isInFlight, SIZE_KEPT_MS, vetoMs, voteLateMs } from './timing.ts';
import { POLL, type StageOf } from './transitions.ts';

/**
 * A large cluster is polled by sample. The poll is won when those who answer outnumber the others by this many. A
 * member that reaches a third of the cluster achieves that in less than one of 2^LEAD polls.
 */
const LEAD = 16;
/** Each attempt adds the voters that the lead lacks and some spare ones, up to this many in all. */
const POLLED_MAX = 64;
const SPARE_VOTERS = 6;
const ATTEMPTS = 3;

type Voters = readonly number[];

/** Starts the polls that make a dead declaration EVIDENCE.confirmed (protocol §12.5). */
export class MajorityPolls {
  readonly #port: PingPort;
  /** The most living members lately, without those that have left since. */
  #size = 0;
  #sizeMs = 0;
  #leaves = 0;

  constructor(port: PingPort) {
    this.#port = port;
  }

  /** Call this in each protocol period. */
  noteSize(nowMs: number): void {
    const { members, stats, unverified } = this.#port.context;
    this.#size -= stats.memberEvents.leave - this.#leaves;
    this.#leaves = stats.memberEvents.leave;
    const living = Math.min(members.livingCount, unverified.memberCount);
    if (living < this.#size && nowMs - this.#sizeMs < SIZE_KEPT_MS) return;
    this.#size = living;
    this.#sizeMs = nowMs;
  }

  /**
   * Returns undefined when too few members are alive to win. But a member that has refuted before may be one that few
   * reach, so then all voters are asked at once, if only for a veto.
   */
  open(nowMs: number, accused: number, hasCrashed = false): MajorityPoll | undefined {
    const { kernels, members, unverified } = this.#port.context;
    this.noteSize(nowMs);
    const picked = kernels.table.sample(nowMs, POLLED_MAX, PICK.alive | unverified.pick, 0, accused);
    const isThorough = !hasCrashed && members.incarnation(accused) > 1;
    if (!isThorough && members.livingCount - 2 < this.#size >> 1) return undefined;
    const voters = [...pickedSlots(kernels.table, picked)];
    return new MajorityPoll(this.#port, accused, hasCrashed, voters, this.#size, isThorough);
  }
}

/**
 * Finds out whether a majority of the cluster reaches us, and does not reach the accused: each voter pings it, because
 * a network heals link by link. Where witnesses confirm a crash, it is enough that the voters answer us.
 */
export class MajorityPoll {
  /** A voter that has heard the accused, which vetoes the poll. */
  vetoer: number | undefined;
  #stage: StageOf<typeof POLL> = 'open';
  readonly #port: PingPort;
  readonly #accused: number;
  readonly #hasCrashed: boolean;
  readonly #voters: Voters;
  readonly #half: number;
  /** Failed members have their share of the sample, as members that do not answer. */
  readonly #weight: number;
  /** In the order of the voters. */
  readonly #asked: Ping[] = [];
  readonly #silent = new Map<number, Ping>();
  readonly #isThorough: boolean;
  #attempts = 0;
  /** When the last answer came, and until when those that are merely late may follow it. */
  answeredMs = LONG_AGO_MS;
  #awaitedMs = LONG_AGO_MS;
  #vetoEndMs: number | undefined;

  constructor(port: PingPort, accused: number, hasCrashed: boolean, voters: Voters, size: number, isThorough: boolean) {
    this.#isThorough = isThorough;
    this.#port = port;
    this.#accused = accused;
    this.#hasCrashed = hasCrashed;
    this.#voters = voters;
    this.#half = size >> 1;
    this.#weight = Math.max(1, size / port.context.members.livingCount);
    this.#count();
  }

  get isWon(): boolean {
    return this.#stage === 'won';
  }

  get #lead(): number {
    return 2 * (this.#asked.length - this.#silent.size) - Math.round(this.#asked.length * this.#weight);
  }

  /** For how much longer a won poll waits for a veto, ms. */
  get vetoMs(): number {
    return this.isWon ? Math.max(0, (this.#vetoEndMs ?? 0) - this.#port.context.timers.nowMs) : 0;
  }

  /** True while a sample of a large cluster may still be won. */
  get isUndecided(): boolean {
    return this.#voters.length === POLLED_MAX && this.#weight < 2 && this.#stage === 'open';
  }

  /** True when no answer has come yet, or they come late. */
  get isLate(): boolean {
    return this.#silent.size === this.#asked.length || this.#awaitedMs > this.answeredMs;
  }

  /**
   * Asks those who have not answered. Call it only together with a packet to the accused. Lateness adds no work: it
   * waits while answers still trickle in, and before the first answer it only repeats a few questions.
   */
  send(): void {
    const { config, members, scope, timers } = this.#port.context;
    if (this.#stage !== 'open' || timers.nowMs < this.#awaitedMs) return;
    const asked = this.#asked.length;
    const isUnanswered = asked > 0 && asked === this.#silent.size;
    if (!isUnanswered && this.#attempts++ >= (this.#isThorough ? 1 : ATTEMPTS)) return;
    const more = this.#isThorough ? POLLED_MAX : isUnanswered ? 0 : LEAD - this.#lead + SPARE_VOTERS;
    for (const voter of this.#voters.slice(asked, asked + more)) {
      const ping: Ping = new Ping(this.#port, this.#hasCrashed ? voter : this.#accused, (isAck) =>
        this.#onVote(voter, isAck, ping.startMs),
      );
      this.#asked.push(ping);
      this.#silent.set(voter, ping);
    }
    for (const [voter, ping] of [...this.#silent].slice(0, isUnanswered ? config.indirectChecks : POLLED_MAX)) {
      if (!members.hasAddress(voter) || (!scope.has(voter) && isInFlight(config, timers.nowMs - ping.startMs)))
        continue;
      if (this.#hasCrashed) ping.sendAlone();
      else ping.viaProber(voter, true);
    }
  }

  /** Sends the status of the accused to those who have answered. */
  announce(): void {
    const witnesses = this.#voters.slice(0, this.#asked.length).filter((voter) => !this.#silent.has(voter));
    const batch = new UpdateBatch();
    batch.addMember(this.#port.context.members, this.#accused);
    batch.send(this.#port.outbox, witnesses);
  }

  close(): void {
    for (const ping of this.#asked) ping.close();
  }

  #count(): void {
    const hasMajority = this.#asked.length - this.#silent.size >= this.#half || this.#lead >= LEAD;
    if (this.vetoer !== undefined && this.#stage !== 'vetoed') this.#stage = POLL.transition(this.#stage, 'veto');
    else if (hasMajority && this.#stage === 'open') this.#stage = POLL.transition(this.#stage, 'majority');
  }

  #onVote(voter: number, isAck: boolean, askedMs: number): void {
    const { config, timers } = this.#port.context;
    if (isAck && !this.#hasCrashed) this.vetoer = voter;
    else this.#silent.delete(voter);
    this.#count();
    this.answeredMs = timers.nowMs;
    this.#awaitedMs = timers.nowMs + voteLateMs(config, timers.nowMs - askedMs);
    if (2 * this.#silent.size < this.#asked.length) this.#vetoEndMs ??= timers.nowMs + vetoMs(config);
  }
}
