import { backoffMs } from '../../../core/util/backoff.ts';
import { concatBytes } from '../../../core/util/bytes.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { errorMessage } from '../../../core/util/error-message.ts';
import type { MapDriver } from '../../../features/maps/map-driver.ts';
import { type MapOptions, resolveMapOptions } from '../../../features/maps/map-options.ts';
import type { ReplicatedMap } from '../../../features/maps/replicated-map.ts';
import type { Holders } from '../../../features/maps/replication/peers/map-directory.ts';
import { checkLimits, type MapLimits } from '../../../features/maps/store/limits.ts';
import type { Warn } from '../../events/logger.ts';
import { parseMixed } from '../../leaf/request.ts';
import { CatchUp } from './catch-up.ts';
import { type HeldMap, isWrite, type MapRequest } from './map-requests.ts';
import { fits, highestOf, limitsToRestore } from './standby-limits.ts';

/** How long writes wait for the options of a new program, ms. It is well within a write's deadline (see MapWrites). */
const OPTIONS_MS = 500;
/** The pause before a program that has not answered is asked for its options again. */
const RETRY = { firstMs: 1000, maxMs: 60_000 };
const UNANNOUNCED = -1;

export interface StandbyPort {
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
