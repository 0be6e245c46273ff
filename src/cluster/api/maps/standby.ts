import { backoffMs } from '../../../core/util/backoff.ts';
import { bytesOf, concatBytes } from '../../../core/util/bytes.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { errorMessage } from '../../../core/util/error-message.ts';
import type { MapDriver } from '../../../features/maps/map-driver.ts';
import { type MapOptions, resolveMapOptions } from '../../../features/maps/map-options.ts';
import type { ReplicatedMap } from '../../../features/maps/replicated-map.ts';
import type { ExchangeReport } from '../../../features/maps/replication/exchange/exchanges.ts';
import type { Holders } from '../../../features/maps/replication/peers/map-directory.ts';
import { checkLimits, type MapLimits } from '../../../features/maps/store/limits.ts';
import type { MapStore } from '../../../features/maps/store/map-store.ts';
import { KEY_SPACE, recordKey, VALUE_HEAD_BYTES } from '../../../features/maps/store/record.ts';
import type { Warn } from '../../events/logger.ts';
import { parseMixed } from '../../leaf/request.ts';
import { ANNOUNCED_MS, CHECK_MS } from './map-holders.ts';
import { type HeldMap, isWrite, type MapRequest } from './map-requests.ts';

/** How long writes wait for the options of a new program, ms. It is well within a write's deadline (see MapWrites). */
const OPTIONS_MS = 500;
/** The pause before a program that has not answered is asked for its options again. */
const RETRY = { firstMs: 1000, maxMs: 60_000 };
const UNANNOUNCED = -1;

interface StandbyPort {
  readonly driver: MapDriver;
  readonly clock: Clock;
  readonly warn: Warn;
  open(name: string, options: MapOptions): HeldMap;
  ask(request: MapRequest): Promise<Uint8Array | undefined>;
}

type Program = Holders['programs'][number];

/** The program that a standby replica follows. */
interface Followed {
  readonly name: string;
  /** UNANNOUNCED until its announcement arrives. */
  openedMs: number;
  readonly catchUp: CatchUp;
  /** undefined until the program has answered. `unusable`: the replica cannot take over its options. */
  limits?: MapLimits | 'unusable';
  /** Resolves when the program has answered, or after OPTIONS_MS. */
  readonly patience: Promise<void>;
  /** The latest request for the options. */
  asking?: Promise<void>;
  cancelRetry?(): void;
  stopWaiting(): void;
}

/** The longest that a read waits for a program, ms. */
const FRESH_MS = 50;
/**
 * A comparison that sends more bytes than this is followed by a pause, ms. A program with lower limits refuses records,
 * and each comparison sends those again.
 */
const COSTLY = { bytes: 65_536, pauseMs: 1000 };

/**
 * Fetches the latest writes of a program before a replica answers a read. It compares the two replicas instead of
 * passing the read on, so the answer also reflects the writes that the program has yet to get.
 */
class CatchUp {
  readonly #clock: Clock;
  readonly #compare: (done: (report?: ExchangeReport) => void) => void;
  /** The reads that wait for the next comparison. The running one may have missed a write that came before them. */
  readonly #waiting = new Set<() => void>();
  #isRunning = false;
  /** From this time on, reads do not wait for the running comparison. */
  #overdueMs = 0;
  #pausedUntilMs = 0;

  constructor(clock: Clock, compare: (done: (report?: ExchangeReport) => void) => void) {
    this.#clock = clock;
    this.#compare = compare;
  }

  /** Resolves after a comparison that began after this call, or after FRESH_MS. */
  wait(): Promise<void> {
    const nowMs = this.#clock.now();
    if (this.#isRunning ? nowMs >= this.#overdueMs : nowMs < this.#pausedUntilMs) return Promise.resolve();
    return new Promise((resolve) => {
      const release = (): void => {
        this.#waiting.delete(release);
        cancel();
        resolve();
      };
      const cancel = this.#clock.after(FRESH_MS, release);
      this.#waiting.add(release);
      if (!this.#isRunning) this.#run();
    });
  }

  #run(): void {
    const reads = [...this.#waiting];
    this.#waiting.clear();
    this.#isRunning = true;
    this.#overdueMs = this.#clock.now() + FRESH_MS;
    this.#compare((report) => {
      this.#isRunning = false;
      if (report && report.stats.bytesSent > COSTLY.bytes) this.#pausedUntilMs = this.#clock.now() + COSTLY.pauseMs;
      for (const release of reads) release();
      if (this.#waiting.size > 0) this.#run();
    });
  }
}

/**
 * An agent's replica of a program's map. It follows the options of the first program among the holders, and answers
 * the requests whose result is the same there. It leaves the others to that program.
 */
export class Standby {
  /** False until the replica has downloaded the map. */
  isLoaded = false;
  readonly #port: StandbyPort;
  readonly #name: string;
  #held: HeldMap;
  #replica: ReplicatedMap;
  #followed: Followed | undefined;
  /** True for the rest of the turn in which a write was declined, because the rest of its batch has to follow it. */
  #isDeclining = false;
  #isStopped = false;

  constructor(port: StandbyPort, name: string, options: MapOptions) {
    this.#port = port;
    this.#name = name;
    [this.#held, this.#replica] = this.#open(options);
  }

  get program(): Program | undefined {
    const { announced, programs } = this.#port.driver.holdersOf(this.#name);
    if (programs[0] || !this.isLoaded) return programs[0];
    // A program that has just opened the map can be a peer of our replica before its announcement has arrived.
    const name = this.#replica.peers.find((peer) => !announced.includes(peer));
    return name === undefined ? undefined : { name, openedMs: UNANNOUNCED };
  }

  /** Resolves when the replica has the options of its program, or the attempt has failed. It may be reopened by then. */
  async follow(): Promise<void> {
    await this.#follow()?.asking;
  }

  /** Waits briefly for what the request needs from the program. Writes that wait keep their order. */
  prepare(request: MapRequest): Promise<void> | undefined {
    const followed = this.#follow();
    if (!followed || !this.isLoaded || followed.limits === 'unusable') return undefined;
    return isWrite(request) ? followed.patience : followed.catchUp.wait();
  }

  /** False when the request is left to the program. Call prepare() first. */
  takes(request: MapRequest, value: Uint8Array): boolean {
    const followed = this.#follow();
    if (!followed) return true;
    const { limits } = followed;
    if (!this.isLoaded || limits === 'unusable' || (this.#isDeclining && isWrite(request))) return false;
    const own = this.#replica.store.limits;
    if (request.do !== 'set' || isSame(limits, own) || fits(limits ?? own, this.#replica, request.key, value))
      return true;
    this.#isDeclining = true;
    this.#port.clock.soon(() => {
      this.#isDeclining = false;
    });
    return false;
  }

  stop(): void {
    this.#isStopped = true;
    this.#unfollow();
  }

  #open(options: MapOptions): [HeldMap, ReplicatedMap] {
    const held = this.#port.open(this.#name, options);
    const replica = this.#port.driver.open(this.#name);
    if (!this.isLoaded) {
      replica.synced(() => {
        this.isLoaded = true;
      });
    }
    return [held, replica];
  }

  #follow(): Followed | undefined {
    const program = this.#isStopped ? undefined : this.program;
    const known = this.#followed;
    if (known && known.name === program?.name && [UNANNOUNCED, program.openedMs].includes(known.openedMs)) {
      known.openedMs = program.openedMs;
      return known;
    }
    this.#unfollow();
    return program && this.#beginToFollow(program);
  }

  #beginToFollow(program: Program): Followed {
    const { clock } = this.#port;
    let stopWaiting = (): void => {};
    const patience = new Promise<void>((resolve) => {
      const cancel = clock.after(OPTIONS_MS, resolve);
      stopWaiting = () => {
        cancel();
        resolve();
      };
    });
    const catchUp = new CatchUp(clock, (done) => {
      if (this.#replica.isClosed) done();
      else this.#replica.exchange(program.name, done);
    });
    const followed: Followed = { ...program, catchUp, patience, stopWaiting };
    this.#followed = followed;
    followed.asking = this.#ask(followed, 1);
    return followed;
  }

  #unfollow(): void {
    this.#followed?.cancelRetry?.();
    this.#followed?.stopWaiting();
    this.#followed = undefined;
  }

  async #ask(followed: Followed, tries: number): Promise<void> {
    const answer = await this.#port
      .ask({ do: 'options', map: this.#name, isStandby: true })
      .catch(({ code }) => (code === 'ERR_ARGUMENT_INVALID' ? 'refused' : undefined));
    if (this.#follow() !== followed) return;
    if (answer) followed.limits = answer === 'refused' ? 'unusable' : this.#adopt(followed.name, answer);
    else {
      followed.cancelRetry = this.#port.clock.after(backoffMs(RETRY, tries, 0), () => {
        followed.asking = this.#ask(followed, tries + 1);
      });
    }
    followed.stopWaiting();
  }

  /** Takes over the options of a program, and returns its limits. */
  #adopt(program: string, answer: Uint8Array): MapLimits | 'unusable' {
    // The replica keeps to its zone, and the program's map is another one.
    if (!this.#replica.mayShare(program)) return 'unusable';
    try {
      const wanted = parseMixed(answer).head as MapOptions;
      const [limits, own] = [checkLimits(wanted.limits), this.#replica.store.limits];
      const isEnough = isSame(highestOf(own, limits), own);
      if (!isSame(resolveMapOptions(wanted), resolveMapOptions(this.#held.options)) || !isEnough)
        this.#reopen({ ...wanted, limits: highestOf(limitsToRestore(this.#replica.store), limits) });
      return limits;
    } catch (error) {
      const text = `map ${JSON.stringify(this.#name)}: the agent's replica cannot take over the options of ${JSON.stringify(program)}, and may miss its values; upgrade the agent (${errorMessage(error)})`;
      this.#port.warn('HEARSAY_MAP_LIMIT', { map: this.#name }, text);
      return 'unusable';
    }
  }

  #reopen(options: MapOptions): void {
    const snapshot = concatBytes([...this.#replica.snapshot()]);
    this.#held.map.close();
    this.#port.driver.discard(this.#name);
    [this.#held, this.#replica] = this.#open(options);
    this.#replica.restore(snapshot);
  }
}

function isSame(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

// A standby replica has the highest limits of all its programs, so that it never has to drop a record.

function highestOf(a: MapLimits, b: MapLimits): MapLimits {
  const names = Object.keys(a) as (keyof MapLimits)[];
  return checkLimits(Object.fromEntries(names.map((name) => [name, Math.max(a[name], b[name])])));
}

/** A store accepts values from other members that are a few bytes beyond its limit, but restores none. */
function limitsToRestore(store: MapStore): MapLimits {
  let { valueBytes } = store.limits;
  for (const slot of store.all()) valueBytes = Math.max(valueBytes, store.valueAt(slot)?.payload.length ?? 0);
  return { ...store.limits, valueBytes };
}

/** True when a replica with these limits and the records of this one would certainly take the value. */
function fits(limits: MapLimits, { store, usage }: ReplicatedMap, key: string, value: Uint8Array): boolean {
  const keyBytes = bytesOf(key);
  if (keyBytes.length > limits.keyBytes || value.length > limits.valueBytes) return false;
  const whole = recordKey(KEY_SPACE.shared, new Uint8Array(0), keyBytes);
  const before = store.get(whole)?.payload;
  if (!before && store.capacity.values >= limits.records) return false;
  const added = before ? value.length - before.length : whole.length + value.length + VALUE_HEAD_BYTES;
  return added <= 0 || usage.used.totalBytes * store.limits.totalBytes + added <= limits.totalBytes;
}

/** The replicas that an agent keeps of the maps of programs, so that the data outlives those. */
export class StandbyMaps {
  readonly #port: StandbyPort;
  readonly #standbys = new Map<string, Standby>();
  #cancelReview: (() => void) | undefined;

  constructor(port: StandbyPort) {
    this.#port = port;
    port.driver.onHoldersChange = () => {
      if (this.#standbys.size > 0) this.#cancelReview ??= port.clock.after(CHECK_MS, () => this.#review());
    };
  }

  get(name: string): Standby | undefined {
    return this.#standbys.get(name);
  }

  /** Opens a map that is not open on this node. */
  open(name: string, options: MapOptions): void {
    const standby = new Standby(this.#port, name, options);
    this.#standbys.set(name, standby);
    void standby.follow();
  }

  /** The members that may answer a request, the preferred one first. That is this node if it has a standby. */
  holdersFor({ map, do: verb }: Pick<MapRequest, 'map' | 'do'>): readonly string[] {
    const { driver } = this.#port;
    const { announced } = driver.holdersOf(map);
    const standby = this.#standbys.get(map);
    if (!standby) return announced;
    const name = standby.program?.name;
    const program = name === undefined ? [] : [name];
    return verb === 'options' ? program : [...new Set([driver.node, ...program, ...announced])];
  }

  /** Resolves with true when a program has the map, or announces it soon. */
  async awaitProgram(standby: Standby): Promise<boolean> {
    for (let ms = 0; ms < ANNOUNCED_MS && !standby.program; ms += CHECK_MS)
      await new Promise<void>((resolve) => this.#port.clock.after(CHECK_MS, resolve));
    return standby.program !== undefined;
  }

  stop(): void {
    this.#cancelReview?.();
    for (const standby of this.#standbys.values()) standby.stop();
    this.#standbys.clear();
  }

  #review(): void {
    this.#cancelReview = undefined;
    for (const standby of this.#standbys.values()) void standby.follow();
  }
}
