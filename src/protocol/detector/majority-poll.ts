import { PICK } from '../../kernels/contract.ts';
import { LONG_AGO_MS } from '../base/timers.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import { pickedSlots } from '../table/table-fields.ts';
import { HostProbe } from './host-probe.ts';
import { Ping, type PingPort, type StreamReport } from './ping.ts';
import { announcedPauseMs } from './policies.ts';
import { indirectAckMs, isInFlight, REFUTED_MS, SIZE_KEPT_MS, voteLateMs } from './timing.ts';
import { POLL, type StageOf } from './transitions.ts';

/**
 * In a large cluster only a sample of the members is polled. The poll is won when those that answer outnumber the
 * silent ones by this margin. A member that can reach only a third of the cluster wins fewer than one in 2^LEAD polls.
 */
const LEAD = 16;
/**
 * A poll asks at most POLLED_MAX members (the probers). Each attempt asks as many new probers as the winning margin
 * LEAD still requires, plus SPARE_PROBERS.
 */
const POLLED_MAX = 64;
const SPARE_PROBERS = 6;
const ATTEMPTS = 3;

interface PollPlan {
  readonly accused: number;
  readonly hasCrashed: boolean;
  readonly probers: readonly number[];
  /** The cluster size of which the poll needs a majority. */
  readonly size: number;
  /** True to ask all probers at once, in search of a path to the accused. */
  readonly isThorough: boolean;
  /** True when too few members are alive for a majority, so that only a HostProbe can win the poll. */
  readonly lacksVoters: boolean;
  readonly probesHost: boolean;
}

/**
 * Starts majority polls. A won poll raises the evidence of a dead declaration to EVIDENCE.confirmed (protocol §12.5).
 */
export class MajorityPolls {
  readonly #port: PingPort;
  /** The recent peak number of living members, minus those that have left since. */
  #size = 0;
  #sizeMs = 0;
  #leaves = 0;

  constructor(port: PingPort) {
    this.#port = port;
  }

  /** Updates `#size`, the cluster size of which a poll needs a majority. Call this in each protocol period. */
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
   * Starts a poll about the accused. Returns undefined when it could not be won.
   *
   * If the accused has refuted an accusation lately and has not crashed, the poll always starts, and asks all probers
   * at once. Such a member may be reachable by only a few others, and an indirect ack from one of them shows that it is
   * alive. That search is left out when announced pauses explain the earlier accusation.
   */
  open(nowMs: number, accused: number, hasCrashed = false): MajorityPoll | undefined {
    const { kernels, members, reachability, unverified } = this.#port.context;
    this.noteSize(nowMs);
    const picked = kernels.table.sample(nowMs, POLLED_MAX, PICK.alive | unverified.pick, 0, accused);
    const hasRefuted = members.incarnation(accused) > 1 && nowMs - members.statusSinceMs(accused) < REFUTED_MS;
    const isThorough = !hasCrashed && hasRefuted && announcedPauseMs(this.#port.context, accused) === 0;
    const size = this.#size;
    const lacksVoters = !isThorough && members.livingCount - 2 < size >> 1;
    // A proxy accepts connections during a partition too.
    const probesHost = !hasCrashed && reachability.isEndToEnd;
    if (lacksVoters && !probesHost) return undefined;
    const probers = [...pickedSlots(kernels.table, picked)];
    return new MajorityPoll(this.#port, { accused, hasCrashed, probers, size, isThorough, lacksVoters, probesHost });
  }
}

/**
 * Finds out whether a majority of the cluster can reach us but cannot reach the accused member.
 *
 * We ask other members (the probers) to ping the accused. Our own pings are not enough: a partition heals link by link,
 * so a prober may reach the accused before we can. If the accused is known to have crashed, the probers only have to
 * answer a ping from us.
 *
 * The poll is also won without a majority while a HostProbe proves that only the process is silent.
 */
export class MajorityPoll {
  /** A prober that has received an ack from the accused. If there is one, the poll fails. */
  ackedBy: number | undefined;
  /** Set it when the accused has been silent for too long for packet loss to be the cause. */
  isLongSilence = false;
  #stage: StageOf<typeof POLL> = 'open';
  readonly #port: PingPort;
  readonly #plan: PollPlan;
  #host: HostProbe | undefined;
  /**
   * The factor that makes failed members count as silent probers, although only live members can be polled. It is the
   * cluster's recent peak size divided by the number of live members. `#lead` multiplies the number of asked probers by
   * it.
   */
  readonly #weight: number;
  /** The pings that we have asked the probers to send, in the order of the probers. */
  readonly #asked: Ping[] = [];
  readonly #silent = new Map<number, Ping>();
  #attempts = 0;
  /** When the last prober answered. If answers are arriving late, send() sends nothing until `#awaitedMs`. */
  answeredMs = LONG_AGO_MS;
  #awaitedMs = LONG_AGO_MS;
  #ackEndMs: number | undefined;

  constructor(port: PingPort, plan: PollPlan) {
    this.#port = port;
    this.#plan = plan;
    this.#weight = Math.max(1, plan.size / port.context.members.livingCount);
    this.#count();
  }

  get isWon(): boolean {
    return this.#stage === 'won' || (this.#stage === 'open' && this.#host?.isProven === true);
  }

  /** True when the accused's process is paused or starved, so that further packets would only wait in its socket. */
  get isAccusedPaused(): boolean {
    return this.isLongSilence && this.#host?.isConnected === true;
  }

  get #isOpen(): boolean {
    return this.#stage === 'open' && !this.isWon;
  }

  get #lead(): number {
    return 2 * (this.#asked.length - this.#silent.size) - Math.round(this.#asked.length * this.#weight);
  }

  /**
   * The number of further probers to ask. A HostProbe needs only a few votes. But after a short silence, each further
   * prober is also a chance to reach a member that merely loses packets.
   */
  get #waveSize(): number {
    const needsFew = this.#attempts === 1 && this.isAccusedPaused;
    return SPARE_PROBERS + (needsFew ? 0 : LEAD - this.#lead);
  }

  /** How much longer a poll that is won stays open, in case a prober still forwards an ack of the accused, ms. */
  get indirectAckMs(): number {
    return this.isWon ? Math.max(0, (this.#ackEndMs ?? 0) - this.#port.context.timers.nowMs) : 0;
  }

  /**
   * True while the poll is open, uses a full sample of POLLED_MAX members, and can still be won. It can be won only if
   * more than half of the cluster is live (`#weight` < 2).
   */
  get isUndecided(): boolean {
    return this.#plan.probers.length === POLLED_MAX && this.#weight < 2 && this.#isOpen;
  }

  /** True when no answer has come yet, or the answers come late. */
  get isLate(): boolean {
    return this.#silent.size === this.#asked.length || this.#awaitedMs > this.answeredMs;
  }

  /** Starts the HostProbe, whose ping also ends in `report`. Returns false if this poll has none. */
  probeHost(report?: StreamReport): boolean {
    if (this.#plan.probesHost) this.#host ??= new HostProbe(this.#port, this.#plan.accused, report);
    return this.#plan.probesHost;
  }

  /**
   * Asks the probers that have not answered. Call it only when also sending a packet to the accused.
   *
   * Late answers are a sign of overload, so this method avoids adding load. Until the first answer arrives, it repeats
   * only a few requests. While late answers are still arriving, it sends nothing.
   */
  send(): void {
    const { config, members, scope, timers } = this.#port.context;
    if (!this.#isOpen || timers.nowMs < this.#awaitedMs) return;
    this.probeHost();
    if (this.#plan.lacksVoters && !this.#host?.isConnected) return;
    const asked = this.#asked.length;
    const isUnanswered = asked > 0 && asked === this.#silent.size;
    if (!isUnanswered && this.#attempts++ >= (this.#plan.isThorough ? 1 : ATTEMPTS)) return;
    const more = this.#plan.isThorough ? POLLED_MAX : isUnanswered ? 0 : this.#waveSize;
    for (const prober of this.#plan.probers.slice(asked, asked + more)) {
      const ping: Ping = new Ping(this.#port, this.#plan.hasCrashed ? prober : this.#plan.accused, (isAck) =>
        this.#onVote(prober, isAck, ping.startMs),
      );
      this.#asked.push(ping);
      this.#silent.set(prober, ping);
    }
    for (const [prober, ping] of [...this.#silent].slice(0, isUnanswered ? config.indirectChecks : POLLED_MAX)) {
      if (!members.hasAddress(prober) || (!scope.has(prober) && isInFlight(config, timers.nowMs - ping.startMs)))
        continue;
      if (this.#plan.hasCrashed) ping.sendAlone();
      else ping.viaProber(prober, true);
    }
  }

  /** Sends the status of the accused to the probers that have answered. */
  announce(): void {
    const answered = this.#plan.probers.slice(0, this.#asked.length).filter((prober) => !this.#silent.has(prober));
    const batch = new UpdateBatch();
    batch.addMember(this.#port.context.members, this.#plan.accused);
    batch.send(this.#port.outbox, answered);
  }

  close(): void {
    for (const ping of this.#asked) ping.close();
  }

  #count(): void {
    const hasMajority = this.#asked.length - this.#silent.size >= this.#plan.size >> 1 || this.#lead >= LEAD;
    if (this.ackedBy !== undefined && this.#stage !== 'acked')
      this.#stage = POLL.transition(this.#stage, 'indirect ack');
    else if (hasMajority && this.#stage === 'open') this.#stage = POLL.transition(this.#stage, 'majority');
  }

  #onVote(prober: number, isAck: boolean, askedMs: number): void {
    const { config, timers } = this.#port.context;
    if (isAck && !this.#plan.hasCrashed) this.ackedBy = prober;
    else if (this.#silent.delete(prober)) this.#host?.onVote(timers.nowMs - askedMs);
    this.#count();
    this.answeredMs = timers.nowMs;
    this.#awaitedMs = timers.nowMs + voteLateMs(config, timers.nowMs - askedMs);
    if (2 * this.#silent.size < this.#asked.length || this.#host?.isProven)
      this.#ackEndMs ??= timers.nowMs + indirectAckMs(config);
  }
}
