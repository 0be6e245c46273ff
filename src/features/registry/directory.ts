import { type Address, socketHost } from '../../core/util/address.ts';
import { assert } from '../../core/util/assert.ts';
import { STATUS, type Status } from '../../core/wire/constants.ts';
import { healthOf, type MemberHealth } from './health.ts';
import { InstanceList } from './instance-list.ts';
import { decodeRecord, INSTANCES_MAX, type ServiceRecord, worse } from './record.ts';
import type { Instance } from './types.ts';

/** A member, as the engine describes it. */
export interface RegistryMember {
  readonly name: string;
  readonly address: Address;
  readonly status: Status;
  readonly stalled: boolean;
  /** For a dead member: true when the end of its process was observed. */
  readonly crashed?: boolean;
  /** For a dead member: true when the member that declared it dead could reach a majority, or the dead one's host. */
  readonly isConfirmed?: boolean;
  readonly meta: Uint8Array;
  /** The start of its process; 0 when it is unknown. */
  readonly startedMs?: number;
}

/** Reads the name of a zone from the metadata of a member. */
export type ZoneReader = (meta: Uint8Array) => string | undefined;

/** The registry's data for one member. It is kept while the member is known or still has offers. */
interface Owner {
  readonly name: string;
  /** The member. It is set while the member is live, or while it is lost but its instances are still offered. */
  member: RegistryMember | undefined;
  /**
   * The member's zone, or '' if it has none. It is undefined until a zone is lost, and is then kept, because zones flap
   * when the cluster is overloaded, and decoding the tags of all members each time would add to that load.
   */
  zone: string | undefined;
  /** True once the member's present stall has lasted (see Stalls). */
  isStalled: boolean;
  /**
   * The member's entries. Each change replaces this array instead of mutating it, because V8 keeps spare capacity for
   * 16 more elements in an array that has grown.
   */
  entries: readonly Entry[];
}

interface Entry {
  readonly owner: Owner;
  readonly key: string;
  readonly service: Service;
  /** The record; undefined when it was deleted. */
  record: ServiceRecord | undefined;
  /** The Instance that represents this entry in the list of its service. */
  instance: Instance | undefined;
}

interface Service {
  readonly name: string;
  /** Number of its records. */
  size: number;
  readonly instances: InstanceList;
  /** Entries that have changed since `instances` was last read. */
  readonly changed: Set<Entry>;
  /** Cached results of list(), by tag. Any change to the service clears this cache. */
  readonly lists: Map<string | undefined, readonly Instance[]>;
}

const NO_ENTRIES: readonly Entry[] = [];
const NONE: readonly Instance[] = Object.freeze([]);

/**
 * All instances that this node knows, by service name. A service's lists of instances are built on demand, and cached
 * until one of the instances changes.
 */
export class Directory {
  readonly #services = new Map<string, Service>();
  readonly #owners = new Map<string, Owner>();
  readonly #changed: (name: string) => void;
  /** Called after the instances of a service were brought up to date for a reader. */
  readonly #rebuilt: (() => void) | undefined;
  readonly #readZone: ZoneReader;
  readonly #lostZones = new Set<string>();
  /** Service names, indexed by their lower-case form. Built lazily, and discarded when the names change. */
  #spellings: Map<string, string[]> | undefined;
  /** Number of records that were unreadable, or beyond the limit for one member. */
  refused = 0;

  constructor(changed: (name: string) => void, readZone: ZoneReader = () => undefined, rebuilt?: () => void) {
    this.#rebuilt = rebuilt;
    this.#readZone = readZone;
    this.#changed = changed;
  }

  get names(): string[] {
    return [...this.#services.keys()].filter((name) => this.list(name, undefined).length > 0).sort();
  }

  get allNames(): string[] {
    return [...this.#services.keys()].filter((name) => this.listed(name).length > 0).sort();
  }

  /** Applies a record that a member has written. An undefined `value` means that it has deleted the record. */
  write(name: string, key: string, value: string | undefined): void {
    const owner = this.#owner(name);
    const before = owner.entries.find((entry) => entry.key === key);
    const record = value === undefined ? undefined : decodeRecord(key, value);
    const isRefused = value !== undefined && (!record || (!before && owner.entries.length >= INSTANCES_MAX));
    if (isRefused) this.refused++;
    if (record && !isRefused) this.#put(owner, key, record, before);
    else if (before) this.#remove(before);
    this.#forgetIfEmpty(owner);
  }

  /** A member has joined or changed. */
  setMember(member: RegistryMember): void {
    const owner = this.#owner(member.name);
    owner.member = member;
    owner.zone = undefined;
    owner.isStalled &&= member.stalled;
    this.#touchOwner(owner);
  }

  /** Records that a member's stall has lasted. It holds until setMember() shows the end of the stall. */
  setStalled(name: string): void {
    const owner = this.#owners.get(name);
    if (!owner?.member) return;
    owner.isStalled = true;
    this.#touchOwner(owner);
  }

  /** Stops offering the instances of a member that is gone. */
  removeMember(name: string): void {
    const owner = this.#owners.get(name);
    if (!owner?.member) return;
    owner.member = undefined;
    owner.isStalled = false;
    this.#forgetIfEmpty(owner);
    this.#touchOwner(owner);
  }

  get hasLostZones(): boolean {
    return this.#lostZones.size > 0;
  }

  /** The health of a member; 'gone' when its instances are not offered. */
  memberHealth(name: string): MemberHealth | 'gone' {
    const owner = this.#owners.get(name);
    return owner?.member ? this.#healthOf(owner) : 'gone';
  }

  /**
   * Returns the name of a member that offers this service at the instance's host and port. It prefers the instance's
   * own member, and looks for another only if that member is gone or lost.
   */
  memberAt({ name, member, host, port }: Instance<unknown>): string | undefined {
    const health = this.memberHealth(member);
    if (health !== 'gone' && health !== 'lost') return member;
    const others = this.listed(name).filter((other) => other.port === port && other.host === host);
    const reachable = others.find((other) => this.memberHealth(other.member) !== 'lost');
    return reachable?.member ?? (health === 'lost' ? member : others[0]?.member);
  }

  /** Records that a zone has become unreachable, or reachable again. */
  setZone(zone: string, isLost: boolean): void {
    if (isLost) this.#lostZones.add(zone);
    else this.#lostZones.delete(zone);
    for (const owner of this.#owners.values()) if (this.#zoneOf(owner) === zone) this.#touchOwner(owner);
  }

  /** Names of the services that a member has registered. */
  servicesOf(member: string): Set<string> {
    return new Set(this.#owners.get(member)?.entries.map(({ service }) => service.name));
  }

  /**
   * Instances of live members that accept calls, with this tag if one is given. Returns the same array until
   * something changes.
   */
  list(name: string, tag: string | undefined): readonly Instance[] {
    const service = this.#services.get(name);
    if (!service) return NONE;
    const known = service.lists.get(tag);
    if (known) return known;
    const list = this.#instancesOf(service).offered(tag);
    // Limit the cache, which has one list per tag. Otherwise asking for many different tags would fill the memory.
    if (service.lists.size >= LISTS_MAX) service.lists.clear();
    service.lists.set(tag, Object.freeze(list));
    return list;
  }

  /** Instances of live members, whatever their health. Returns the same array until something changes. */
  listed(name: string): readonly Instance[] {
    const service = this.#services.get(name);
    return service ? this.#instancesOf(service).all : NONE;
  }

  /** A copy of listed(). */
  all(name: string): Instance[] {
    return this.listed(name).slice();
  }

  /** Returns the service names whose lower-case form is `lowerCase`. */
  spellingsOf(lowerCase: string): readonly string[] {
    if (this.#spellings === undefined) {
      this.#spellings = new Map();
      for (const name of this.#services.keys()) {
        const key = name.toLowerCase();
        this.#spellings.set(key, [...(this.#spellings.get(key) ?? []), name]);
      }
    }
    return this.#spellings.get(lowerCase) ?? [];
  }

  /** Whether any instance of the same service at the same address is draining. */
  isPortDraining(instance: Instance<unknown>): boolean {
    const service = this.#services.get(instance.name);
    return service !== undefined && this.#instancesOf(service).isPortDraining(instance);
  }

  #instancesOf({ instances, changed }: Service): InstanceList {
    if (changed.size === 0) return instances;
    const [removed, added]: [Instance[], Instance[]] = [[], []];
    for (const entry of changed) {
      const { key, record, owner } = entry;
      const { member } = owner;
      if (entry.instance) removed.push(entry.instance);
      const isListed = record && member && !isOfOtherBoot(record, member);
      entry.instance = isListed ? toInstance(`${owner.name}/${key}`, record, member, this.#healthOf(owner)) : undefined;
      if (entry.instance) added.push(entry.instance);
    }
    changed.clear();
    instances.update(removed, added);
    this.#rebuilt?.();
    return instances;
  }

  #healthOf(owner: Owner): MemberHealth {
    if (this.hasLostZones && this.#lostZones.has(this.#zoneOf(owner))) return 'lost';
    return owner.isStalled ? 'stalled' : 'alive';
  }

  #zoneOf(owner: Owner): string {
    if (owner.member === undefined) return '';
    owner.zone ??= this.#readZone(owner.member.meta) ?? '';
    return owner.zone;
  }

  #owner(name: string): Owner {
    let owner = this.#owners.get(name);
    if (owner === undefined) {
      owner = { name, member: undefined, zone: undefined, isStalled: false, entries: NO_ENTRIES };
      this.#owners.set(name, owner);
    }
    return owner;
  }

  #forgetIfEmpty({ name, member, entries }: Owner): void {
    if (member === undefined && entries.length === 0) this.#owners.delete(name);
  }

  /** Stores a record. Its key contains the service's name, so an update never moves a record to another service. */
  #put(owner: Owner, key: string, record: ServiceRecord, before: Entry | undefined): void {
    const entry = before ?? { owner, key, service: this.#service(record.name), record, instance: undefined };
    entry.record = record;
    if (!before) {
      owner.entries = owner.entries.concat([entry]);
      entry.service.size++;
    }
    this.#touch(entry);
  }

  #service(name: string): Service {
    let service = this.#services.get(name);
    if (service === undefined) {
      service = { name, size: 0, instances: new InstanceList(), changed: new Set(), lists: new Map() };
      this.#services.set(name, service);
      this.#spellings = undefined;
    }
    return service;
  }

  #remove(entry: Entry): void {
    const { owner, service } = entry;
    owner.entries = owner.entries.filter((other) => other !== entry);
    entry.record = undefined;
    assert(service.size > 0, 'an instance is removed once');
    if (--service.size === 0) {
      this.#services.delete(service.name);
      this.#spellings = undefined;
    }
    this.#touch(entry);
  }

  #touchOwner({ entries }: Owner): void {
    for (const entry of entries) this.#touch(entry);
  }

  #touch(entry: Entry): void {
    const { name, changed, lists } = entry.service;
    // Queue the entry for the next read of the service's instances. An entry that was deleted (no `record`) before any
    // read saw it (no `instance`) is removed from the queue instead. Only a read empties `changed`, so short-lived
    // records would otherwise pile up there.
    if (entry.record || entry.instance) changed.add(entry);
    else changed.delete(entry);
    // clear() allocates, even when there is nothing to clear.
    if (lists.size > 0) lists.clear();
    this.#changed(name);
  }
}

const LISTS_MAX = 100;

/**
 * True for a record that an earlier process of this member has written. If a crashed process has used the map, its
 * records stay there until its successor opens the map, or for two minutes.
 */
function isOfOtherBoot({ bootMs }: ServiceRecord, { startedMs = 0 }: RegistryMember): boolean {
  return bootMs !== undefined && startedMs !== 0 && bootMs !== startedMs;
}

function toInstance(
  id: string,
  record: ServiceRecord,
  { name, address, status, stalled }: RegistryMember,
  memberHealth: MemberHealth,
): Instance {
  // A dead member has instances only while it is kept during a mass loss.
  const isStale = memberHealth === 'lost' || status === STATUS.dead;
  const instance: Omit<Instance, 'health'> = {
    id,
    name: record.name,
    member: name,
    host: record.host || socketHost(address.ip),
    port: record.port,
    status: worse(record.status, stalled || isStale || status !== STATUS.alive ? 'warning' : 'passing'),
    ownStatus: record.status,
    tags: record.tags,
    meta: record.meta,
    weight: record.weight,
    since: record.since,
    isStale,
  };
  Object.defineProperty(instance, 'health', { value: healthOf(record.status, memberHealth) });
  return Object.freeze(instance as Instance);
}
