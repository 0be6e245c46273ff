import { type Address, socketHost } from '../util/address.ts';
import { STATUS, type Status } from '../wire/constants.ts';
import { decodeRecord, INSTANCES_MAX, type ServiceRecord, worse } from './record.ts';
import type { Instance } from './types.ts';

/** A member in the form of the engine. */
export interface RegistryMember {
  readonly name: string;
  readonly address: Address;
  readonly status: Status;
  readonly stalled: boolean;
  readonly meta: Uint8Array;
  /** The start of its process; 0 when it is unknown. */
  readonly startedMs?: number;
}

/** Reads the name of a zone from the metadata of a member. */
export type ZoneReader = (meta: Uint8Array) => string | undefined;

interface Entry {
  readonly owner: string;
  readonly record: ServiceRecord;
  /** Made at the first request, and again after the member has changed. */
  instance: Instance | undefined;
}

interface Service {
  readonly entries: Map<string, Entry>;
  /** Results of instances(), by tag. Every change empties it. */
  readonly lists: Map<string | undefined, readonly Instance[]>;
}

const NONE: readonly Instance[] = Object.freeze([]);

/**
 * All instances that this node knows, by name. Lists are made when they are needed, and kept until something
 * in them changes.
 */
export class Directory {
  readonly #services = new Map<string, Service>();
  readonly #byOwner = new Map<string, Map<string, Entry>>();
  /** Live members, and lost ones whose instances are still offered. */
  readonly #members = new Map<string, RegistryMember>();
  readonly #changed: (name: string) => void;
  readonly #zoneOf: ZoneReader;
  readonly #lostZones = new Set<string | undefined>();
  /** Number of records that were unreadable, or beyond the limit for one member. */
  refused = 0;

  constructor(changed: (name: string) => void, zoneOf: ZoneReader = () => undefined) {
    this.#zoneOf = zoneOf;
    this.#changed = changed;
  }

  get names(): string[] {
    return [...this.#services.keys()].filter((name) => this.list(name, undefined).length > 0).sort();
  }

  get allNames(): string[] {
    return [...this.#services.keys()].filter((name) => this.all(name).length > 0).sort();
  }

  /** A member has written a record; undefined: it has deleted it. */
  write(owner: string, key: string, value: Uint8Array | undefined): void {
    const own = this.#byOwner.get(owner) ?? new Map<string, Entry>();
    const before = own.get(key);
    const record = value && decodeRecord(key, value);
    const isRefused = value !== undefined && (!record || (!before && own.size >= INSTANCES_MAX));
    if (isRefused) this.refused++;
    if (!record || isRefused) {
      if (before) this.#remove(own, owner, key, before);
      return;
    }
    const entry: Entry = { owner, record, instance: undefined };
    own.set(key, entry);
    this.#byOwner.set(owner, own);
    let service = this.#services.get(record.name);
    if (!service) {
      service = { entries: new Map(), lists: new Map() };
      this.#services.set(record.name, service);
    }
    service.entries.set(`${owner}/${key}`, entry);
    this.#touch(record.name);
  }

  /** A member has joined or changed. */
  setMember(member: RegistryMember): void {
    this.#members.set(member.name, member);
    this.#touchOwner(member.name);
  }

  /** A member is gone, and none of its instances is offered. */
  removeMember(name: string): void {
    if (this.#members.delete(name)) this.#touchOwner(name);
  }

  /** True while the instances of this member are offered. */
  hasMember(name: string): boolean {
    return this.#members.has(name);
  }

  /** A zone cannot be reached, or can be reached again. */
  setZone(zone: string, isLost: boolean): void {
    if (isLost) this.#lostZones.add(zone);
    else this.#lostZones.delete(zone);
    for (const { name, meta } of this.#members.values()) if (this.#zoneOf(meta) === zone) this.#touchOwner(name);
  }

  /** Names of the services that a member has registered. */
  servicesOf(member: string): Set<string> {
    return new Set([...(this.#byOwner.get(member)?.values() ?? [])].map(({ record }) => record.name));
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
    const list =
      tag === undefined ? offered(this.all(name)) : this.list(name, undefined).filter(({ tags }) => tags.includes(tag));
    // A program that asks for many different tags must not fill the memory.
    if (service.lists.size >= LISTS_MAX) service.lists.clear();
    service.lists.set(tag, Object.freeze(list));
    return list;
  }

  /** Instances of live members, whatever their status. */
  all(name: string): Instance[] {
    const instances: Instance[] = [];
    for (const [id, entry] of this.#services.get(name)?.entries ?? []) {
      const member = this.#members.get(entry.owner);
      if (!member || isOfOtherLife(entry.record, member)) continue;
      entry.instance ??= toInstance(id, entry.record, member, this.#isStale(member));
      instances.push(entry.instance);
    }
    return instances;
  }

  #isStale({ status, meta }: RegistryMember): boolean {
    return status === STATUS.dead || (this.#lostZones.size > 0 && this.#lostZones.has(this.#zoneOf(meta)));
  }

  #remove(own: Map<string, Entry>, owner: string, key: string, { record }: Entry): void {
    own.delete(key);
    if (own.size === 0) this.#byOwner.delete(owner);
    const service = this.#services.get(record.name);
    service?.entries.delete(`${owner}/${key}`);
    if (service?.entries.size === 0) this.#services.delete(record.name);
    this.#touch(record.name);
  }

  #touchOwner(owner: string): void {
    for (const entry of this.#byOwner.get(owner)?.values() ?? []) {
      entry.instance = undefined;
      this.#touch(entry.record.name);
    }
  }

  #touch(name: string): void {
    this.#services.get(name)?.lists.clear();
    this.#changed(name);
  }
}

const LISTS_MAX = 100;

/** The records of a crashed process stay in the map until its successor opens the map, or for two minutes. */
function isOfOtherLife({ life }: ServiceRecord, { startedMs = 0 }: RegistryMember): boolean {
  return life !== undefined && startedMs !== 0 && life !== startedMs;
}

function toInstance(
  id: string,
  record: ServiceRecord,
  { name, address, status, stalled }: RegistryMember,
  isStale: boolean,
): Instance {
  return Object.freeze({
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
  });
}

/**
 * The instances that accept calls, in the same order on every node, each address from one member only. Two
 * members can have the same address when a process has restarted under another name, and the old member is
 * not yet declared dead. Then the member that registered last counts.
 */
function offered(all: readonly Instance[]): Instance[] {
  const accepting = all.filter(({ status }) => status !== 'critical' && status !== 'draining');
  const latest = new Map<string, Instance>();
  for (const instance of accepting) {
    const other = latest.get(addressOf(instance));
    if (!other || other.since < instance.since || (other.since === instance.since && other.id < instance.id))
      latest.set(addressOf(instance), instance);
  }
  return accepting
    .filter((instance) => latest.get(addressOf(instance))?.member === instance.member)
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

function addressOf({ host, port }: Instance): string {
  return `${host} ${port}`;
}
