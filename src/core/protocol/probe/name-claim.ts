import { PICK } from '../../kernels/contract.ts';
import { type Address, sameEndpoint } from '../../util/address.ts';
import { EXT, STATUS } from '../../wire/constants.ts';
import { encodeIndirectPing } from '../../wire/messages.ts';
import type { Sequences, Waiting } from '../base/sequences.ts';
import { TIMER } from '../base/timers.ts';
import type { ProbeParts } from '../detector/parts.ts';
import { PING_BYTES_MAX } from '../detector/ping.ts';
import { nameAnswerMs, spreadMs } from '../detector/policies.ts';
import type { Membership } from '../membership/membership.ts';
import { type Outbox, SEND } from '../packets/outbox.ts';
import type { Context } from '../table/context.ts';
import { pickedSlot } from '../table/table-fields.ts';

/** The number of times that we ping the other address before we conclude that nobody is there. */
const ATTEMPTS = 3;
/**
 * A margin that we add to the reported incarnation of our previous process. Some members may know a higher incarnation
 * than the member that reported it, and would ignore our updates without the margin.
 */
const LATER_INCARNATIONS = 8;
/** After another live process has answered under our name, we wait at least this long before probing again, ms. */
const ASK_AGAIN_MS = 30_000;

/** The state of a claim. */
const STAGE = {
  /** Nobody else uses our name. */
  settled: 0,
  /** We wait for an answer from the other address. */
  asking: 1,
  /**
   * We have announced our previous process as alive, because memberlist ignores the leave of a dead member. It may have
   * declared that process dead at any time since we last heard of it.
   */
  reviving: 2,
  /** We have announced that the previous process has left, and wait until the update has spread. */
  ending: 3,
  /** Another living process has our name. */
  taken: 4,
} as const;

/**
 * Takes our name back after a restart at another address (protocol §9.7). The other members still know our previous
 * process as alive. To them we are an unknown sender that uses the name of a member, so they ignore us.
 *
 * We probe the old address, directly and through other members. If somebody answers, that process keeps the name. If
 * nobody does, we announce that the previous process has left, wait until that has spread, and announce ourselves. All
 * these messages are memberlist's own, so its processes understand them too.
 */
export class NameClaim implements Waiting {
  readonly #context: Context;
  readonly #membership: Membership;
  readonly #outbox: Outbox;
  readonly #sequences: Sequences;
  readonly #streamPing: ProbeParts['streamPing'];
  readonly #onWon: (nowMs: number) => void;
  /** The callbacks that wait until the claim is decided. */
  readonly #waiting: ((nowMs: number) => void)[] = [];
  #stage: number = STAGE.settled;
  /** The other address at which our name is known. */
  #other: Address | undefined;
  /** When the process at that address started; 0 if that is unknown. */
  #otherStartedMs = 0;
  /** The highest incarnation that others know for our name. */
  #incarnation = 0;
  #seqNo = 0;
  #token = 0;
  #attempts = 0;
  #answeredMs = Number.NEGATIVE_INFINITY;
  /**
   * A former address of this member, at which our probe got no answer. If a member still lists us there, we announce
   * the leave of our previous process again, without another probe.
   */
  #empty: Address | undefined;

  /** `onWon` is called when the name is ours again. Until then, all gossip for us went to the old address. */
  constructor({ context, membership, outbox, sequences, streamPing }: ProbeParts, onWon: (nowMs: number) => void) {
    this.#onWon = onWon;
    this.#context = context;
    this.#membership = membership;
    this.#outbox = outbox;
    this.#sequences = sequences;
    this.#streamPing = streamPing;
  }

  /** False while the other members associate our name with another process, living or gone. */
  get isOurs(): boolean {
    return this.#stage === STAGE.settled;
  }

  /** True when another process has answered the last probe under our name. */
  get isTaken(): boolean {
    return this.#stage === STAGE.taken;
  }

  /** Called when a member reports our name at another address, as alive or as dead. */
  onContested(nowMs: number, other: Address, incarnation: number, status: number, startedMs: number): void {
    // If our previous process is known as dead, a claim is needed only when some member runs memberlist. hearsay lets a
    // dead member return at any address, but memberlist reserves the name for the old address for half a minute or
    // longer.
    const isDead = status === STATUS.dead;
    if (isDead && this.#stage === STAGE.taken) this.#stage = STAGE.settled;
    if (isDead && !this.#hasMemberlistMember()) return;
    this.#incarnation = Math.max(this.#incarnation, incarnation);
    if (this.#isUndecided) return;
    this.#otherStartedMs = startedMs;
    if (this.#empty !== undefined && sameEndpoint(this.#empty, other)) this.#end(nowMs);
    else if (this.#stage === STAGE.settled || nowMs - this.#answeredMs >= ASK_AGAIN_MS) this.#ask(nowMs, other);
  }

  /**
   * Calls back when the claim is decided: nobody else uses our name, or another process keeps it. Calls back at once if
   * it is already decided.
   */
  whenDecided(nowMs: number, callback: (nowMs: number) => void): void {
    if (this.#isUndecided) this.#waiting.push(callback);
    else callback(nowMs);
  }

  /** If another process has kept our name, probes it again now, and takes the name when it is gone. */
  retry(nowMs: number): void {
    if (this.isTaken) this.#ask(nowMs, this.#other as Address);
  }

  /** The other process has answered, but the members list us, so there is nothing to take back. */
  keep(): void {
    if (this.isTaken) this.#stage = STAGE.settled;
  }

  get #isUndecided(): boolean {
    return this.#stage !== STAGE.settled && this.#stage !== STAGE.taken;
  }

  /** Called when our ping to the other address is answered: a live process there uses our name, and keeps it. */
  onAck(nowMs: number): void {
    if (this.#stage !== STAGE.asking) return;
    this.#answeredMs = nowMs;
    this.#stopAsking();
    const { members } = this.#context;
    const other = this.#other as Address;
    const start = this.#otherStartedMs > 0 && { otherStartedMs: this.#otherStartedMs };
    this.#context.emit({ type: 'conflict', member: members.info(members.selfSlot), other, ...start });
    this.#decide(nowMs, STAGE.taken);
  }

  onNack(): void {
    // An indirect prober got no answer from the other address either. One nack proves nothing, so ignore it.
  }

  /** Our own ping came back to us, so the other address is also ours. */
  onEcho(nowMs: number): void {
    if (this.#stage === STAGE.asking) this.#end(nowMs);
  }

  /** Called when a ping has timed out, or when our announcement about the previous process has had time to spread. */
  onTimer(nowMs: number, token: number): void {
    if (token !== this.#token) return;
    if (this.#stage === STAGE.ending) {
      this.#membership.reappear(nowMs);
      this.#onWon(nowMs);
      this.#decide(nowMs, STAGE.settled);
    } else if (this.#stage === STAGE.reviving) this.#announceEnd(nowMs);
    else if (this.#attempts < ATTEMPTS) this.#askAgain(nowMs);
    else this.#end(nowMs);
  }

  #ask(nowMs: number, other: Address): void {
    this.#stage = STAGE.asking;
    this.#other = { ip: other.ip.slice(), port: other.port };
    this.#attempts = 0;
    this.#seqNo = this.#sequences.allocate(this);
    this.#askAgain(nowMs);
    if (this.#context.config.disableTcpPings) return;
    const ping = new Uint8Array(PING_BYTES_MAX);
    const end = this.#encodePing(ping, 0);
    const seqNo = this.#seqNo;
    const deadlineMs = nowMs + nameAnswerMs(this.#context);
    this.#streamPing(this.#other, ping.subarray(0, end), seqNo, deadlineMs, (isAnswered) => {
      if (isAnswered && seqNo === this.#seqNo) this.onAck(this.#context.timers.nowMs);
    });
  }

  /** Pings the other address again. From the second attempt on, some members also ping it on our behalf. */
  #askAgain(nowMs: number): void {
    const other = this.#other as Address;
    this.#outbox.reserve(PING_BYTES_MAX);
    this.#outbox.commit(this.#encodePing(this.#outbox.bytes, this.#outbox.top), other, 0);
    if (this.#attempts > 0) this.#askThroughOthers(nowMs, other);
    this.#attempts++;
    this.#schedule(nowMs, Math.ceil(nameAnswerMs(this.#context) / ATTEMPTS));
  }

  #askThroughOthers(nowMs: number, other: Address): void {
    const { config, kernels, members, self } = this.#context;
    const { table } = kernels;
    const picked = table.sample(nowMs, config.indirectChecks, PICK.alive, 0, -1);
    for (let i = 0; i < picked; i++) {
      const slot = pickedSlot(table, i);
      this.#outbox.reserve(PING_BYTES_MAX);
      const end = encodeIndirectPing(this.#outbox.bytes, this.#outbox.top, {
        seqNo: this.#seqNo,
        target: other.ip,
        port: other.port,
        node: self.name,
        nack: false,
        sourceAddr: self.address.ip,
        sourcePort: self.address.port,
        sourceNode: self.name,
      });
      this.#outbox.commit(end, members.address(slot), this.#outbox.flagsOf(slot) & SEND.crc);
    }
  }

  #encodePing(out: Uint8Array, at: number): number {
    const { self } = this.#context;
    return self.encodePing(out, at, this.#seqNo, self.name);
  }

  /** Called when we have concluded that nobody is at the other address. */
  #end(nowMs: number): void {
    this.#stopAsking();
    this.#empty = this.#other;
    this.#incarnation += LATER_INCARNATIONS;
    if (!this.#hasMemberlistMember()) {
      this.#announceEnd(nowMs);
      return;
    }
    this.#stage = STAGE.reviving;
    this.#membership.reviveEarlierBoot(nowMs, this.#other as Address, this.#incarnation);
    this.#schedule(nowMs, spreadMs(this.#context));
  }

  /** Announces that our previous process has left. Then its name is free, for memberlist too. */
  #announceEnd(nowMs: number): void {
    this.#stage = STAGE.ending;
    this.#membership.endEarlierBoot(nowMs, this.#incarnation);
    this.#schedule(nowMs, spreadMs(this.#context));
  }

  #decide(nowMs: number, stage: number): void {
    this.#stage = stage;
    for (const callback of this.#waiting.splice(0)) callback(nowMs);
  }

  #stopAsking(): void {
    this.#sequences.release(this.#seqNo);
    this.#context.timers.cancel(this.#token);
  }

  #schedule(nowMs: number, delayMs: number): void {
    this.#token = this.#context.timers.schedule(nowMs + delayMs, TIMER.nameClaim, 0);
  }

  /** True when an alive or suspected member runs memberlist. */
  #hasMemberlistMember(): boolean {
    const { members } = this.#context;
    for (let slot = 0; slot < members.slotsEnd; slot++) {
      if (members.isUsed(slot) && members.status(slot) <= STATUS.suspect && !(members.ext(slot) & EXT.present))
        return true;
    }
    return false;
  }
}
