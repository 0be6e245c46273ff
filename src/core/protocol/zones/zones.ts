import { type EngineKernels, PICK } from '../../kernels/contract.ts';
import { assert } from '../../util/assert.ts';
import type { Prng } from '../../util/prng.ts';
import { EXT, MESSAGE, STATUS } from '../../wire/constants.ts';
import { type Scope, ZONES_MAX, type ZoneScope } from '../table/scope.ts';
import { setPickedSlot } from '../table/table-fields.ts';
import type { TableView } from '../table/table-view.ts';
import type { UnverifiedMembers } from '../table/unverified-members.ts';
import { ProfileZones } from './profile-zones.ts';

/** This many members of each zone pass on updates to the other zones. */
export const RELAYS = 3;

/** Special values of a slot's zone id. */
const FREE = 0;
const NO_ZONE = 1;

interface Zone {
  readonly id: number;
  readonly name: string;
  /** The number of the zone's members, of any status. */
  size: number;
  /** The slots of the zone's relays: its oldest living members, the oldest first. Computed on demand. */
  relays: readonly number[] | undefined;
}

/**
 * Divides the members into zones (protocol §27). A node probes and gossips only with the members of its own zone, and
 * with members that have no zone. The oldest living members of each zone are its relays: they forward that zone's
 * updates to the relays of the other zones. There is no election: each member reads the relays from its own table.
 */
export class Zones implements ZoneScope {
  readonly isPart = true;
  readonly #kernels: EngineKernels;
  readonly #members: TableView;
  readonly #unverified: UnverifiedMembers;
  readonly #prng: Prng;
  /** The bit of the layer `zones` in a member's bit mask of layers. Every member that has a zone sets it. */
  readonly #layerBit: number;
  readonly #profileZones: ProfileZones;
  readonly #zones = new Map<string, Zone>();
  readonly #byId: (Zone | undefined)[] = [undefined, undefined];
  /** The id of each slot's zone. No object is kept per member, because one thread may run thousands of engines. */
  #idAt: Int32Array = new Int32Array(0);
  /**
   * The slots of the members that we probe and gossip with (see has()), unordered. Only `#nearCount` entries are used.
   */
  #near: Int32Array = new Int32Array(0);
  #nearCount = 0;
  /** Other scopes use `#idAt` and `#near` too (copy on write). Any of them may shuffle `#near`, which has no order. */
  #isShared = false;
  #own: Zone | undefined;

  constructor(kernels: EngineKernels, members: TableView, unverified: UnverifiedMembers, prng: Prng, layerId: number) {
    this.#kernels = kernels;
    this.#members = members;
    this.#unverified = unverified;
    this.#prng = prng;
    this.#layerBit = 1 << layerId;
    this.#profileZones = ProfileZones.of(kernels.profiles);
  }

  get own(): string {
    return this.#own?.name ?? '';
  }

  get memberCount(): number {
    return Math.min(this.#nearCount, this.#unverified.memberCount);
  }

  get aliveCount(): number {
    let count = 0;
    for (let i = 0; i < this.#nearCount; i++)
      if (this.#members.status(this.#near[i] as number) === STATUS.alive) count++;
    return count;
  }

  has(slot: number): boolean {
    const id = this.#idAt[slot] ?? FREE;
    return id !== FREE && (id === NO_ZONE || this.#own === undefined || id === this.#own.id);
  }

  /**
   * True when the member is in our zone, or we have no zone. A member without a zone may be anywhere, so it is not near
   * to a node that has one.
   */
  isNear(slot: number): boolean {
    return this.#own === undefined || this.#idAt[slot] === this.#own.id;
  }

  sample(nowMs: number, count: number, mask: number, deadForMs: number, exceptSlot: number): number {
    const { table } = this.#kernels;
    const near = this.#near;
    const others: number[] = [];
    let found = 0;
    // Shuffle the list only until enough members are picked.
    for (let i = 0; i < this.#nearCount && found < count; i++) {
      this.#swap(i, i + this.#prng.below(this.#nearCount - i));
      const slot = near[i] as number;
      if (slot === exceptSlot || !this.#qualifies(nowMs, slot, mask, deadForMs)) continue;
      if ((mask & PICK.heardFirst) !== 0 && this.#unverified.isUnverified(slot)) others.push(slot);
      else setPickedSlot(table, found++, slot);
    }
    for (const slot of others) if (found < count) setPickedSlot(table, found++, slot);
    return found;
  }

  /**
   * True when a suspect or dead message from `accuser` about `subject` should be accepted. Only the members of the
   * subject's own zone decide that it has failed, and other zones merely forward their decision. Accusers without a
   * zone are ignored, because they may be far away.
   */
  believes(kind: number, subject: number, accuser: number): boolean {
    const zone = this.#zoneIn(subject);
    if (zone === undefined || this.#own === undefined || subject === accuser) return true;
    // An accusation against us always counts, so that we refute it.
    if (subject === this.#members.selfSlot) return true;
    if (kind === MESSAGE.suspect && zone !== this.#own) return false;
    const id = this.#idAt[accuser] ?? FREE;
    return id === FREE || (id !== NO_ZONE && (zone !== this.#own || id === zone.id));
  }

  get isRelay(): boolean {
    return this.#own !== undefined && this.#relaysOf(this.#own).includes(this.#members.selfSlot);
  }

  others(): Map<string, readonly number[]> {
    const all = new Map<string, readonly number[]>();
    for (const zone of this.#zones.values()) {
      const relays = zone === this.#own ? [] : this.#relaysOf(zone);
      if (relays.length > 0) all.set(zone.name, relays);
      if (all.size === ZONES_MAX) break;
    }
    return all;
  }

  slotsOf(name: string): readonly number[] {
    const id = this.#zones.get(name)?.id;
    const slots: number[] = [];
    for (let slot = 0; slot < this.#idAt.length; slot++) if (this.#idAt[slot] === id) slots.push(slot);
    return slots;
  }

  zoneAt(slot: number): string {
    return this.#zoneIn(slot)?.name ?? '';
  }

  relays(name: string): readonly number[] {
    const zone = this.#zones.get(name);
    return zone === undefined ? [] : this.#relaysOf(zone);
  }

  onMemberChanges(slots: Int32Array): void {
    for (const slot of slots) this.onMemberChange(slot);
  }

  onMemberChange(slot: number): void {
    const id = this.#readId(slot);
    if (id !== (this.#idAt[slot] ?? FREE)) {
      this.#unshare();
      this.#remove(slot);
      this.#add(slot, id);
    }
    this.#noteMember(slot);
    if (this.#members.selfSlot === slot && this.#byId[id] !== this.#own) this.reset();
  }

  reset(like?: Scope): void {
    const { slotsEnd, selfSlot } = this.#members;
    this.#zones.clear();
    this.#byId.length = NO_ZONE + 1;
    if (like instanceof Zones) {
      this.#copy(like);
      return;
    }
    this.#unshare();
    this.#idAt = new Int32Array(slotsEnd);
    this.#nearCount = 0;
    // Read our own zone first, because it decides who is in our scope.
    this.#own = selfSlot < 0 ? undefined : this.#byId[this.#readId(selfSlot)];
    for (let slot = 0; slot < slotsEnd; slot++) {
      this.#add(slot, this.#readId(slot));
      this.#noteMember(slot);
    }
  }

  #copy(like: Zones): void {
    for (const zone of like.#zones.values()) {
      const copy = { ...zone, relays: like.#relaysOf(zone) };
      this.#zones.set(zone.name, copy);
      this.#byId[zone.id] = copy;
    }
    this.#idAt = like.#idAt;
    this.#near = like.#near;
    this.#isShared = like.#isShared = true;
    this.#nearCount = like.#nearCount;
    this.#own = this.#zoneIn(this.#members.selfSlot);
    assert(this.own === like.own, 'a scope is copied within its zone');
  }

  #unshare(): void {
    if (!this.#isShared) return;
    this.#idAt = this.#idAt.slice();
    this.#near = this.#near.slice();
    this.#isShared = false;
  }

  #zoneIn(slot: number): Zone | undefined {
    return this.#byId[this.#idAt[slot] ?? FREE];
  }

  /** The id of the zone that the table has for a slot. Creates the zone if it is new. */
  #readId(slot: number): number {
    if (!this.#members.isUsed(slot)) return FREE;
    const hasLayer = (this.#members.layers(slot) & this.#layerBit) !== 0;
    const name = hasLayer ? this.#profileZones.tagsOf(this.#members, slot)?.name : undefined;
    if (name === undefined) return NO_ZONE;
    const known = this.#zones.get(name);
    if (known !== undefined) return known.id;
    const unused = this.#byId.indexOf(undefined, NO_ZONE + 1);
    const zone: Zone = { id: unused < 0 ? this.#byId.length : unused, name, size: 0, relays: undefined };
    this.#byId[zone.id] = zone;
    this.#zones.set(name, zone);
    return zone.id;
  }

  #add(slot: number, id: number): void {
    this.#idAt = withRoomFor(this.#idAt, slot);
    this.#idAt[slot] = id;
    const zone = this.#byId[id];
    if (zone !== undefined) zone.size++;
    if (!this.has(slot)) return;
    this.#near = withRoomFor(this.#near, this.#nearCount);
    this.#near[this.#nearCount++] = slot;
  }

  #remove(slot: number): void {
    if (this.has(slot)) this.#swap(this.#near.indexOf(slot), --this.#nearCount);
    const zone = this.#zoneIn(slot);
    if (zone === undefined) return;
    if (zone.relays?.includes(slot)) zone.relays = undefined;
    if (--zone.size > 0 || zone === this.#own) return;
    this.#zones.delete(zone.name);
    this.#byId[zone.id] = undefined;
  }

  /**
   * Handles a change of a member that has a zone. A member of another zone is marked as verified, because its own zone
   * watches it. The zone's cached relays are discarded if the member is one of them, or could become one.
   */
  #noteMember(slot: number): void {
    const zone = this.#zoneIn(slot);
    if (zone === undefined) return;
    if (!this.has(slot)) this.#unverified.vouchFor(slot);
    if (zone.relays?.includes(slot) || (zone.relays && this.#rankAmong(zone.relays, slot) < RELAYS))
      zone.relays = undefined;
  }

  #relaysOf(zone: Zone): readonly number[] {
    if (zone.relays === undefined) {
      const relays: number[] = [];
      for (const slot of this.slotsOf(zone.name)) {
        const rank = this.#rankAmong(relays, slot);
        if (rank < RELAYS) relays.splice(rank, 0, slot);
        if (relays.length > RELAYS) relays.pop();
      }
      zone.relays = relays;
    }
    return zone.relays;
  }

  /** The index that a member would get among these relays. RELAYS when it would not be a relay. */
  #rankAmong(relays: readonly number[], slot: number): number {
    let rank = relays.length;
    while (rank > 0 && this.#isOlder(slot, relays[rank - 1] as number)) rank--;
    return rank < RELAYS && this.#canRelay(slot) ? rank : RELAYS;
  }

  #canRelay(slot: number): boolean {
    const isRunning = this.#members.status(slot) === STATUS.alive && (this.#members.ext(slot) & EXT.stalled) === 0;
    return isRunning && this.#members.hasAddress(slot);
  }

  #isOlder(slot: number, other: number): boolean {
    const difference = this.#startedS(slot) - this.#startedS(other);
    return difference === 0 ? this.#members.ringPosition(slot) < this.#members.ringPosition(other) : difference < 0;
  }

  #startedS(slot: number): number {
    return this.#profileZones.tagsOf(this.#members, slot)?.startedS ?? 0;
  }

  #qualifies(nowMs: number, slot: number, mask: number, deadForMs: number): boolean {
    const status = this.#members.status(slot);
    if (((1 << status) & mask) === 0 || this.#members.isSelf(slot)) return false;
    return status <= STATUS.suspect || nowMs - this.#members.statusSinceMs(slot) <= deadForMs;
  }

  #swap(i: number, j: number): void {
    const slot = this.#near[i] as number;
    this.#near[i] = this.#near[j] as number;
    this.#near[j] = slot;
  }
}

/** Returns `array` if `index` is within its bounds, and otherwise a longer copy that has room for `index`. */
function withRoomFor(array: Int32Array, index: number): Int32Array {
  if (index < array.length) return array;
  const longer = new Int32Array(Math.max(16, 2 * index));
  longer.set(array);
  return longer;
}
