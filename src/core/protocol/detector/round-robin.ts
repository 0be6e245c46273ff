import { PICK } from '../../kernels/contract.ts';
import { type Address, sameEndpoint } from '../../util/address.ts';
import { Few } from '../base/few.ts';
import { PacketSilence } from '../base/packet-silence.ts';
import { areBothFast } from '../table/context.ts';
import { Shedding } from '../table/shedding.ts';
import { pickedSlots } from '../table/table-fields.ts';
import { UNVERIFIED_PER_PERIOD } from '../table/unverified-members.ts';
import type { ProbeParts } from './parts.ts';
import { Ping } from './ping.ts';
import { IDLE_PERIODS } from './probe-pace.ts';
import type { Ring } from './ring.ts';
import { type AckReaders, RoundRobinProbe } from './round-robin-probe.ts';

/** While timers are late, at most this many periods in a row are skipped. The ring continues to watch members. */
const SHED_PERIODS_MAX = 5;
/**
 * An idle node runs only a few of its protocol periods (see ProbePace). Of the periods that it runs, one in this many
 * probes a random member.
 */
const IDLE_PROBE_PERIODS = 4;
/** While this node is not idle, it also probes its predecessor on the ring, once in this many periods. */
const PROOF_PERIODS = 8;
/** We give up on the join list of a seed that has answered none of this many pings in a row. */
const SEED_PINGS_MAX = 3;

/**
 * SWIM's round-robin probing (protocol §11). Each protocol period starts the next probe, even if earlier ones are still
 * running. So a member that does not answer does not delay the others.
 */
export class RoundRobin {
  /** The running probes, at most one per member. */
  readonly probes = new Few<RoundRobinProbe>();
  readonly readers: AckReaders;
  readonly ring: Ring;
  readonly #parts: ProbeParts;
  readonly #shedding: Shedding;
  #idlePeriods = 0;
  #periods = 0;
  /** The unanswered ping to the seed whose join list we await. */
  #seedPing: Ping | undefined;
  #seedPingsSent = 0;
  readonly #silence = new PacketSilence();

  constructor(parts: ProbeParts, readers: AckReaders, ring: Ring) {
    this.#parts = parts;
    this.readers = readers;
    this.ring = ring;
    this.#shedding = new Shedding(parts.context, SHED_PERIODS_MAX);
  }

  /** Starts a protocol period. */
  tick(nowMs: number, lateMs: number): void {
    const { context, membership, pace } = this.#parts;
    const { farthest, joinBurst, members, stats, unverified } = context;
    const isIdle = pace.next(nowMs, lateMs);
    this.silenceMs(nowMs);
    unverified.tick();
    if (this.#shedding.sheds(lateMs)) return;
    const awaited = joinBurst.awaitedSlot(nowMs);
    if (awaited >= 0) {
      this.#pingSeed(nowMs, awaited);
      return;
    }
    this.#endSeedPing();
    if (joinBurst.accusesNobody(nowMs)) return;
    this.#probeOnce(farthest.slot);
    if (isIdle) this.#idle(nowMs);
    // There is nobody to probe. Call nextProbe() anyway, because it also removes old dead members.
    else if (!members.hasTargets) membership.nextProbe(nowMs);
    else {
      if (unverified.isFlooded) {
        stats.waryPeriods++;
        this.#probeUnverified(nowMs);
      }
      // Let nextProbe() take enough steps to skip each member that is already being probed, and to wrap around at the
      // end of the probe list. Otherwise a cluster of two would probe only in every second period.
      this.#probeOnce(membership.nextProbe(nowMs, this.probes.size + 2, this.#isProbed));
      // Occasionally probe our ring predecessor, because its heartbeats alone may not reveal its failure. First, they
      // go to only one member (its own predecessor), which may be faulty. Second, an on-path attacker can replay the
      // heartbeats of a dead member, but cannot answer a ping with a new sequence number.
      if (++this.#periods % PROOF_PERIODS === 0) this.#probeOnce(this.ring.predecessor);
    }
  }

  /** Probes a member now. A nonzero `request` is a request id, for which a 'done' event reports the outcome. */
  probe(slot: number, request: number): void {
    if (this.#parts.context.members.hasAddress(slot))
      this.probes.add(new RoundRobinProbe(this.#parts, this, slot, request));
  }

  /** The system reports that packets to this address do not arrive. */
  onUnreachable(nowMs: number, address: Address): void {
    const { joinBurst, members } = this.#parts.context;
    const seed = this.#seedPing?.slot;
    if (seed !== undefined && sameEndpoint(members.address(seed), address)) joinBurst.onGone(nowMs, seed);
    for (let i = 0; i < this.probes.size; i++) {
      const probe = this.probes.at(i);
      if (probe.isSameProcess && sameEndpoint(members.address(probe.slot), address)) probe.onUnreachable(nowMs);
    }
  }

  /** The time since this method last noticed that new packets had arrived, ms. */
  silenceMs(nowMs: number): number {
    return this.#silence.sample(nowMs, this.#parts.context.stats.packetsReceived);
  }

  /**
   * Until its join list is out, only our seed knows us. A plain ping tells whether the list can still come. Probes would
   * swamp a busy seed with the indirect pings and streams of all its joiners, and its own neighbours watch it anyway.
   */
  #pingSeed(nowMs: number, slot: number): void {
    this.#seedPing ??= new Ping(this.#parts, slot, () => this.#endSeedPing());
    const { context, direct } = this.#parts;
    if (this.#seedPingsSent++ >= SEED_PINGS_MAX) {
      context.joinBurst.onGone(nowMs, slot);
      return;
    }
    // If the seed has restarted, our join list is lost. Asking for its alive message reveals such a restart.
    this.#seedPing.sendAlone('alive');
    direct.requestAlive(slot);
  }

  #endSeedPing(): void {
    this.#seedPing?.close();
    this.#seedPing = undefined;
    this.#seedPingsSent = 0;
  }

  /**
   * Runs one protocol period while this node is idle (see ProbePace). It steps through IDLE_PERIODS members of the
   * probe order, to make up for the skipped periods, but usually does not probe them.
   *
   * A member needs its probe if the ring does not watch it, or if a layer wants its ack. Such a member is probed as
   * usual, and the idle state ends.
   */
  #idle(nowMs: number): void {
    const { context, membership, pace } = this.#parts;
    let isProbeDue = ++this.#idlePeriods % IDLE_PROBE_PERIODS === 0;
    for (let i = 0; i < IDLE_PERIODS; i++) {
      const slot = membership.nextProbe(nowMs, 1, this.#isProbed);
      if (slot < 0) continue;
      const isNeeded = !areBothFast(context, slot) || this.readers.wantsAck(nowMs, slot);
      if (isNeeded || isProbeDue) this.probe(slot, 0);
      isProbeDue = false;
      if (isNeeded) {
        pace.resume(nowMs);
        return;
      }
      // This member's two ring neighbours watch it, and nobody has accused it. So it exists, even if we have never
      // heard from it ourselves.
      if (context.unverified.isUnverified(slot)) context.unverified.vouchFor(slot);
    }
    this.#probeOnce(this.ring.predecessor);
  }

  /**
   * Probes a few unverified members: those that we know only from others (see UnverifiedMembers). While most of them do
   * not answer, the round-robin order leaves them all out, and this method probes them instead.
   */
  #probeUnverified(nowMs: number): void {
    const { kernels, scope, unverified } = this.#parts.context;
    const picked = scope.sample(nowMs, UNVERIFIED_PER_PERIOD, PICK.alive, 0, -1);
    const found = pickedSlots(kernels.table, picked).filter((slot) => unverified.isUnverified(slot));
    if (found.length === 0) unverified.onNoneFound();
    for (const slot of found) this.#probeOnce(slot);
  }

  #probeOnce(slot: number): void {
    if (slot >= 0 && !this.#isProbed(slot)) this.probe(slot, 0);
  }

  readonly #isProbed = (slot: number): boolean => {
    for (let i = 0; i < this.probes.size; i++) if (this.probes.at(i).slot === slot) return true;
    return false;
  };
}
