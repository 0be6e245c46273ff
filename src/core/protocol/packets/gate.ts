import { FAST_PATH, type PacketCodec } from '../../kernels/contract.ts';
import { type Address, sameEndpoint, sameHost } from '../../util/address.ts';
import { textOf } from '../../util/bytes.ts';
import { MESSAGE, STATUS } from '../../wire/constants.ts';
import { isAllowed, type Network, parseCidr } from '../base/cidr.ts';
import type { Context } from '../table/context.ts';
import { RecordView } from '../table/record-view.ts';
import { ANSWERS_MAX, type DirectUpdates } from './direct-updates.ts';

const VSN_BYTES = 6;
/**
 * We send an address that belongs to no member at most this many bytes per byte received from it. This prevents
 * amplification attacks on third parties.
 */
export const ANSWER_RATIO = 3;

/** The sender of a request in a datagram. */
export interface Asker {
  /** Address for the answer. */
  readonly address: Address;
  /** True when the address belongs to a member. A non-member's answer carries no piggybacked updates and no payload. */
  readonly isMember: boolean;
}

/**
 * Decides which messages are accepted, and what a datagram may cause. It refuses messages before the member
 * table sees them: those from forbidden networks, and those that the alive filter rejects (protocol §9.2
 * steps 3 to 5, §5.4 step 1). It also decides where answers go, and how many a datagram gets (protocol §5.5).
 */
export class Gate {
  readonly #context: Context;
  readonly #direct: DirectUpdates;
  readonly #record = new RecordView();
  readonly #networks: readonly Network[];
  /** True when `allowedCidrs` restricts the networks. */
  readonly #isPrivate: boolean;
  /** Protocol version 1 has one port for all members, so received ports are ignored. */
  readonly #masksPorts: boolean;
  /** True when no message can be refused. Then filter() need not be called. */
  readonly isOpen: boolean;
  /** How many more requests and answers the current datagram may cause. */
  #requestsLeft = 0;
  #packetsLeft = 0;
  #bytesLeft = 0;

  constructor(context: Context, direct: DirectUpdates) {
    this.#context = context;
    this.#direct = direct;
    const { config } = context;
    this.#networks = (config.allowedCidrs ?? []).map(parseCidr).filter((network) => network !== undefined);
    this.#isPrivate = this.#networks.length > 0;
    this.#masksPorts = config.protocolVersion === 1;
    const acceptsAlive = !this.#isPrivate && config.aliveFilter === undefined && !this.#masksPorts;
    this.isOpen = acceptsAlive && !context.scope.isPart;
  }

  /**
   * Returns the FAST_PATH bits of the messages that the member table may handle directly, without filter(). `leader` is
   * the slot of our slice leader, the member that forwards updates to us.
   *
   * With `allowedCidrs`, joins are excluded. Other messages concern live members, whose addresses were checked already.
   *
   * With zones, only updates from a leader in our own zone qualify. The table cannot apply the zone rules, but such a
   * leader has applied them already. The engine must count the traffic between zones, so the only pings that qualify
   * are those of our successor, which is in our zone.
   */
  fastPathBits(leader: number): number {
    const { config, scope, self } = this.#context;
    const hasFastPath = self.isFast && config.urgentNews && config.extensions;
    if (!hasFastPath || config.aliveFilter !== undefined || this.#masksPorts) return 0;
    const bits = this.#isPrivate ? FAST_PATH.all & ~FAST_PATH.joins : FAST_PATH.all;
    if (!scope.isPart) return bits;
    const updates = leader >= 0 && scope.isNear(leader) ? FAST_PATH.fromLeader | FAST_PATH.joins : 0;
    return bits & (updates | FAST_PATH.successorPings);
  }

  /** True when packets and streams from this address are accepted (`allowedCidrs`). Refusals are counted. */
  accepts({ ip }: Address): boolean {
    if (!this.#isPrivate || isAllowed(this.#networks, ip)) return true;
    this.#context.stats.refusedByCidr++;
    return false;
  }

  /** Starts the next datagram, which has this many bytes. */
  begin(bytes: number): void {
    this.#requestsLeft = ANSWERS_MAX;
    this.#packetsLeft = ANSWERS_MAX;
    this.#bytesLeft = ANSWER_RATIO * bytes;
  }

  /**
   * True when the current datagram may make one more request. Refusals are counted. Call this before asker() and
   * isMember(), which search all members for an address.
   */
  mayAsk(): boolean {
    if (this.#requestsLeft === 0) {
      this.#context.stats.answersRefused++;
      return false;
    }
    this.#requestsLeft--;
    return true;
  }

  /**
   * Charges an answer to the budget of the datagram being handled. Returns false, and counts a refusal, if the answer
   * exceeds it. The byte limit applies only to non-members.
   */
  allows(asker: Asker, packets: number, bytes: number): boolean {
    if (packets > this.#packetsLeft || (!asker.isMember && bytes > this.#bytesLeft)) {
      this.#context.stats.answersRefused++;
      return false;
    }
    this.#packetsLeft -= packets;
    this.#bytesLeft -= bytes;
    return true;
  }

  /**
   * Determines where to answer the request in `record`, whose datagram came from the address `from`. `slot` is the
   * member that the record names as its sender, or -1 if we do not know that member.
   *
   * The record may give a reply address other than `from`, because NAT rewrites source addresses. We use the reply
   * address only if it has the same IP as `from`, or is the address of the member in `slot`.
   */
  asker(record: RecordView, from: Address, slot: number): Asker {
    const { members } = this.#context;
    const member = slot < 0 ? undefined : members.address(slot);
    if (member !== undefined && record.hasSource(member)) return { address: member, isMember: true };
    const source = record.source() ?? from;
    if (member !== undefined && sameEndpoint(source, member)) return { address: member, isMember: true };
    const address = sameHost(source.ip, from.ip) ? source : from;
    // If the sender's name is unknown, look its address up only in the cache, and do not scan the table. In a join
    // burst most senders are unknown, so the scans would be costly.
    const isUnknown = slot < 0 && record.from.length > 0;
    return { address, isMember: (isUnknown ? members.recentSlotAt(address) : members.slotAt(address)) >= 0 };
  }

  /** True when any member has this address. The member called `name` is tried first, which saves a search. */
  isMember(name: Uint8Array, address: Address): boolean {
    const { members } = this.#context;
    const slot = members.find(name);
    return (slot >= 0 && sameEndpoint(members.address(slot), address)) || members.slotAt(address) >= 0;
  }

  /** Checks `count` records that arrived together, starting at `first`, and flags those that the table must skip. */
  filter(codec: PacketCodec, first: number, count: number): void {
    if (this.isOpen) return;
    for (let i = first; i < first + count; i++) this.#filterOne(this.#record.of(codec, i));
  }

  /**
   * False for an accusation that does not count, because the accuser's zone may not judge the accused (see
   * Scope.believes()).
   */
  #isCounted(record: RecordView): boolean {
    const { members, scope } = this.#context;
    const { kind } = record;
    const isState = kind === MESSAGE.pushPull;
    const isAccusation = isState
      ? record.status === STATUS.suspect || record.status === STATUS.dead
      : kind === MESSAGE.suspect || kind === MESSAGE.dead;
    if (!scope.isPart || !isAccusation) return true;
    const subject = members.find(record.name);
    // A push/pull entry does not name its accuser, so the accuser's zone cannot be checked. Count it only if the
    // accused is in our scope (see Scope), because such a member can refute it in time.
    return subject < 0 || (isState ? scope.has(subject) : scope.believes(kind, subject, members.find(record.from)));
  }

  /**
   * Follows up on an accusation that we have refused and do not forward. The accuser still believes it, so we notify
   * the accused member, which can then refute it. If that member has already refuted it, we resend the refutation to
   * the accuser, which must have missed it.
   */
  #correct(record: RecordView): void {
    const { members } = this.#context;
    const subject = members.find(record.name);
    const accuser = members.find(record.from);
    if (members.status(subject) !== STATUS.alive || !this.#direct.mayWarn()) return;
    if (record.number >= members.incarnation(subject))
      this.#direct.sendSuspect(subject, record.number, record.from.slice());
    else if (accuser >= 0) this.#direct.sendStateOf(accuser, subject);
  }

  #filterOne(record: RecordView): void {
    const { config, self, stats } = this.#context;
    const { kind } = record;
    if (!this.#isCounted(record)) {
      record.refuse();
      stats.accusationsRefused++;
      if (kind !== MESSAGE.pushPull) this.#correct(record);
      return;
    }
    if (kind !== MESSAGE.alive && kind !== MESSAGE.pushPull) return;
    if (this.#masksPorts) record.forgetPort();
    if (kind === MESSAGE.pushPull && record.status !== STATUS.alive) return;
    if (record.isNamed(self.name)) return;
    const { ip } = record;
    if (this.#isPrivate && !isAllowed(this.#networks, ip)) {
      record.refuse();
      stats.refusedByCidr++;
      return;
    }
    if (config.aliveFilter === undefined) return;
    const isAccepted =
      record.vsn.length === VSN_BYTES &&
      config.aliveFilter({
        name: textOf(record.name),
        address: record.address(config.address.port),
        meta: record.data.slice(),
        vsn: Array.from(record.vsn),
      });
    if (isAccepted) return;
    record.refuse();
    stats.refusedByAliveFilter++;
  }
}
