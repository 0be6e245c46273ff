import { PICK } from '../../kernels/contract.ts';
import type { StageOf } from '../../util/state-machine.ts';
import { LONG_AGO_MS } from '../base/timers.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import { pickedSlots } from '../table/table-fields.ts';
import { HostProbe } from './host-probe.ts';
import { Ping, type PingPort, type StreamReport } from './ping.ts';
import { announcedPauseMs } from './policies.ts';
import { indirectAckMs, isInFlight, REFUTED_MS, SIZE_KEPT_MS, voteLateMs } from './timing.ts';
import { POLL } from './transitions.ts';
import { votesNeeded } from './votes.ts';

/** The most members that the table picks in one call. */
const PICKED_MAX = 64;
const POLLED_MAX = 128;
/**
 * In a large cluster only a sample of the members (the probers) is polled. It grows to these sizes until it decides the
 * poll. The first tolerates one silent prober, and the last 30 % of them.
 */
const SAMPLES = [22, 44, POLLED_MAX] as const;
/** The size of the first sample when a HostProbe is likely to win the poll. */
const FEW_PROBERS = 6;
/** A poll that is not won tells at most this many probers of the death. Further ones mostly get duplicates. */
const ANNOUNCED_MAX = 44;
/** The number of rounds in which silent probers are asked again. */
const ATTEMPTS = 3;

interface PollPlan {
  readonly accused: number;
  readonly hasCrashed: boolean;
  /** The living members besides us and the accused, and how many of them make a majority together with us. */
  readonly voters: number;
  readonly majority: number;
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
    const { members, reachability, unverified } = this.#port.context;
    this.noteSize(nowMs);
    const hasRefuted = members.incarnation(accused) > 1 && nowMs - members.statusSinceMs(accused) < REFUTED_MS;
    const isThorough = !hasCrashed && hasRefuted && announcedPauseMs(this.#port.context, accused) === 0;
    const voters = Math.min(members.livingCount, unverified.memberCount) - 2;
    const majority = Math.max(1, this.#size >> 1);
    const lacksVoters = !isThorough && members.livingCount - 2 < majority;
    // A proxy accepts connections during a partition too.
    const probesHost = !hasCrashed && reachability.isEndToEnd;
    if (lacksVoters && !probesHost) return undefined;
    return new MajorityPoll(this.#port, { accused, hasCrashed, voters, majority, isThorough, lacksVoters, probesHost });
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
  #probers: readonly number[] = [];
  /** Each sample wins the poll with `lacking` further votes of its probers. */
  readonly #samples: { readonly probers: readonly number[]; lacking: number }[] = [];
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
    this.#pickProbers();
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

  /**
   * False when so many probers are silent that not even the largest sample is likely to win, as in a split. The margin
   * is one standard deviation of the share that has answered.
   */
  get #isPromising(): boolean {
    const asked = this.#asked.length;
    const most = Math.min(POLLED_MAX, this.#plan.voters);
    const share = Math.min(1, 1 - this.#silent.size / asked + 0.5 / Math.sqrt(asked));
    return asked > this.#silent.size && share * most >= this.#votesNeeded(most);
  }

  /** How much longer a poll that is won stays open, in case a prober still forwards an ack of the accused, ms. */
  get indirectAckMs(): number {
    return this.isWon ? Math.max(0, (this.#ackEndMs ?? 0) - this.#port.context.timers.nowMs) : 0;
  }

  /** True while the poll is open, the cluster is large, and a majority of it is still listed as alive. */
  get isUndecided(): boolean {
    return this.#probers.length >= PICKED_MAX && this.#plan.voters >= this.#plan.majority && this.#isOpen;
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
   * Asks the probers that are alive and have not answered. Call it only when also sending a packet to the accused.
   *
   * Late answers are a sign of overload, so this method avoids adding load. Until the first answer arrives, it repeats
   * only a few requests. While late answers are still arriving, it sends nothing.
   */
  send(): void {
    const { members, timers } = this.#port.context;
    if (!this.#isOpen || timers.nowMs < this.#awaitedMs) return;
    this.probeHost();
    if (this.#plan.lacksVoters && !this.#host?.isConnected) return;
    for (const [prober, ping] of this.#nextRound()) {
      if (!members.isAlive(prober) || !members.hasAddress(prober) || this.#isUnderWay(prober, ping)) continue;
      if (this.#plan.hasCrashed) ping.sendAlone();
      else ping.viaProber(prober, true);
    }
  }

  /** Sends the status of the accused to probers that have answered. */
  announce(): void {
    const answered = this.#probers.slice(0, this.#asked.length).filter((prober) => !this.#silent.has(prober));
    const batch = new UpdateBatch();
    batch.addMember(this.#port.context.members, this.#plan.accused);
    batch.send(this.#port.outbox, answered.slice(0, ANNOUNCED_MAX));
  }

  close(): void {
    for (const ping of this.#asked) ping.close();
  }

  /** Grows the sample, and returns the probers to ask now: the new ones, and the silent ones while attempts are left. */
  #nextRound(): [prober: number, ping: Ping][] {
    const { config, timers } = this.#port.context;
    const silentBefore = this.#silent.size;
    const isUnanswered = silentBefore > 0 && silentBefore === this.#asked.length;
    // Under overload, a silent prober of a large cluster is late or dead, so a repeated request would only add load.
    const attempts = this.#plan.isThorough || (timers.isOverloaded && this.isUndecided) ? 1 : ATTEMPTS;
    this.#growSample();
    const silent = [...this.#silent];
    if (isUnanswered) return silent.slice(0, config.indirectChecks);
    return silent.slice(this.#attempts++ < attempts ? 0 : silentBefore, POLLED_MAX);
  }

  /** True when the prober is in another zone, and its answer cannot have arrived yet. */
  #isUnderWay(prober: number, { startMs }: Ping): boolean {
    const { config, scope, timers } = this.#port.context;
    return !scope.has(prober) && isInFlight(config, timers.nowMs - startMs);
  }

  #pickProbers(): void {
    const { kernels, timers, unverified } = this.#port.context;
    const picked = kernels.table.sample(timers.nowMs, PICKED_MAX, PICK.alive | unverified.pick, 0, this.#plan.accused);
    this.#probers = [...new Set([...this.#probers, ...pickedSlots(kernels.table, picked)])];
  }

  #firstSampleSize(): number {
    const [small, medium] = SAMPLES;
    if (this.#plan.isThorough) return PICKED_MAX;
    // The HostProbe will win the poll, and further probers could not reach a paused process anyway.
    if (this.isAccusedPaused) return FEW_PROBERS;
    // No sample can win, so a larger one would be wasted.
    if (this.#plan.lacksVoters) return small;
    // After many deaths, a majority takes nearly all of the living, which the small sample cannot show.
    return this.#votesNeeded(small) <= small ? small : medium;
  }

  /** The next of SAMPLES. The sample keeps its size if there is none, or if even the largest would probably lose. */
  #grownSampleSize(): number {
    const asked = this.#asked.length;
    const larger = SAMPLES.find((size) => size > asked);
    return larger !== undefined && this.#isPromising ? larger : asked;
  }

  #growSample(): void {
    const { accused, hasCrashed } = this.#plan;
    const wanted = this.#asked.length === 0 ? this.#firstSampleSize() : this.#grownSampleSize();
    // Further picks overlap with the earlier ones, so the largest sample may stay smaller than POLLED_MAX.
    if (wanted > PICKED_MAX && this.#probers.length === PICKED_MAX) for (let i = 0; i < 2; i++) this.#pickProbers();
    const added = this.#probers.slice(this.#asked.length, wanted);
    if (added.length === 0) return;
    for (const prober of added) {
      const ping: Ping = new Ping(this.#port, hasCrashed ? prober : accused, (isAck) =>
        this.#onVote(prober, isAck, ping.startMs),
      );
      this.#asked.push(ping);
      this.#silent.set(prober, ping);
    }
    this.#addSample();
  }

  /**
   * Probers are picked among the members that are listed as alive, so the sample says nothing about the others. In a
   * split, each further death or suspicion raises our side's share of those members.
   */
  #addSample(): void {
    const { members } = this.#port.context;
    const probers = this.#probers.slice(0, this.#asked.length).filter((prober) => members.isAlive(prober));
    const voters = Math.min(this.#plan.voters, members.aliveCount - (members.isAlive(this.#plan.accused) ? 2 : 1));
    const votes = probers.filter((prober) => !this.#silent.has(prober)).length;
    this.#samples.push({ probers, lacking: this.#votesNeeded(probers.length, voters) - votes });
  }

  #votesNeeded(asked: number, voters = this.#plan.voters): number {
    return votesNeeded(asked, Math.max(asked, voters), this.#plan.majority);
  }

  #count(): void {
    const hasMajority = this.#samples.some(({ lacking }) => lacking <= 0);
    if (this.ackedBy !== undefined && this.#stage !== 'acked')
      this.#stage = POLL.transition(this.#stage, 'indirect ack');
    else if (hasMajority && this.#stage === 'open') this.#stage = POLL.transition(this.#stage, 'majority');
  }

  #onVote(prober: number, isAck: boolean, askedMs: number): void {
    const { config, timers } = this.#port.context;
    if (isAck && !this.#plan.hasCrashed) this.ackedBy = prober;
    else if (this.#silent.delete(prober)) {
      this.#host?.onVote(timers.nowMs - askedMs);
      for (const sample of this.#samples) if (sample.probers.includes(prober)) sample.lacking--;
    }
    this.#count();
    this.answeredMs = timers.nowMs;
    this.#awaitedMs = timers.nowMs + voteLateMs(config, timers.nowMs - askedMs);
    if (2 * this.#silent.size < this.#asked.length || this.#host?.isProven)
      this.#ackEndMs ??= timers.nowMs + indirectAckMs(config);
  }
}
