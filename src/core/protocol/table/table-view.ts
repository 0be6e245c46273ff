import { internerEntry } from '../../kernels/arenas/interner.ts';
import { metaAt, metaEnd, offersLength, startOf } from '../../kernels/arenas/profile.ts';
import { type Arena, type EngineKernels, PROFILE } from '../../kernels/contract.ts';
import { HEADER, INTERNER, INTERNER_ENTRY, ROW, ROW_FLAG, TABLE } from '../../kernels/layout.ts';
import { type Address, plainIp, sameHost } from '../../util/address.ts';
import { latin1, textOf } from '../../util/bytes.ts';
import { FixedWindow } from '../../util/rate-limit.ts';
import { acceptsWatches, announcesMaps, forwardsOffers, repairsItself } from '../../wire/capabilities.ts';
import { EVIDENCE, EXT, STATUS, type Status } from '../../wire/constants.ts';
import { encodeAlive, encodeDead } from '../../wire/messages.ts';
import type { MemberInfo } from '../base/types.ts';
import {
  type NameTexts,
  namesByAddress,
  type Profiles,
  profilesOf,
  stringLength,
  stringOffset,
  textsOf,
} from './interned.ts';
import { Summary } from './summary.ts';
import type { UnverifiedMembers } from './unverified-members.ts';

/** The address cache (#nameByAddress) is cleared when it is full. Its capacity is at least this many entries. */
const ADDRESSES_MIN = 4096;

/** At most this many IPs per second are looked up by a scan of the table. Further lookups use a map. */
const SEARCHES_MAX = 8;

/** The usual size of one member's name and profile together. */
const USUAL_BYTES = 64;
/** `hasLongRows` is true when all names and profiles together exceed their usual size by more than this. */
const LONG_BYTES = 1048576;

const NO_META = new Uint8Array(0);

/**
 * Reads the member table. This is the only place where the engine depends on the layout of a row. The view makes no
 * changes that others can see, and copies or decodes a field only when it is asked for that field.
 */
export class TableView {
  readonly #kernels: EngineKernels;
  readonly #unverified: UnverifiedMembers;
  /** A cache of name ids by address. An entry may be outdated, so it is checked before use. */
  readonly #nameByAddress: Map<number | string, number>;
  /** Addresses of nodes that are not members, but with which a layer communicates (see noteVouched()). */
  readonly #vouched = new Set<number | string>();
  /**
   * Caches the last slotAt() search that found no living member: the address, the table's change count, and the result.
   * Otherwise each of the many messages in a datagram might repeat that search.
   */
  #searched: Address | undefined;
  #searchedAt = -1;
  #found = -1;
  readonly #texts: NameTexts;
  readonly #profiles: Profiles;
  readonly #slotByHost = new Summary(this, () => this.#hosts());
  readonly #searchesByIp = new FixedWindow(SEARCHES_MAX);
  /** The table's memory, and a view of it. Both are cached, because reading `buffer` from a view is slow. */
  #arena: Arena;
  #f64: Float64Array;

  constructor(kernels: EngineKernels, unverified: UnverifiedMembers) {
    this.#kernels = kernels;
    this.#unverified = unverified;
    this.#texts = textsOf(kernels.names);
    this.#nameByAddress = namesByAddress(kernels.names);
    this.#profiles = profilesOf(kernels.profiles);
    this.#arena = kernels.table.arena;
    this.#f64 = new Float64Array(kernels.table.arena);
  }

  /** Number of members in the table, including dead and left ones. */
  get count(): number {
    return this.#word(HEADER.live);
  }
  get aliveCount(): number {
    return this.#word(TABLE.aliveCount);
  }
  /** Number of alive and suspected members. */
  get livingCount(): number {
    return this.aliveCount + this.#word(TABLE.suspectCount);
  }
  /**
   * Checksums of the living members. `nameDigest` is the sum of their name hashes (their ring positions), and
   * `stateDigest` is the sum of their stateHash() values.
   */
  get nameDigest(): number {
    return this.#word(TABLE.nameDigest);
  }
  get stateDigest(): number {
    return this.#word(TABLE.stateDigest);
  }
  /** 64-bit versions of `nameDigest` and `stateDigest`, each as two u32: the digest, and a sum over a second hash. */
  get nameSums(): [number, number] {
    return [this.nameDigest, this.#word(TABLE.secondNameDigest)];
  }
  get stateSums(): [number, number] {
    return [this.stateDigest, this.#word(TABLE.secondStateDigest)];
  }
  /** Slot of the local member, -1 before start. */
  get selfSlot(): number {
    return this.#word(TABLE.selfSlot) - 1;
  }
  /** True when another member is alive. */
  get hasCompany(): boolean {
    const { aliveCount } = this;
    if (aliveCount !== 1) return aliveCount > 1;
    const self = this.selfSlot;
    return self < 0 || this.status(self) !== STATUS.alive;
  }
  /** True when there is somebody to probe: an alive or suspected member other than ourselves. */
  get hasTargets(): boolean {
    return this.hasCompany || this.#word(TABLE.suspectCount) > 0;
  }

  isUsed(slot: number): boolean {
    return this.#row(slot, ROW.nameId) !== 0;
  }
  /**
   * A number that changes whenever the slot gets another member, or a new process of the same member; 0 for a free
   * slot. Code that keeps a slot beyond the present turn must keep its generation too, to detect such reuse. Interned
   * ids cannot serve this purpose: like slots, they are reused as soon as their member is removed.
   */
  generation(slot: number): number {
    return this.isUsed(slot) ? (this.#row(slot, ROW.status) >>> (8 * (ROW.generation - ROW.status))) + 1 : 0;
  }
  nameId(slot: number): number {
    return this.#row(slot, ROW.nameId);
  }
  /**
   * The id of the member's profile. It changes whenever the address, the metadata, the versions or the layers of the
   * member change.
   */
  profileId(slot: number): number {
    return this.#row(slot, ROW.profileId);
  }
  incarnation(slot: number): number {
    return this.#row(slot, ROW.incarnation);
  }
  status(slot: number): Status {
    return this.#kernels.table.u8[this.#at(slot) + ROW.status] as Status;
  }
  isAlive(slot: number): boolean {
    return this.isUsed(slot) && this.status(slot) === STATUS.alive;
  }
  /** Capability flags; 0 when the member has never sent any. */
  ext(slot: number): number {
    return this.#row(slot, ROW.ext);
  }
  /** The layers that the member runs: bit n = the layer with id n. Also 0 when we do not know. */
  layers(slot: number): number {
    const { profiles } = this.#kernels;
    const at = stringOffset(profiles, this.#row(slot, ROW.profileId));
    return at === 0 ? 0 : (profiles.u32[(at + PROFILE.layers) >>> 2] as number);
  }
  /** True when the member supports crash detection through watch connections (it has announced WATCH_BIT). */
  canWatch(slot: number): boolean {
    return acceptsWatches(this.layers(slot));
  }
  /** True when the member detects missed updates itself, from the digests in heartbeats (it announced REPAIR_BIT). */
  isRepaired(slot: number): boolean {
    return repairsItself(this.layers(slot));
  }
  isSelf(slot: number): boolean {
    return ((this.#kernels.table.u8[this.#at(slot) + ROW.flags] as number) & ROW_FLAG.self) !== 0;
  }
  /** What the accuser of a dead member observed, such as a crash, as EVIDENCE bits. */
  evidence(slot: number): number {
    return (this.#kernels.table.u8[this.#at(slot) + ROW.flags] as number) & ROW_FLAG.evidence;
  }

  confirmDeath(slot: number): void {
    const { u8 } = this.#kernels.table;
    const at = this.#at(slot) + ROW.flags;
    u8[at] = (u8[at] as number) | EVIDENCE.confirmed;
  }
  statusSinceMs(slot: number): number {
    const { table } = this.#kernels;
    if (this.#arena !== table.arena) {
      this.#arena = table.arena;
      this.#f64 = new Float64Array(table.arena);
    }
    return this.#f64[(this.#at(slot) + ROW.statusSinceMs) >>> 3] as number;
  }

  /** True when an update has claimed different metadata for the member (ROW_FLAG.disputed). Clears the flag. */
  takeDispute(slot: number): boolean {
    const { u8 } = this.#kernels.table;
    const at = this.#at(slot) + ROW.flags;
    const flags = u8[at] as number;
    u8[at] = flags & ~ROW_FLAG.disputed;
    return (flags & ROW_FLAG.disputed) !== 0;
  }

  /** Encodes an alive message with everything that we know about a member. */
  encodeAlive(out: Uint8Array, at: number, slot: number): number {
    const { address, vsn } = this.#profiles.of(this.#row(slot, ROW.profileId));
    const meta = this.meta(slot);
    return encodeAlive(out, at, {
      incarnation: this.incarnation(slot),
      node: this.nameBytes(slot),
      addr: address.ip,
      port: address.port,
      meta: meta.length === 0 ? null : meta,
      vsn: Uint8Array.from(vsn),
      ext: this.ext(slot),
      layers: this.layers(slot),
      startedMs: this.startedMs(slot),
      offers: this.#offers(slot),
    });
  }

  /**
   * Encodes an update that announces a member's status as our table has it. `accuser` is a name id, by default ours.
   */
  encodeUpdate(out: Uint8Array, at: number, slot: number, accuser = this.nameId(this.selfSlot)): number {
    const status = this.status(slot);
    if (status <= STATUS.suspect) return this.encodeAlive(out, at, slot);
    const from = this.#kernels.names.bytes(status === STATUS.left ? this.nameId(slot) : accuser);
    const node = this.nameBytes(slot);
    return encodeDead(out, at, { incarnation: this.incarnation(slot), node, from, evidence: this.evidence(slot) });
  }

  /** Bytes of the name; a view, valid until the table changes. */
  nameBytes(slot: number): Uint8Array {
    return this.#kernels.names.bytes(this.nameId(slot));
  }
  name(slot: number): string {
    return this.#texts.of(this.nameId(slot));
  }
  textOf(nameId: number): string {
    return this.#texts.of(nameId);
  }
  /** Decodes a member name from the bytes of a message. The strings for known members come from a cache. */
  textAt(bytes: Uint8Array, at: number, length: number): string {
    return this.#texts.at(bytes, at, length);
  }
  /** Position of the member on the ring: `ringPosition()` of its name. */
  ringPosition(slot: number): number {
    return this.#row(slot, ROW.position);
  }
  /** Slot of a name, -1 when unknown. */
  find(name: Uint8Array): number {
    return this.#kernels.table.find(name);
  }

  /** Highest protocol version that the member understands. */
  protocolMax(slot: number): number {
    const { profiles } = this.#kernels;
    const at = stringOffset(profiles, this.#row(slot, ROW.profileId));
    return at === 0 ? 0 : (profiles.u8[at + PROFILE.vsn + 1] as number);
  }

  /** False for a member that we know only from a push/pull without its address. It cannot be reached. */
  hasAddress(slot: number): boolean {
    const { profiles } = this.#kernels;
    const at = stringOffset(profiles, this.#row(slot, ROW.profileId));
    return at !== 0 && profiles.u8[at + PROFILE.ipLength] !== 0;
  }

  /** True for another member that announced the fast profile and has an address, whatever its status. */
  isFastPeer(slot: number): boolean {
    const isFast = this.isUsed(slot) && (this.ext(slot) & EXT.fast) !== 0;
    return isFast && !this.isSelf(slot) && this.hasAddress(slot) && !this.#unverified.isLikelySpoofed(slot);
  }

  /**
   * The first slot at or after `from` whose member announced the fast profile, whatever its status; -1 when there is
   * none. It skips other members in a tight loop, so that a hundred thousand spoofed members cannot stall the engine.
   */
  nextFast(from: number): number {
    const { rowsOffset, u32 } = this.#kernels.table;
    const end = this.slotsEnd;
    let at = (rowsOffset + from * ROW.stride) >>> 2;
    for (let slot = from; slot < end; slot++, at += ROW.stride >>> 2) {
      const isUsed = u32[at + (ROW.nameId >>> 2)] !== 0;
      if (isUsed && ((u32[at + (ROW.ext >>> 2)] as number) & EXT.fast) !== 0) return slot;
    }
    return -1;
  }

  /** Address of the member. All engines of the thread share the object: do not change it. */
  address(slot: number): Address {
    return this.#profiles.of(this.#row(slot, ROW.profileId)).address;
  }

  /** A copy of the metadata. Members without metadata share one empty array. */
  meta(slot: number): Uint8Array {
    const { profiles } = this.#kernels;
    const id = this.#row(slot, ROW.profileId);
    const at = stringOffset(profiles, id);
    if (at === 0) return NO_META;
    const start = metaAt(profiles.u8, at);
    const end = metaEnd(profiles.u8, at, stringLength(profiles, id));
    return end === start ? NO_META : profiles.u8.slice(start, end);
  }

  /** When the member's process started, ms since 1970 by its own clock; 0 when we do not know. */
  startedMs(slot: number): number {
    const { profiles } = this.#kernels;
    const id = this.#row(slot, ROW.profileId);
    const at = stringOffset(profiles, id);
    return at === 0 ? 0 : startOf(profiles.u8, at, stringLength(profiles, id));
  }

  /** A copy of the offers in the member's row. */
  #offers(slot: number): Uint8Array {
    const { profiles } = this.#kernels;
    const id = this.#row(slot, ROW.profileId);
    const [at, length] = [stringOffset(profiles, id), stringLength(profiles, id)];
    const count = at === 0 ? 0 : offersLength(profiles.u8, at, length);
    if (count === 0) return NO_META;
    const start = metaEnd(profiles.u8, at, length);
    return profiles.u8.slice(start, start + count);
  }

  /** A copy of everything that we know about a member. */
  info(slot: number, name = this.name(slot)): MemberInfo {
    const { u8, u32 } = this.#kernels.table;
    const at = this.#at(slot);
    const ext = u32[(at + ROW.ext) >>> 2] as number;
    const { address, vsn } = this.#profiles.of(u32[(at + ROW.profileId) >>> 2] as number);
    return {
      name,
      address,
      meta: this.meta(slot),
      incarnation: u32[(at + ROW.incarnation) >>> 2] as number,
      status: u8[at + ROW.status] as Status,
      crashed: (this.evidence(slot) & EVIDENCE.crashed) !== 0,
      isConfirmed: (this.evidence(slot) & EVIDENCE.confirmed) !== 0,
      stalled: (ext & EXT.stalled) !== 0,
      extended: (ext & EXT.present) !== 0,
      replicates: (ext & EXT.state) !== 0 && announcesMaps(this.layers(slot)),
      isRepaired: this.isRepaired(slot),
      vsn,
      statusSinceMs: this.statusSinceMs(slot),
      startedMs: this.startedMs(slot),
      offers: textOf(this.#offers(slot)),
      forwardsOffers: forwardsOffers(this.layers(slot)),
    };
  }

  /** Name of the member at an address, '' when there is none. */
  nameAt(address: Address): string {
    const slot = this.slotAt(address);
    return slot < 0 ? '' : this.name(slot);
  }

  /**
   * Adds (`isHere`) or removes the address of a non-member with which a layer communicates. slotAt() does not search
   * for these addresses. Otherwise each packet from such a node would cost a search through all members.
   */
  noteVouched(address: Address, isHere: boolean): void {
    if (isHere) this.#vouched.add(addressKey(address));
    else this.#vouched.delete(addressKey(address));
  }

  /**
   * Slot of the member at an address, -1 when there is none. A dead or left member is returned only if no living member
   * has the address. Both forms of an IPv4 address match, because sockets report it with 4 bytes, but members may
   * announce it with 16 (protocol §9.1).
   */
  slotAt(address: Address): number {
    const { changeCount } = this;
    if (address === this.#searched && changeCount === this.#searchedAt) return this.#found;
    const known = this.recentSlotAt(address);
    if (known >= 0) return known;
    const key = addressKey(address);
    if (this.#vouched.has(key)) return -1;
    let found = -1;
    for (let slot = this.#nextLike(0, address); slot >= 0; slot = this.#nextLike(slot + 1, address)) {
      if (!this.#isAt(slot, address)) continue;
      found = slot;
      if (this.status(slot) > STATUS.suspect) continue;
      if (this.#nameByAddress.size >= Math.max(ADDRESSES_MIN, this.#kernels.names.capacity))
        this.#nameByAddress.clear();
      this.#nameByAddress.set(key, this.nameId(slot));
      return slot;
    }
    this.#searched = address;
    this.#searchedAt = changeCount;
    this.#found = found;
    return found;
  }

  /**
   * A quick prefilter for a search by address. Returns the first slot at or after `from` whose IP and port have the
   * same last bytes as those of this address, or -1. The loop calls no functions, because it may run for each packet
   * from an unverified member.
   */
  #nextLike(from: number, { ip, port }: Address): number {
    const { profiles, table } = this.#kernels;
    const { u8, u32 } = profiles;
    const rows = table.u32;
    const entries = internerEntry(u32, 1) + (INTERNER_ENTRY.offset >>> 2);
    const heap = internerEntry(u32, profiles.capacity + 1) << 2;
    const last = ip[ip.length - 1];
    const end = this.slotsEnd;
    for (let slot = from, row = (this.#at(from) + ROW.profileId) >>> 2; slot < end; slot++, row += ROW.stride >>> 2) {
      const id = rows[row] as number;
      if (id === 0) continue;
      const at = heap + (u32[entries + (id - 1) * (INTERNER_ENTRY.stride >>> 2)] as number);
      const ipEnd = at + PROFILE.ip + (u8[at + PROFILE.ipLength] as number);
      if (u8[ipEnd - 1] === last && u8[at + PROFILE.port + 1] === (port & 255)) return slot;
    }
    return -1;
  }

  /** Like slotAt(), but only from the cache: also -1 when this address was not looked up recently. */
  recentSlotAt(address: Address): number {
    const slot = this.#slotOf(this.#nameByAddress.get(addressKey(address)) ?? 0);
    return slot >= 0 && this.#isAt(slot, address) && this.status(slot) <= STATUS.suspect ? slot : -1;
  }

  /** Slot of the member with this name id, -1 when there is none. */
  #slotOf(nameId: number): number {
    const { slotOfOffset, u32 } = this.#kernels.table;
    return nameId < this.#word(TABLE.nameCapacity) ? (u32[(slotOfOffset >>> 2) + nameId] as number) - 1 : -1;
  }

  #isAt(slot: number, address: Address): boolean {
    const { profiles } = this.#kernels;
    const at = this.isUsed(slot) ? stringOffset(profiles, this.#row(slot, ROW.profileId)) : 0;
    if (at === 0) return false;
    const { u8 } = profiles;
    const { ip, port } = address;
    if ((((u8[at + PROFILE.port] as number) << 8) | (u8[at + PROFILE.port + 1] as number)) !== port) return false;
    // An IPv4 address can also have 16 bytes.
    if (u8[at + PROFILE.ipLength] !== ip.length) return sameHost(this.address(slot).ip, ip);
    // Compare from the end, because most addresses differ in their last byte.
    for (let i = ip.length - 1; i >= 0; i--) if (u8[at + PROFILE.ip + i] !== ip[i]) return false;
    return true;
  }

  /** Name of the only member with this IP; '' when there is none or several. */
  nameAtIp(nowMs: number, ip: Uint8Array): string {
    const slot = this.#slotAtHost(nowMs, ip) ?? -1;
    const isThere = slot >= 0 && this.isUsed(slot) && sameHost(this.address(slot).ip, ip);
    return isThere ? this.name(slot) : '';
  }

  /** True when a member has this IP. */
  hasHost(nowMs: number, ip: Uint8Array): boolean {
    return this.#slotAtHost(nowMs, ip) !== undefined;
  }

  /**
   * Returns the slot of the only member with this IP, -1 when several members have it, and undefined when none does.
   * The first SEARCHES_MAX lookups of each second scan the table, which is ten times cheaper than building a map.
   * Further lookups use the map, because unknown senders can trigger any number of them.
   */
  #slotAtHost(nowMs: number, ip: Uint8Array): number | undefined {
    const key = hostKey(ip, 0, ip.length);
    if (!this.#searchesByIp.spend(nowMs)) return this.#slotByHost.read(nowMs).get(key);
    let found: number | undefined;
    for (let slot = 0; slot < this.slotsEnd; slot++) {
      if (this.#host(slot) === key) found = found === undefined ? slot : -1;
    }
    return found;
  }

  /** The map key (see hostKey()) for the IP of the member in this slot; undefined when the slot has no address. */
  #host(slot: number): number | string | undefined {
    const { profiles } = this.#kernels;
    const at = this.isUsed(slot) ? stringOffset(profiles, this.#row(slot, ROW.profileId)) : 0;
    if (at === 0) return undefined;
    return hostKey(profiles.u8, at + PROFILE.ip, profiles.u8[at + PROFILE.ipLength] as number);
  }

  /**
   * The slot of the only member with each IP, -1 where several have it. The port is ignored, because streams come from
   * ephemeral ports.
   */
  #hosts(): Map<number | string, number> {
    const hosts = new Map<number | string, number>();
    for (let slot = 0; slot < this.slotsEnd; slot++) {
      const key = this.#host(slot);
      if (key !== undefined) hosts.set(key, hosts.has(key) ? -1 : slot);
    }
    return hosts;
  }

  /** True when names and metadata together are much longer than usual, so that work on many rows is slow. */
  get hasLongRows(): boolean {
    const { names, profiles } = this.#kernels;
    const bytes = (names.u32[INTERNER.heapTop >>> 2] as number) + (profiles.u32[INTERNER.heapTop >>> 2] as number);
    return bytes > USUAL_BYTES * (names.u32[HEADER.live >>> 2] as number) + LONG_BYTES;
  }

  /** A number that changes whenever the table changes. */
  get changeCount(): number {
    return this.#word(HEADER.changeCount);
  }

  /**
   * All slots are below this number; check each with isUsed(). Iterating by slot number follows the order in memory, so
   * it is faster than iterating in probe order.
   */
  get slotsEnd(): number {
    return this.#word(TABLE.rowTop);
  }

  /** A copy of the slots in use, in probe order. */
  slots(): Uint32Array {
    const { table } = this.#kernels;
    const first = table.orderOffset >>> 2;
    return table.u32.slice(first, first + this.count);
  }

  #at(slot: number): number {
    return this.#kernels.table.rowsOffset + slot * ROW.stride;
  }
  #row(slot: number, field: number): number {
    return this.#kernels.table.u32[(this.#at(slot) + field) >>> 2] as number;
  }
  #word(offset: number): number {
    return this.#kernels.table.u32[offset >>> 2] as number;
  }
}

/** A key for an IP. Both forms of an IPv4 address have the same key. */
function hostKey(bytes: Uint8Array, at: number, length: number): number | string {
  if (length === 4) {
    // Return a signed 32-bit number, which V8 stores without boxing. This matters because a key may be calculated for
    // each of a hundred thousand members.
    return (
      ((bytes[at] as number) << 24) |
      ((bytes[at + 1] as number) << 16) |
      ((bytes[at + 2] as number) << 8) |
      (bytes[at + 3] as number)
    );
  }
  const ip = plainIp(bytes.subarray(at, at + length));
  return ip.length === 4 ? hostKey(ip, 0, 4) : latin1(ip);
}

/** A key for an address. Both forms of an IPv4 address have the same key. */
function addressKey({ ip, port }: Address): number | string {
  // Use arithmetic, not bit operations, because the key has up to 48 bits.
  if (ip.length === 4) return (hostKey(ip, 0, 4) as number) * 65536 + port;
  const plain = plainIp(ip);
  return plain.length === 4 ? addressKey({ ip: plain, port }) : `${port} ${latin1(plain)}`;
}
