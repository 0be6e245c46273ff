import { ByteWriter } from '../../../core/util/byte-writer.ts';
import type { Prng } from '../../../core/util/prng.ts';
import { MessageReader } from '../reconcile/codec.ts';

/**
 * Two clocks agree when they differ by at most this many ms. Two members that both agree with the majority's clock then
 * differ by less than the default clockDriftMaxMs.
 */
export const TOLERANCE_MS = 20_000;
/** Members that are asked in one vote. */
const VOTERS = 7;
/** The retry interval for members that have not answered, ms, and the total number of attempts. */
const RETRY_MS = 200;
const TRIES = 3;
/** An answer with a longer round trip than this is ignored, ms. Its sender was paused, so its time is stale. */
const ROUND_TRIP_MAX_MS = 2000;
/**
 * When a vote on the time has no majority, the member that has used its time base the longest wins (see choose()).
 * These durations are measured over the network, so two that differ by at most this many ms count as equal. The
 * members' names then break the tie.
 */
const SAME_AGE_MS = 250;
/**
 * PAUSE_MS is the minimum time between two votes. REPEAT_MS is the interval at which we vote again while the majority
 * disagrees with our machine's clock, or no member has answered.
 */
const PAUSE_MS = 1000;
const REPEAT_MS = 10_000;

export interface ClusterClockPort {
  readonly node: string;
  /** Integer ms on a clock that never jumps. */
  now(): number;
  /** The machine's clock, ms since 1970. */
  wallMs(): number;
  ask(to: string, body: Uint8Array): void;
  /** Called when tick() has become due earlier than before. */
  wake(): void;
  /** Called when the machine's clock has jumped, so that writes from now on may get a wrong timestamp. */
  doubted(): void;
  /**
   * Called when the time that the maps use has jumped. `isVoted` is true when the cause was a vote among the members'
   * clocks, and false when it was the machine's clock.
   */
  stepped(byMs: number, isVoted: boolean): void;
  /** Called when a vote is over. `errorMs` is how far the machine's clock is ahead of the time in use. */
  settled(isConfirmed: boolean, errorMs: number): void;
}

/** One member's answer in a vote. Its clocks are stored as offsets from our monotonic clock. */
interface Ballot {
  readonly name: string;
  /** `machineMs` is the clock of the member's machine. `usedMs` is the possibly corrected time that its maps use. */
  readonly machineMs: number;
  readonly usedMs: number;
  /** When the member's time last jumped, or else when the member started, on our monotonic clock. */
  readonly sinceMs: number;
}

interface Vote {
  readonly voters: readonly string[];
  readonly ballots: Map<string, Ballot>;
  tries: number;
}

/**
 * The time that a node's maps use. It is the machine's clock as long as most members' clocks agree with it. Otherwise
 * it is the time of the majority. A node cannot tell by itself whether a jump of its clock is a correction or a fault.
 * So it ignores the jump until it has asked the other members for their times, which is called a vote. Votes are held
 * only when there is a reason for doubt.
 */
export class ClusterClock {
  readonly #port: ClusterClockPort;
  readonly #prng: Prng;
  readonly #peers = new Set<string>();
  /** The machine's clock minus the monotonic clock, at the last reading. */
  #machineMs: number;
  /** What is added to the machine's clock. */
  #correctionMs = 0;
  #sinceMs: number;
  /** True when the machine's clock has jumped since the last vote. */
  #hasJumped = false;
  /** True when other members have confirmed the time since the machine's clock last jumped. */
  isConfirmed = false;
  /** True when we have accepted a jump of the machine's clock because no member answered. */
  #hasFollowed = false;
  #vote: Vote | undefined;
  #votedMs = Number.NEGATIVE_INFINITY;
  /** When tick() is due. */
  dueMs = Number.POSITIVE_INFINITY;

  constructor(port: ClusterClockPort, prng: Prng) {
    this.#port = port;
    this.#prng = prng;
    this.#sinceMs = port.now();
    this.#machineMs = port.wallMs() - this.#sinceMs;
  }

  /** The time for stamps and times to live, ms since 1970. */
  wallMs(): number {
    const wallMs = this.#port.wallMs();
    const machineMs = wallMs - this.#port.now();
    const jumpMs = machineMs - this.#machineMs;
    this.#machineMs = machineMs;
    if (Math.abs(jumpMs) > TOLERANCE_MS / 2) this.#noteJump(jumpMs);
    return wallMs + this.#correctionMs;
  }

  /** True while a vote runs, or is needed and about to begin. */
  get isVoting(): boolean {
    return this.#vote !== undefined || (this.#peers.size > 0 && !Number.isFinite(this.#votedMs));
  }

  /**
   * True when our latest timestamps may be wrong because we accepted a clock jump that no member has confirmed, and the
   * vote that will check it is running or pending.
   */
  awaitsVote(nowMs: number): boolean {
    return this.#hasFollowed && (this.#vote !== undefined || this.#peers.size === 0 || this.dueMs <= nowMs);
  }

  /** Notes a change of a member. `isLive` is true when it is another live member that has maps. */
  notePeer(name: string, isLive: boolean): void {
    const hadNobody = this.#peers.size === 0;
    if (isLive) this.#peers.add(name);
    else {
      this.#peers.delete(name);
    }
    if (hadNobody && !this.isConfirmed) this.#voteAt(0);
  }

  /**
   * Call this when another member's timestamp is too far ahead. Returns true when a recent vote has confirmed our time,
   * so that the other member's clock must be wrong. Otherwise it schedules a vote.
   */
  doubt(nowMs: number): boolean {
    const isChecked = !this.isVoting && nowMs - this.#votedMs < REPEAT_MS && this.#sinceMs < this.#votedMs;
    if (!isChecked) this.#voteAt(this.#votedMs + PAUSE_MS);
    return isChecked;
  }

  /** Returns the answer to a member's request; undefined when it cannot be read. */
  answer(nowMs: number, request: Uint8Array): Uint8Array | undefined {
    const input = new MessageReader(request);
    const [askedMs, theirMs] = [input.varint(), input.varint()];
    if (input.refused !== undefined) return undefined;
    const usedMs = this.wallMs();
    if (!agree(theirMs, usedMs)) this.#voteAt(this.#votedMs + PAUSE_MS);
    return varints(askedMs, usedMs - this.#correctionMs, usedMs, nowMs - this.#sinceMs);
  }

  /** Handles a member's answer to our request for its time. */
  hear(nowMs: number, name: string, answer: Uint8Array): void {
    const input = new MessageReader(answer);
    const [askedMs, machineMs, usedMs, ageMs] = [input.varint(), input.varint(), input.varint(), input.varint()];
    if (input.refused !== undefined || !this.#peers.has(name)) return;
    const vote = this.#vote;
    if (!vote?.voters.includes(name) || nowMs - askedMs > ROUND_TRIP_MAX_MS) return;
    vote.ballots.set(name, { name, machineMs: machineMs - nowMs, usedMs: usedMs - nowMs, sinceMs: nowMs - ageMs });
    const own = this.#ownBallot();
    const supporters = [...vote.ballots.values()].filter((ballot) => agree(ballot.machineMs, own.machineMs));
    if (vote.ballots.size === vote.voters.length || 2 * (supporters.length + 1) > vote.voters.length + 1)
      this.#decide(nowMs, vote);
  }

  tick(nowMs: number): void {
    this.wallMs();
    if (nowMs < this.dueMs) return;
    this.#vote ??= { voters: this.#drawVoters(), ballots: new Map(), tries: 0 };
    const vote = this.#vote;
    if (vote.voters.length === 0 || vote.tries++ >= TRIES) {
      this.#decide(nowMs, vote);
      return;
    }
    this.dueMs = nowMs + RETRY_MS;
    for (const name of vote.voters) if (!vote.ballots.has(name)) this.#ask(nowMs, name);
  }

  #noteJump(jumpMs: number): void {
    this.isConfirmed = false;
    this.#correctionMs -= jumpMs;
    this.#port.doubted();
    if (this.#peers.size === 0) {
      this.#correct(0, false);
      return;
    }
    this.#hasJumped = true;
    this.#vote = undefined;
    this.#voteAt(0);
  }

  #decide(nowMs: number, { voters, ballots }: Vote): void {
    const own = this.#ownBallot();
    this.isConfirmed = ballots.size > 0;
    if (this.isConfirmed) {
      this.#hasFollowed = false;
      const chosenMs = choose(own, [...ballots.values()], voters.length + 1);
      if (agree(chosenMs, own.machineMs)) this.#correct(0, true);
      else if (!agree(chosenMs, own.usedMs)) this.#correct(chosenMs - own.machineMs, true);
    } else if (this.#hasJumped) this.#correct(0, false);
    this.#hasJumped = false;
    this.#vote = undefined;
    this.#votedMs = nowMs;
    const isSettled = this.#peers.size === 0 || (this.isConfirmed && this.#correctionMs === 0);
    this.dueMs = isSettled ? Number.POSITIVE_INFINITY : nowMs + REPEAT_MS;
    if (voters.length > 0) this.#port.settled(this.isConfirmed, -this.#correctionMs);
  }

  #correct(correctionMs: number, isVoted: boolean): void {
    const byMs = correctionMs - this.#correctionMs;
    this.#correctionMs = correctionMs;
    if (Math.abs(byMs) <= TOLERANCE_MS / 2) return;
    this.#sinceMs = this.#port.now();
    this.#hasFollowed = !isVoted;
    this.#port.stepped(byMs, isVoted);
  }

  #ownBallot(): Ballot {
    const machineMs = this.#machineMs;
    return { name: this.#port.node, machineMs, usedMs: machineMs + this.#correctionMs, sinceMs: this.#sinceMs };
  }

  #voteAt(ms: number): void {
    if (this.#vote !== undefined || this.#peers.size === 0 || ms >= this.dueMs) return;
    this.dueMs = ms;
    this.#port.wake();
  }

  #drawVoters(): string[] {
    const peers = [...this.#peers];
    if (peers.length <= VOTERS) return peers;
    const voters = new Set<string>();
    while (voters.size < VOTERS) voters.add(peers[this.#prng.below(peers.length)] as string);
    return [...voters];
  }

  #ask(nowMs: number, name: string): void {
    this.#port.ask(name, varints(nowMs, this.wallMs()));
  }
}

/**
 * Returns the time that a majority of the machines agree on. If there is no majority, for example when two members
 * disagree, it returns the time of the member that has gone the longest without a jump (`sinceMs`). So a member whose
 * clock has jumped, or that has just started, adopts the other member's time.
 */
function choose(own: Ballot, others: readonly Ballot[], electorate: number): number {
  const all = [own, ...others];
  for (const { machineMs } of all) {
    const count = all.filter((ballot) => agree(ballot.machineMs, machineMs)).length;
    if (2 * count > electorate || count === all.length) return machineMs;
  }
  const firstMs = Math.min(...all.map(({ sinceMs }) => sinceMs));
  const oldest = all.filter(({ sinceMs }) => sinceMs - firstMs <= SAME_AGE_MS);
  return oldest.reduce((a, b) => (b.name < a.name ? b : a)).usedMs;
}

function agree(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= TOLERANCE_MS;
}

function varints(...numbers: readonly number[]): Uint8Array {
  const out = new ByteWriter(8 * numbers.length);
  for (const number of numbers) out.varint(Math.max(0, number));
  return out.toBytes();
}
