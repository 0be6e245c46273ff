import { type EngineKernels, PICK } from '../../kernels/contract.ts';
import type { Prng } from '../../util/prng.ts';
import { EXT, MESSAGE, STATUS } from '../../wire/constants.ts';
import { zoneOf } from '../../wire/zone.ts';
import { ZONES_MAX, type ZoneScope } from '../table/scope.ts';
import { setPickedSlot } from '../table/table-fields.ts';
import type { TableView } from '../table/table-view.ts';
import type { UnverifiedMembers } from '../table/unverified-members.ts';

/** So many members of each zone pass on updates to the other zones. */
export const RELAYS = 3;

/** The members of one zone. */
interface Zone {
  readonly name: string;
  /** Slots of its members, of any status. */
  readonly slots: Set<number>;
  /** The oldest living members, the oldest first; undefined until they are needed. */
  relays: readonly number[] | undefined;
}

/** What we last read about the member in a slot. */
interface Place {
  readonly generation: number;
  /** Ids of profiles are reused, but a member changes its profile at most once per incarnation. */
  readonly incarnation: number;
  readonly profileId: number;
  /** undefined for a member without a zone. */
  readonly zone: Zone | undefined;
  /** When the member's process started, in s since 1970. */
  readonly startedS: number;
}

/**
 * Divides the members into zones (protocol §27). A node deals with the members of its own zone and
 * with those that have none. The oldest living members of each zone are its relays: they tell the relays of
 * the other zones what happens at home. There is no election: each member reads the relays from its own
 * table.
 */
export class Zones implements ZoneScope {
  readonly isPart = true;
  readonly #kernels: EngineKernels;
  readonly #members: TableView;
  readonly #unverified: UnverifiedMembers;
  readonly #prng: Prng;
  /** The bit of the layer that all members with a zone have. */
  readonly #layerBit: number;
  readonly #zones = new Map<string, Zone>();
  /** By slot. */
  readonly #places: (Place | undefined)[] = [];
  /** Slots in our scope, in any order, and the index of each. */
  readonly #near: number[] = [];
  readonly #nearAt: (number | undefined)[] = [];
  #own: Zone | undefined;

  constructor(kernels: EngineKernels, members: TableView, unverified: UnverifiedMembers, prng: Prng, layerId: number) {
    this.#kernels = kernels;
    this.#members = members;
    this.#unverified = unverified;
    this.#prng = prng;
    this.#layerBit = 1 << layerId;
  }

  get own(): string {
    return this.#own?.name ?? '';
  }

  get memberCount(): number {
    return Math.min(this.#near.length, this.#unverified.memberCount);
  }

  get aliveCount(): number {
    let count = 0;
    for (const slot of this.#near) if (this.#members.status(slot) === STATUS.alive) count++;
    return count;
  }

  has(slot: number): boolean {
    return this.#nearAt[slot] !== undefined;
  }

  /** Members without a zone may be anywhere. */
  isNear(slot: number): boolean {
    return this.#own === undefined || this.#places[slot]?.zone === this.#own;
  }

  sample(nowMs: number, count: number, mask: number, deadForMs: number, exceptSlot: number): number {
    const { table } = this.#kernels;
    const near = this.#near;
    const others: number[] = [];
    let found = 0;
    // Shuffles the list, until there are enough.
    for (let i = 0; i < near.length && found < count; i++) {
      this.#swap(i, i + this.#prng.below(near.length - i));
      const slot = near[i] as number;
      if (slot === exceptSlot || !this.#qualifies(nowMs, slot, mask, deadForMs)) continue;
      if ((mask & PICK.heardFirst) !== 0 && this.#unverified.isUnverified(slot)) others.push(slot);
      else setPickedSlot(table, found++, slot);
    }
    for (const slot of others) if (found < count) setPickedSlot(table, found++, slot);
    return found;
  }

  /**
   * The members of a zone alone decide who of them has failed. Members of other zones only pass it on.
   * Members without a zone may be far away, so their accusations do not count.
   */
  believes(kind: number, subject: number, accuser: number): boolean {
    const zone = this.#places[subject]?.zone;
    if (zone === undefined || this.#own === undefined || subject === accuser) return true;
    // We refute it.
    if (subject === this.#members.selfSlot) return true;
    if (kind === MESSAGE.suspect && zone !== this.#own) return false;
    const place = this.#places[accuser];
    return place === undefined || (place.zone !== undefined && (zone !== this.#own || place.zone === this.#own));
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
    return [...(this.#zones.get(name)?.slots ?? [])];
  }

  zoneAt(slot: number): string {
    return this.#places[slot]?.zone?.name ?? '';
  }

  relays(name: string): readonly number[] {
    const zone = this.#zones.get(name);
    return zone === undefined ? [] : this.#relaysOf(zone);
  }

  onMemberChanges(slots: Int32Array): void {
    for (const slot of slots) this.onMemberChange(slot);
  }

  onMemberChange(slot: number): void {
    const known = this.#places[slot];
    const generation = this.#members.generation(slot);
    const isSame = known?.generation === generation && known.incarnation === this.#members.incarnation(slot);
    if (isSame && known.profileId === this.#members.profileId(slot)) {
      this.#updateRelays(known.zone, slot);
      return;
    }
    if (known !== undefined) this.#remove(slot, known);
    if (generation !== 0) this.#add(slot);
    if (this.#members.selfSlot === slot && this.#places[slot]?.zone !== this.#own) this.reset();
  }

  reset(): void {
    const { slotsEnd, selfSlot } = this.#members;
    this.#zones.clear();
    this.#places.length = 0;
    this.#near.length = 0;
    this.#nearAt.length = 0;
    this.#own = undefined;
    // Our own zone first, because it decides who is in our scope.
    if (selfSlot >= 0) this.#own = this.#read(selfSlot).zone;
    for (let slot = 0; slot < slotsEnd; slot++) if (this.#members.isUsed(slot)) this.#add(slot);
  }

  #add(slot: number): void {
    const place = this.#read(slot);
    const { zone } = place;
    this.#places[slot] = place;
    zone?.slots.add(slot);
    this.#updateRelays(zone, slot);
    if (zone === undefined || this.#own === undefined || zone === this.#own)
      this.#nearAt[slot] = this.#near.push(slot) - 1;
    else this.#unverified.vouchFor(slot);
  }

  #remove(slot: number, { zone }: Place): void {
    if (zone !== undefined) {
      zone.slots.delete(slot);
      this.#updateRelays(zone, slot);
      if (zone.slots.size === 0 && zone !== this.#own) this.#zones.delete(zone.name);
    }
    this.#places[slot] = undefined;
    const at = this.#nearAt[slot];
    if (at === undefined) return;
    this.#swap(at, this.#near.length - 1);
    this.#near.pop();
    this.#nearAt[slot] = undefined;
  }

  #read(slot: number): Place {
    const generation = this.#members.generation(slot);
    const incarnation = this.#members.incarnation(slot);
    const profileId = this.#members.profileId(slot);
    const hasLayer = (this.#members.layers(slot) & this.#layerBit) !== 0;
    const found = hasLayer ? zoneOf(this.#members.meta(slot)) : undefined;
    if (found === undefined) return { generation, incarnation, profileId, zone: undefined, startedS: 0 };
    let zone = this.#zones.get(found.name);
    if (zone === undefined) {
      zone = { name: found.name, slots: new Set(), relays: undefined };
      this.#zones.set(found.name, zone);
    }
    return { generation, incarnation, profileId, zone, startedS: found.startedS };
  }

  /** Forgets the relays of a zone if a change of this member can concern them. */
  #updateRelays(zone: Zone | undefined, slot: number): void {
    if (zone?.relays === undefined) return;
    const { relays } = zone;
    const last = relays.at(-1);
    const isYounger = relays.length === RELAYS && last !== undefined && !this.#isOlder(slot, last);
    if (!isYounger || relays.includes(slot)) zone.relays = undefined;
  }

  #relaysOf(zone: Zone): readonly number[] {
    if (zone.relays === undefined) {
      const relays: number[] = [];
      for (const slot of zone.slots) {
        if (!this.#canRelay(slot)) continue;
        const at = relays.findIndex((other) => this.#isOlder(slot, other));
        if (at >= 0) relays.splice(at, 0, slot);
        else if (relays.length < RELAYS) relays.push(slot);
        if (relays.length > RELAYS) relays.pop();
      }
      zone.relays = relays;
    }
    return zone.relays;
  }

  #canRelay(slot: number): boolean {
    const isRunning = this.#members.status(slot) === STATUS.alive && (this.#members.ext(slot) & EXT.stalled) === 0;
    return isRunning && this.#members.hasAddress(slot);
  }

  #isOlder(slot: number, other: number): boolean {
    const difference = (this.#places[slot] as Place).startedS - (this.#places[other] as Place).startedS;
    return difference === 0 ? this.#members.ringPosition(slot) < this.#members.ringPosition(other) : difference < 0;
  }

  #qualifies(nowMs: number, slot: number, mask: number, deadForMs: number): boolean {
    const status = this.#members.status(slot);
    if (((1 << status) & mask) === 0 || this.#members.isSelf(slot)) return false;
    return status <= STATUS.suspect || nowMs - this.#members.statusSinceMs(slot) <= deadForMs;
  }

  #swap(i: number, j: number): void {
    const a = this.#near[i] as number;
    const b = this.#near[j] as number;
    this.#near[i] = b;
    this.#near[j] = a;
    this.#nearAt[b] = i;
    this.#nearAt[a] = j;
  }
}
