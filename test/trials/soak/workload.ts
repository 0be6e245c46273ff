import type { ClusterMap } from '../../../src/cluster/api/maps/map.ts';
import type { HearsayError } from '../../../src/core/util/errors.ts';
import type { Prng } from '../../../src/core/util/prng.ts';
import { Model } from './model.ts';
import { LIMITS, type SoakPlan } from './plan.ts';
import { CRDT } from './reader.ts';

export const KEYS = 10;
const ELEMENTS = 4;
const LEASES = 5;
const LEASE_MS = 3000;
/**
 * The TTL of the key 'renewed'. The key is rewritten so often that it expires only for a reader whose clock is far
 * ahead.
 */
const RENEWED_MS = 10_000;

/** A member that has a map open and synced. */
export interface Writer {
  readonly name: string;
  readonly map: ClusterMap;
  wallMs(): number;
}

/**
 * `nowMs()` is the simulated time. `dueMs()` is the deadline by which a write made now must have reached all replicas.
 */
export interface SoakClock {
  nowMs(): number;
  dueMs(): number;
}

/**
 * Writes to one map, and records each write in the Model. The map's size stays about the same, however long it runs.
 */
export class SoakWorkload {
  readonly model = new Model();
  readonly #plan: SoakPlan;
  readonly #random: Prng;
  readonly #clock: SoakClock;
  /** The times at which tombstones are created, ms: one for each write that deletes, expires or replaces a record. */
  #endsMs: number[] = [];
  /** The replicas that have added to the counter. Each of them leaves one record in the map. */
  readonly #counterParts = new Set<ClusterMap>();
  #serial = 0;

  constructor(plan: SoakPlan, random: Prng, clock: SoakClock) {
    this.#plan = plan;
    this.#random = random;
    this.#clock = clock;
  }

  /** The upper bound on the number of values in a replica. */
  get valuesMax(): number {
    // `ELEMENTS + 1`: each set element and the register may hold one extra record while a write replaces the old one.
    return this.model.ids().length + this.#counterParts.size + ELEMENTS + 1;
  }

  /** The most tombstones that a replica may hold, if none lives longer than `lifeMs`. */
  tombstonesMax(lifeMs: number): number {
    this.#endsMs = this.#endsMs.filter((ms) => ms > this.#clock.nowMs() - lifeMs);
    return this.#endsMs.length;
  }

  /** Makes one random write. */
  step(writer: Writer): void {
    const { map, name } = writer;
    const random = this.#random;
    const [key, element] = [`k${random.below(KEYS)}`, `e${random.below(ELEMENTS)}`];
    const value = `v${this.#serial++}`;
    const { sessionTtlsMs } = this.#plan;
    switch (random.below(12)) {
      case 0:
      case 1:
        this.#set(writer, key, value);
        break;
      case 2:
        this.#write(writer, `shared/${key}`, undefined, () => map.delete(key));
        break;
      case 3:
        this.#set(writer, 'renewed', value, RENEWED_MS);
        break;
      case 4:
        // Add a job under a unique key to this member's own records. Case 5 deletes the jobs again.
        this.#write(writer, `own/${name}/${value}`, value, () => map.own.set(value, value));
        break;
      case 5:
        this.deleteJobs(writer);
        break;
      case 6:
        this.#write(writer, `set/${element}`, element, () => map.orSet(CRDT).add(element));
        break;
      case 7:
        this.#write(writer, `set/${element}`, undefined, () => map.orSet(CRDT).delete(element));
        break;
      case 8:
        this.#write(writer, 'register', value, () => map.register(CRDT).set(value));
        break;
      case 9:
        this.#write(writer, 'counter', String(Number(this.model.last('counter')?.value ?? 0) + 1), () => {
          map.counter(CRDT).add(1);
          this.#counterParts.add(map);
        });
        break;
      default:
        for (const ttlMs of sessionTtlsMs) this.#set(writer, `session-${this.#serial++}`, value, ttlMs);
    }
  }

  deleteJobs(writer: Writer): void {
    const { map, name } = writer;
    for (const [job] of [...map.own.entries()])
      this.#write(writer, `own/${name}/${job}`, undefined, () => map.own.delete(job));
  }

  /** Writes leases that expire together. When one of them has expired, a listener writes all of them again. */
  keepLeases(writer: Writer, isRunning: () => boolean): void {
    const renew = (): void => {
      for (let i = 0; i < LEASES; i++) this.#set(writer, `lease-${writer.name}-${i}`, `v${this.#serial++}`, LEASE_MS);
    };
    writer.map.on('change', ({ type, key }) => {
      if (type === 'expire' && key === `lease-${writer.name}-0` && isRunning()) renew();
    });
    renew();
  }

  #set(writer: Writer, key: string, value: string, ttlMs?: number): void {
    this.#write(writer, `shared/${key}`, value, () => writer.map.set(key, value, { ttlMs }), ttlMs);
  }

  #write(writer: Writer, id: string, value: string | undefined, write: () => unknown, ttlMs?: number): void {
    const nowMs = this.#clock.nowMs();
    if (!this.model.mayWrite(id, writer.name, nowMs)) return;
    try {
      write();
    } catch (error) {
      // In a mixed trial, the error's class may be that of another release.
      if ((error as Partial<HearsayError>).code === 'ERR_MAP_LIMIT' && this.#mayBeRefused(writer, id, value)) return;
      throw new Error(`refused: ${id} at ${writer.name}: ${error}`);
    }
    const expiry = ttlMs !== undefined && { expiresMs: writer.wallMs() + ttlMs };
    this.model.add(id, { value, by: writer.name, fromMs: nowMs, dueMs: this.#clock.dueMs(), ...expiry });
    const replacesTag = id === 'register' || id.startsWith('set/');
    if (value === undefined || ttlMs !== undefined || replacesTag) this.#endsMs.push(nowMs + (ttlMs ?? 0));
  }

  /** True when ERR_MAP_LIMIT is a legitimate answer to this write: the write adds a value, and the map may be full. */
  #mayBeRefused({ map }: Writer, id: string, value: string | undefined): boolean {
    if (value === undefined || (id === 'register' && map.register(CRDT).values().length > 0)) return false;
    const isOwnFull = id.startsWith('own/') && [...map.own.entries()].length >= LIMITS.ownRecords;
    // An expired value still counts towards the limits until the next sweep.
    const expiring = this.#endsMs.filter((ms) => Math.abs(ms - this.#clock.nowMs()) < 2000 + this.#plan.skewMs);
    return isOwnFull || this.valuesMax + expiring.length >= LIMITS.records;
  }
}
