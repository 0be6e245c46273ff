import { formatHostPort } from '../util/address.ts';
import { HearsayError } from '../util/errors.ts';
import { AS_IS, choice, readOptions } from '../util/options.ts';
import { Prng } from '../util/prng.ts';
import { chooseByKey, hashOf } from '../util/rendezvous.ts';
import { CallSignals } from './call-signals.ts';
import type { Distance, Distances } from './distances.ts';
import type { InstanceFilter, ZonedPort } from './port.ts';
import type { Instance, Meta } from './types.ts';
import { WeightedDraws, WeightedTurns } from './weighted.ts';

/** How long an instance is avoided after a failed call, ms. */
const EJECT_MS = 10_000;

const PICKS = ['round-robin', 'two-choices', 'nearest'] as const;
const PROTOCOLS = ['http', 'https'] as const;
/** An instance counts as one of the nearest if its round trip is at most NEAR_FACTOR * the shortest + NEAR_MS. */
const NEAR_FACTOR = 2;
const NEAR_MS = 0.5;

/** Options of `registry.upstream()`. */
export interface UpstreamOptions extends Pick<InstanceFilter, 'tag'> {
  /**
   * The load-balancing policy. With 'round-robin', the instances take turns. With 'nearest', the nearest instances take
   * turns, so calls stay in one data centre.
   *
   * 'two-choices' draws two instances, and uses the one to which this process has fewer running calls. This is better
   * when calls take different times. It needs pick(), because only those calls report their end.
   *
   * All policies respect weights. Default 'round-robin'.
   */
  readonly pick?: (typeof PICKS)[number] | undefined;
  /** The scheme of url(). Default 'http'. */
  readonly protocol?: (typeof PROTOCOLS)[number] | undefined;
}

/** Options for the choice of an instance. */
export interface PickOptions {
  /**
   * Calls with the same key go to the same instance for as long as that instance exists. All members of a zone choose
   * the same one. Useful for caches.
   */
  readonly key?: string | undefined;
}

/**
 * An instance that was chosen for one call. Report how the call ended, so that the next calls avoid failed
 * instances.
 */
export interface Call<M = Meta> {
  /** The chosen instance. */
  readonly instance: Instance<M>;
  /** `http://host:port/path`. */
  url(path?: string): string;
  /**
   * Aborts when the instance's member is declared dead before you call ok() or failed(), unless another member offers
   * the same address. Pass it to fetch(). Otherwise the request would hang, because a machine that has died does not
   * close its connections.
   */
  readonly signal: AbortSignal;
  /** The instance answered. Ends the call, so that it no longer counts as the instance's load. */
  ok(): void;
  /** The instance did not answer. It is avoided for ten seconds. */
  failed(): void;
}

/**
 * Chooses an instance of a service for each call. With zones, those of other zones are used only when none
 * works in our own.
 *
 * ```js
 * const web = registry.upstream('web');
 * await fetch(web.url('/users'));
 * ```
 *
 * With pick() instead of url(), calls can report a failure, and the next call uses another instance.
 */
export class Upstream<M = Meta> {
  readonly #name: string;
  readonly #tag: string | undefined;
  readonly #pick: NonNullable<UpstreamOptions['pick']>;
  readonly #protocol: string;
  readonly #host: ZonedPort;
  readonly #distances: Distances;
  readonly #instances: () => readonly Instance<M>[];
  readonly #signals: CallSignals;
  readonly #prng: Prng;
  readonly #turns: WeightedTurns<Instance<M>>;
  /** Retries have their own round robin, so that they do not disturb the order of first tries. */
  readonly #retries: WeightedTurns<Instance<M>>;
  readonly #draws: WeightedDraws<Instance<M>>;
  /** Maps the id of each ejected instance to the time at which its ejection ends. The oldest ejection comes first. */
  readonly #ejected = new Map<string, number>();
  /** Number of running calls, by instance. */
  readonly #calls = new Map<string, number>();
  /** The cached result of #candidates(), with its inputs. It is discarded when an ejection begins or ends. */
  #chosen:
    | {
        readonly from: readonly Instance<M>[];
        readonly remoteMembers: ReadonlySet<string>;
        readonly list: readonly Instance<M>[];
      }
    | undefined;
  /** The last result of #near(), and what it was chosen from. */
  #nearest:
    | { readonly from: readonly Instance<M>[]; readonly to: Distance; readonly list: readonly Instance<M>[] }
    | undefined;

  /** @internal Created by Registry.upstream(). */
  constructor(
    name: string,
    options: UpstreamOptions,
    host: ZonedPort,
    distances: Distances,
    instances: () => readonly Instance<M>[],
    signals = new CallSignals(({ member }) => member),
  ) {
    const forms = { tag: AS_IS, pick: choice(PICKS), protocol: choice(PROTOCOLS) };
    const { tag, pick = 'round-robin', protocol = 'http' } = readOptions('upstream()', options, forms);
    if (!PROTOCOLS.includes(protocol))
      throw new HearsayError('ERR_ARGUMENT_INVALID', `protocol: expected http or https, got ${String(protocol)}`);
    if (!PICKS.includes(pick))
      throw new HearsayError('ERR_ARGUMENT_INVALID', `pick: expected one of ${PICKS.join(', ')}, got ${String(pick)}`);
    this.#name = name;
    this.#tag = tag;
    this.#pick = pick;
    this.#protocol = protocol;
    this.#host = host;
    this.#distances = distances;
    this.#instances = instances;
    this.#signals = signals;
    // Seeding from the names makes different callers start with different instances, and keeps a simulation
    // deterministic.
    this.#prng = new Prng(hashOf(`${host.node}/${name}`));
    this.#turns = new WeightedTurns(this.#prng);
    this.#retries = new WeightedTurns(this.#prng);
    this.#draws = new WeightedDraws(this.#prng);
  }

  /**
   * The URL of an instance for fetch(): `http://host:port/path`. Throws ERR_SERVICE_UNAVAILABLE when none is
   * in rotation.
   */
  url(path = '/', options: PickOptions = {}): string {
    return urlOf(this.#protocol, this.#choose('url()', options), path);
  }

  /** Chooses an instance for one call. Throws ERR_SERVICE_UNAVAILABLE when none is in rotation. */
  pick(options: PickOptions = {}): Call<M> {
    return this.#begin(this.#choose('pick()', options));
  }

  /** @internal Chooses an instance for a retry. undefined when all have been tried. */
  pickOther(tried: ReadonlySet<string>): Call<M> | undefined {
    // Filter by `tried`, because ejection alone is not enough: at most half of the instances can be ejected, so one
    // that has just failed may still be a candidate.
    for (const all of [this.#candidates(), this.#reachable()]) {
      const others = all.filter(({ id }) => !tried.has(id));
      if (others.length > 0) return this.#begin(this.#balance(others, this.#retries));
    }
    return undefined;
  }

  #begin(instance: Instance<M>): Call<M> {
    const { id } = instance;
    this.#calls.set(id, (this.#calls.get(id) ?? 0) + 1);
    const signals = this.#signals;
    let isOver = false;
    // Create the abort signal only when the caller reads `signal`. Otherwise it would leak for every caller that never
    // calls ok() or failed().
    let watch: ReturnType<CallSignals['open']> | undefined;
    const finish = (): void => {
      if (isOver) return;
      isOver = true;
      watch?.release();
      const left = (this.#calls.get(id) ?? 1) - 1;
      if (left > 0) this.#calls.set(id, left);
      else this.#calls.delete(id);
    };
    return {
      instance,
      url: (path = '/') => urlOf(this.#protocol, instance, path),
      get signal(): AbortSignal {
        watch ??= signals.open(instance);
        if (isOver) watch.release();
        return watch.controller.signal;
      },
      ok: finish,
      failed: () => {
        finish();
        this.#eject(id);
      },
    };
  }

  /** All instances that pick() would consider for a key, in order of preference. The first is the one that it picks. */
  ranked(key: string): readonly Instance<M>[] {
    const all = this.#candidates();
    return chooseByKey(key, all, ({ id }) => id, all.length);
  }

  #choose(method: string, options: PickOptions): Instance<M> {
    const { key } = readOptions(method, options, { key: AS_IS });
    const all = this.#candidates();
    if (all.length === 0) {
      const tagged = this.#tag === undefined ? '' : ` with the tag ${JSON.stringify(this.#tag)}`;
      throw new HearsayError(
        'ERR_SERVICE_UNAVAILABLE',
        `no instance of ${JSON.stringify(this.#name)}${tagged} is in rotation; wait for one with registry.ready(${JSON.stringify(this.#name)})`,
      );
    }
    return key === undefined ? this.#balance(all) : (chooseByKey(key, all, ({ id }) => id)[0] as Instance<M>);
  }

  #balance(all: readonly Instance<M>[], turns = this.#turns): Instance<M> {
    if (this.#pick === 'two-choices') return this.#lessBusy(this.#draws.next(all), this.#draws.next(all));
    return turns.next(this.#pick === 'nearest' ? this.#near(all) : all);
  }

  /** The instances to choose from. It is the same array until something changes. */
  #candidates(): readonly Instance<M>[] {
    const nowMs = this.#host.clock.now();
    for (const [id, untilMs] of this.#ejected) {
      if (untilMs > nowMs) break;
      this.#ejected.delete(id);
      this.#chosen = undefined;
    }
    const [from, remoteMembers] = [this.#instances(), this.#host.remoteMembers()];
    if (this.#chosen?.from !== from || this.#chosen.remoteMembers !== remoteMembers)
      this.#chosen = { from, remoteMembers, list: this.#preferred(this.#reachable(), remoteMembers) };
    return this.#chosen.list;
  }

  /**
   * Returns the instances that calls should go to: those that are not ejected. Instances with the status 'warning' are
   * left out too, unless fewer than half of all instances would remain.
   */
  #preferred(all: readonly Instance<M>[], remoteMembers: ReadonlySet<string>): readonly Instance<M>[] {
    // Prefer our own zone: if it has passing instances that are not ejected, use only those.
    const local =
      remoteMembers.size === 0
        ? []
        : all.filter(
            ({ id, member, status }) => status === 'passing' && !remoteMembers.has(member) && !this.#ejected.has(id),
          );
    if (local.length > 0) return local;
    const working = this.#ejected.size === 0 ? all : all.filter(({ id }) => !this.#ejected.has(id));
    const passing = working.filter(({ status }) => status === 'passing');
    return 2 * passing.length >= all.length ? passing : working;
  }

  /**
   * The instances that are not stale (see Instance.isStale). If all are stale, it returns them all, because they may
   * still work.
   */
  #reachable(): readonly Instance<M>[] {
    const all = this.#instances();
    const some = all.some(({ isStale }) => isStale) ? all.filter(({ isStale }) => !isStale) : all;
    return some.length > 0 ? some : all;
  }

  #near(all: readonly Instance<M>[]): readonly Instance<M>[] {
    const to = this.#distances.reader();
    if (this.#nearest?.from === all && this.#nearest.to === to) return this.#nearest.list;
    const limitMs = NEAR_FACTOR * Math.min(...all.map(({ member }) => to(member))) + NEAR_MS;
    this.#nearest = { from: all, to, list: all.filter(({ member }) => to(member) <= limitMs) };
    return this.#nearest.list;
  }

  /**
   * Ejects an instance, so that calls avoid it for EJECT_MS. At most half of the instances are ejected, so that the
   * others are not overloaded. Beyond that share, the oldest ejection ends early.
   */
  #eject(id: string): void {
    const all = new Set(this.#reachable().map((instance) => instance.id));
    this.#chosen = undefined;
    this.#ejected.delete(id);
    this.#ejected.set(id, this.#host.clock.now() + EJECT_MS);
    for (const other of this.#ejected.keys()) if (!all.has(other)) this.#ejected.delete(other);
    for (const oldest of this.#ejected.keys()) {
      if (2 * this.#ejected.size <= all.size) break;
      this.#ejected.delete(oldest);
    }
  }

  #lessBusy(a: Instance<M>, b: Instance<M>): Instance<M> {
    const load = ({ id, weight }: Instance<M>): number => (this.#calls.get(id) ?? 0) / weight;
    return load(b) < load(a) ? b : a;
  }
}

function urlOf(protocol: string, { host, port }: Instance<unknown>, path: string): string {
  return `${protocol}://${formatHostPort(host, port)}${path.startsWith('/') ? '' : '/'}${path}`;
}
