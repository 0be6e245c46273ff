import { formatHostPort } from '../../core/util/address.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { AS_IS, choice, NUMBER, readOptions } from '../../core/util/options.ts';
import { Prng } from '../../core/util/prng.ts';
import { chooseByKey, hashOf } from '../../core/util/rendezvous.ts';
import type { CallSignals, CallWatch } from './call-signals.ts';
import { type Choice, choose, mostUsable } from './choose.ts';
import type { Distance, Distances } from './distances.ts';
import { withoutDoubles } from './doubles.ts';
import { Ejections } from './ejections.ts';
import type { InstanceFilter, ZonedPort } from './port.ts';
import type { Instance, Meta } from './types.ts';
import { WeightedDraws, WeightedTurns } from './weighted.ts';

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
  /**
   * Other zones share the calls while less than this share of the own zone's instances is usable, 0 to 1. Default: that
   * of the registry, where it is 0. Calls then stay in the zone as long as one of its instances works.
   */
  readonly spillBelow?: number | undefined;
}

/** @internal The instances of an upstream's service. */
export interface InstanceSource<M> extends Pick<Choice, 'isWanted'> {
  /** The instances, whatever their health. It is the same array until something changes. */
  readonly all: () => readonly Instance<M>[];
}

/** What the upstreams of one registry share. */
interface Shared {
  readonly distances: Distances;
  readonly signals: CallSignals;
  readonly spillBelow: number;
}

/** A list of instances with the state of its balancing, which lasts while the list is the same array. */
interface Balancing<M> {
  readonly turns: WeightedTurns<Instance<M>>;
  readonly draws: WeightedDraws<Instance<M>>;
}

/** The result of choose(), with its inputs. */
interface Chosen<M> {
  readonly from: readonly Instance<M>[];
  readonly remoteMembers: ReadonlySet<string>;
  readonly version: number;
  readonly list: readonly Instance<M>[];
  /** Set while every local instance is failing: the two parts of `list`, and the other zones' share of the calls. */
  readonly failover:
    | { readonly local: readonly Instance<M>[]; readonly remote: readonly Instance<M>[]; readonly share: number }
    | undefined;
}

/** Options for the choice of an instance. */
export interface PickOptions {
  /**
   * Calls with the same key go to the same instance for as long as that instance exists. All members of a zone choose
   * the same one. Useful for caches. Weights are ignored.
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
   * the same address. It also aborts when the instance's zone is lost and another instance is usable. Pass it to
   * fetch(). Otherwise the request would hang, because a machine that has died does not close its connections.
   */
  readonly signal: AbortSignal;
  /** The instance answered. Ends the call, so that it no longer counts as the instance's load. */
  ok(): void;
  /** The instance did not answer. It is avoided for ten seconds. */
  failed(): void;
  /** @internal Ends the call without saying whether the instance works. */
  end(): void;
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
  readonly #source: InstanceSource<M>;
  readonly #signals: CallSignals;
  readonly #spillBelow: number;
  readonly #prng: Prng;
  readonly #main: Balancing<M>;
  /** Retries, samples and failover have their own balancing state, so that they do not disturb the order of first tries. */
  readonly #side: Balancing<M>;
  readonly #ejections = new Ejections();
  /** Number of running calls, by instance. */
  readonly #calls = new Map<string, number>();
  #chosen: Chosen<M> | undefined;
  /** The last result of #near(), and what it was chosen from. */
  #nearest:
    | { readonly from: readonly Instance<M>[]; readonly to: Distance; readonly list: readonly Instance<M>[] }
    | undefined;

  /** @internal Created by Registry.upstream(). */
  constructor(name: string, options: UpstreamOptions, host: ZonedPort, source: InstanceSource<M>, shared: Shared) {
    const forms = { tag: AS_IS, pick: choice(PICKS), protocol: choice(PROTOCOLS), spillBelow: NUMBER };
    const { tag, pick = 'round-robin', protocol = 'http', spillBelow } = readOptions('upstream()', options, forms);
    if (!PROTOCOLS.includes(protocol))
      throw new HearsayError('ERR_ARGUMENT_INVALID', `protocol: expected http or https, got ${String(protocol)}`);
    if (!PICKS.includes(pick))
      throw new HearsayError('ERR_ARGUMENT_INVALID', `pick: expected one of ${PICKS.join(', ')}, got ${String(pick)}`);
    this.#name = name;
    this.#tag = tag;
    this.#pick = pick;
    this.#protocol = protocol;
    this.#host = host;
    this.#distances = shared.distances;
    this.#source = source;
    this.#signals = shared.signals;
    this.#spillBelow = checkSpillBelow(spillBelow ?? shared.spillBelow);
    // Seeding from the names makes different callers start with different instances, and keeps a simulation
    // deterministic.
    this.#prng = new Prng(hashOf(`${host.node}/${name}`));
    this.#main = { turns: new WeightedTurns(this.#prng), draws: new WeightedDraws(this.#prng) };
    this.#side = { turns: new WeightedTurns(this.#prng), draws: new WeightedDraws(this.#prng) };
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
    const untried = (all: readonly Instance<M>[]) => all.filter(({ id }) => !tried.has(id));
    const { list, failover, from } = this.#current();
    let others = untried(failover?.remote ?? list);
    if (others.length === 0) others = untried(withoutDoubles(this.#usable(), from));
    return others.length > 0 ? this.#begin(this.#balance(others, this.#side)) : undefined;
  }

  /** @internal The next pick, and `count - 1` more for a client that takes them in turns. Throws as pick() does. */
  sample(count: number): Instance<M>[] {
    const first = this.#choose('lookup', {});
    const all = this.candidates();
    const more = Array.from({ length: count - 1 }, () => this.#balance(all, this.#side));
    // A client may use only the first few. Start at a random place, or these could be the same ones every time.
    return [first, ...more.splice(this.#prng.below(count)), ...more];
  }

  /** @internal Opens the abort signal for a call to one of this upstream's instances. */
  watch(instance: Instance<unknown>, mayRepeat: () => boolean = () => true): CallWatch {
    return this.#signals.open(
      instance,
      () => mayRepeat() && this.candidates().some(({ isStale, health }) => !isStale && health !== 'stalled'),
    );
  }

  #begin(instance: Instance<M>): Call<M> {
    const { id } = instance;
    this.#calls.set(id, (this.#calls.get(id) ?? 0) + 1);
    const open = (): CallWatch => this.watch(instance);
    let isOver = false;
    // Create the abort signal only when the caller reads `signal`. Otherwise it would leak for every caller that never
    // calls ok() or failed().
    let watch: CallWatch | undefined;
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
        watch ??= open();
        if (isOver) watch.release();
        return watch.controller.signal;
      },
      end: finish,
      ok: () => {
        finish();
        this.#ejections.succeeded(instance);
      },
      failed: () => {
        finish();
        const usable = this.#usable();
        const count = withoutDoubles(usable, this.#source.all()).length;
        this.#ejections.failed(instance, usable, count, this.#host.clock.now());
      },
    };
  }

  /** All instances that pick() would consider for a key, in order of preference. The first is the one that it picks. */
  ranked(key: string): readonly Instance<M>[] {
    const all = this.candidates();
    return chooseByKey(key, all, ({ id }) => id, all.length);
  }

  #choose(method: string, options: PickOptions): Instance<M> {
    const { key } = readOptions(method, options, { key: AS_IS });
    const { list: all, failover } = this.#current();
    if (all.length === 0) {
      const tagged = this.#tag === undefined ? '' : ` with the tag ${JSON.stringify(this.#tag)}`;
      throw new HearsayError(
        'ERR_SERVICE_UNAVAILABLE',
        `no instance of ${JSON.stringify(this.#name)}${tagged} is in rotation; wait for one with registry.ready(${JSON.stringify(this.#name)})`,
      );
    }
    if (key !== undefined) return chooseByKey(key, all, ({ id }) => id)[0] as Instance<M>;
    if (failover && this.#prng.unit() < failover.share) return this.#balance(failover.remote, this.#side);
    return this.#balance(failover?.local ?? all, this.#main);
  }

  #balance(all: readonly Instance<M>[], { turns, draws }: Balancing<M>): Instance<M> {
    if (this.#pick === 'two-choices') return this.#lessBusy(draws.next(all), draws.next(all));
    return turns.next(this.#pick === 'nearest' ? this.#near(all) : all);
  }

  /** @internal The instances to choose from. It is the same array until something changes. */
  candidates(): readonly Instance<M>[] {
    return this.#current().list;
  }

  #current(): Chosen<M> {
    this.#ejections.expire(this.#host.clock.now());
    const { version, isEjected, isFailing } = this.#ejections;
    const from = this.#source.all();
    const remoteMembers = this.#host.remoteMembers();
    const known = this.#chosen;
    if (known?.from === from && known.remoteMembers === remoteMembers && known.version === version) return known;
    const isLocal = remoteMembers.size > 0 ? ({ member }: Instance<unknown>) => !remoteMembers.has(member) : undefined;
    const balancer = { isEjected, isFailing, spillBelow: this.#spillBelow };
    const list = choose(from, { isWanted: this.#source.isWanted, isLocal, balancer });
    this.#chosen = { from, remoteMembers, version, list, failover: isLocal && this.#failover(list, isLocal) };
    return this.#chosen;
  }

  /**
   * While every local instance is failing, other zones get the share of the ejected ones, and at least half of the
   * calls. The rest stays here, and shows when a local instance works again.
   */
  #failover(list: readonly Instance<M>[], isLocal: (instance: Instance<M>) => boolean): Chosen<M>['failover'] {
    const local = list.filter(isLocal);
    if (local.length === 0 || local.length === list.length || !local.every(this.#ejections.isFailing)) return undefined;
    const share = Math.max(0.5, 1 - local.length / this.#usable().filter(isLocal).length);
    return { local, remote: list.filter((instance) => !isLocal(instance)), share };
  }

  /** The instances that could get calls, in any zone, and whether ejected or not. */
  #usable(): readonly Instance<M>[] {
    const { all, isWanted } = this.#source;
    return mostUsable(isWanted ? all().filter(isWanted) : all(), true);
  }

  #near(all: readonly Instance<M>[]): readonly Instance<M>[] {
    const to = this.#distances.reader();
    if (this.#nearest?.from === all && this.#nearest.to === to) return this.#nearest.list;
    const limitMs = NEAR_FACTOR * Math.min(...all.map(({ member }) => to(member))) + NEAR_MS;
    this.#nearest = { from: all, to, list: all.filter(({ member }) => to(member) <= limitMs) };
    return this.#nearest.list;
  }

  #lessBusy(a: Instance<M>, b: Instance<M>): Instance<M> {
    const load = ({ id, weight }: Instance<M>): number => (this.#calls.get(id) ?? 0) / weight;
    return load(b) < load(a) ? b : a;
  }
}

/** @internal Returns its argument, or throws ERR_ARGUMENT_INVALID. */
export function checkSpillBelow(share: number): number {
  if (typeof share === 'number' && share >= 0 && share <= 1) return share;
  throw new HearsayError('ERR_ARGUMENT_INVALID', `spillBelow: expected a number from 0 to 1, got ${String(share)}`);
}

function urlOf(protocol: string, { host, port }: Instance<unknown>, path: string): string {
  return `${protocol}://${formatHostPort(host, port)}${path.startsWith('/') ? '' : '/'}${path}`;
}
