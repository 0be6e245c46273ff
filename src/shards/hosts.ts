import { HASH_START, hash32, mixBits } from '../util/hash.ts';
import { isIntegerWithin } from '../util/numbers.ts';
import { hashOf, Rendezvous } from '../util/rendezvous.ts';
import type { ShardsPort } from './port.ts';

export const SHARD_COUNT_MAX = 16_384;
/** The `count` of a singleton. */
export const SINGLETON = 0;

/** A process only moves forward through these, so the higher stage is the newer record. */
export const STAGE = { caller: 0, host: 1, draining: 2 } as const;

/** What a process says about itself, in the map and in each control message. */
export interface HostRecord {
  readonly life: number;
  readonly stage: number;
  /** When it became a host, ms since 1970. */
  readonly since: number;
  readonly count: number;
}

export interface Host extends HostRecord {
  readonly name: string;
}

/** The record in a value from the network; undefined when it is none. */
export function recordOf(value: unknown): HostRecord | undefined {
  const { life, stage, since, count } = (value ?? {}) as Record<string, unknown>;
  if (!isCounter(life) || !isCounter(since)) return undefined;
  if (!isIntegerWithin(stage, STAGE.caller, STAGE.draining) || !isIntegerWithin(count, 0, SHARD_COUNT_MAX))
    return undefined;
  return { life, stage, since, count };
}

export function isCounter(value: unknown): value is number {
  return isIntegerWithin(value, 0, Number.MAX_SAFE_INTEGER);
}

/** This mapping is part of the protocol. */
export function shardOfKey(key: string, count: number): number {
  return count === SINGLETON ? 0 : hashOf(key) % count;
}

/** The living hosts at one moment, and the target of each shard among them. */
export class View {
  /** The oldest first. */
  readonly all: readonly Host[];
  /** Those with the `count` of the oldest. The others take no part. */
  readonly hosts: readonly Host[];
  /** undefined without hosts. */
  readonly count: number | undefined;
  /** Equal at members that see the same hosts in the same stages. */
  readonly digest: number;
  readonly #byName: ReadonlyMap<string, Host>;
  readonly #takers: readonly Host[];
  readonly #targets = new Map<number, Host | undefined>();
  #rendezvous: Rendezvous<Host> | undefined;

  constructor(living: Host[]) {
    this.all = living.sort((a, b) => a.since - b.since || (a.name < b.name ? -1 : 1));
    this.count = this.all[0]?.count;
    this.hosts = this.all.filter(({ count }) => count === this.count);
    this.#takers = this.hosts.filter(({ stage }) => stage === STAGE.host);
    this.#byName = new Map(this.all.map((host) => [host.name, host]));
    this.digest = mixBits(
      this.all.reduce((hash, { name, life, stage }) => hash32(hash, `${name}\n${life}\n${stage}\n`), HASH_START),
    );
  }

  /** Number of shards. */
  get size(): number {
    return this.count === SINGLETON ? 1 : (this.count ?? 0);
  }

  /** False when all hosts are draining. */
  get hasTakers(): boolean {
    return this.#takers.length > 0;
  }

  host(name: string): Host | undefined {
    return this.#byName.get(name);
  }

  /** The host that should own a shard. */
  target(id: number): Host | undefined {
    if (!this.#targets.has(id)) this.#targets.set(id, this.choice(id, 0));
    return this.#targets.get(id);
  }

  /** The target of a shard for rank 0, the next best host for rank 1, and so on in a circle. */
  choice(id: number, rank: number): Host | undefined {
    if (!this.hasTakers) return undefined;
    const at = rank % this.#takers.length;
    if (this.count === SINGLETON) return this.#takers[at];
    this.#rendezvous ??= new Rendezvous(this.#takers, ({ name }) => name);
    return this.#rendezvous.choose(String(id), at + 1)[at];
  }

  /** The host that most likely still owns a shard that is about to move to `name`. */
  predecessor(id: number, name: string): Host | undefined {
    const others = this.hosts.filter((host) => host.name !== name);
    return this.count === SINGLETON ? others[0] : new Rendezvous(others, (host) => host.name).choose(String(id))[0];
  }
}

/** The records that a member has heard for one name. */
export class HostList {
  onChange: (() => void) | undefined;
  readonly #name: string;
  readonly #port: ShardsPort;
  readonly #records = new Map<string, HostRecord>();
  #view = new View([]);
  #changedMs: number;
  #isStale = false;

  constructor(name: string, port: ShardsPort) {
    this.#name = name;
    this.#port = port;
    this.#changedMs = port.clock.now();
  }

  /** When the view last changed. */
  get changedMs(): number {
    if (this.#isStale) this.#refresh();
    return this.#changedMs;
  }

  /** The same object until the hosts change. */
  get view(): View {
    if (this.#isStale) this.#refresh();
    return this.#view;
  }

  /** `isFirstHand`: the running process has just sent it, so it wins even if its clock went back. */
  learn(member: string, record: HostRecord, isFirstHand: boolean): void {
    const known = this.#records.get(member);
    if (member === this.#port.node && !isFirstHand) return;
    if (!known && record.stage === STAGE.caller) return;
    if (known?.life === record.life) {
      if (record.stage <= known.stage) return;
    } else if (known && !isFirstHand) {
      const life = this.#port.member(member)?.life;
      if (record.life !== life && (known.life === life || record.life < known.life)) return;
    }
    this.#records.set(member, record);
    this.#changed();
  }

  /** Learns the hosts that another host has named. */
  learnAll(named: readonly Host[]): void {
    for (const { name, life, stage, since, count } of named)
      if (this.#port.member(name)) this.learn(name, { life, stage, since, count }, false);
  }

  /** The hosts for a member whose view has this digest: none when it is ours. */
  differingFrom(digest: number): readonly Host[] {
    return digest === this.view.digest ? [] : this.view.all;
  }

  onMemberChange(member: string): void {
    if (this.#records.has(member)) this.#changed();
  }

  /** True while a record of this process is kept. */
  remembers(member: string, life: number): boolean {
    return this.#records.get(member)?.life === life;
  }

  #changed(): void {
    this.#isStale = true;
    this.onChange?.();
  }

  #refresh(): void {
    const port = this.#port;
    const living: Host[] = [];
    for (const [name, record] of this.#records) {
      const member = name === port.node ? { life: port.life } : port.member(name);
      // A record outlives its member as long as the map keeps it, because the member may come back.
      if (!member && !port.map.read(name, this.#name)) this.#records.delete(name);
      if (!member || record.stage === STAGE.caller || record.life < (member.life ?? 0)) continue;
      living.push({ name, ...record });
    }
    const view = new View(living);
    if (view.digest !== this.#view.digest) {
      this.#view = view;
      this.#changedMs = port.clock.now();
    }
    this.#isStale = false;
  }
}
