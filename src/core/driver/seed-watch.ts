import type { GossipEvent } from '../protocol/base/types.ts';
import { type Address, formatAddress, sameHost } from '../util/address.ts';
import { rejoinPauseMs } from './failed-members.ts';
import type { RejoinPort } from './rejoin-port.ts';

/**
 * Pause between two quick rounds (see SeedWatch), ms. The first pause is RETRY_FIRST_MS, and doubles up to this value.
 */
export const SEED_WATCH_MS = 1000;
const RETRY_FIRST_MS = 250;
/**
 * About this many members of the cluster take part in a quick round (see SeedWatch). It is also the maximum number of
 * addresses per seed that each of them contacts in that round.
 */
export const SEED_WATCHERS = 3;
/**
 * In each rejoin interval, about this many members of the cluster try to contact their seeds. The number is high so
 * that a seed is contacted even if only a few members have it in their configuration.
 */
export const SEED_ASKERS = 256;
/** Maximum number of concurrent joins in a round. For a quick round (see SeedWatch), it also limits their total. */
export const JOINS_AT_A_TIME = 8;
/**
 * An address counts as an alias when it has answered this many joins in a row, although no live member advertises it.
 * An alias reaches a member indirectly, for example through a load balancer or a second interface.
 *
 * One answer is not enough, because it may come from a member that we list as dead and that has not refuted that yet.
 */
const ALIAS_ANSWERS = 3;
const ALIASES_MAX = 1024;
/** Once one seed has answered, the first join waits at most this long for the other seeds, ms. */
const OTHERS_MS = 200;

/** The addresses behind seeds. */
export interface ResolvedSeeds {
  /** The addresses, without our own: an exchange with ourselves would succeed but bring nothing. */
  readonly others: readonly Address[];
  /** For a seed given without a port: its addresses at other likely ports. Failures at these are not reported. */
  readonly neighbours?: readonly Address[];
  /** The number of addresses, including our own. */
  readonly found: number;
  /** The problems, one line each. */
  readonly problems: string[];
}

/** Why a join through a seed failed. */
export interface JoinProblem {
  /** Address of the seed; undefined when it has none. */
  readonly at?: string;
  readonly why: string;
}

/** The result of an attempt to join. */
export interface JoinOutcome {
  /** Number of addresses that answered. */
  readonly joined: number;
  /** Why the other addresses did not answer. */
  readonly problems: readonly JoinProblem[];
  /** True when all seeds are this node itself. This is normal for the first node of a cluster. */
  readonly onlySelf: boolean;
}

export interface Seeds {
  readonly names: readonly string[];
  /** True when a seed is a lookup, whose list may not have the members that have just started. */
  readonly hasLookups?: boolean;
  /** Finds the present addresses of one seed. */
  resolve(seed: string, done: (resolved: ResolvedSeeds) => void): void;
  /** Gets the outcome of each round in which all seeds were tried. */
  report?(outcome: JoinOutcome): void;
}

/** One attempt with all seeds. */
interface Round {
  /** False for a quick round, which asks few addresses. */
  readonly isThorough: boolean;
  /** The number of name resolutions and joins that have not ended. */
  open: number;
  /** The addresses that wait to be asked. No problem is reported when an optional address does not answer. */
  readonly queue: { readonly to: Address; readonly isOptional: boolean }[];
  /** How many more joins the round may start now. */
  credit: number;
  readonly answered: Address[];
  found: number;
  others: number;
  readonly problems: JoinProblem[];
  readonly onJoined: () => void;
  readonly onEnd: () => void;
}

/**
 * Contacts every seed that is not a live member. Such a seed may have restarted or be on the other side of a partition,
 * and then it connects us to the rest of the cluster.
 *
 * One round of attempts runs in each rejoin interval. When a member fails or leaves, or a seed is missing, smaller
 * quick rounds also run once a second for one interval.
 */
export class SeedWatch {
  readonly #port: RejoinPort;
  readonly #seeds: Seeds;
  readonly #onFound: () => void;
  /** The seeds whose names are being resolved. New rounds skip them, so that a hanging lookup delays no other seed. */
  readonly #resolving = new Set<string>();
  /** Callbacks of running joins, by the engine's request id. */
  readonly #joins = new Map<number, (problem: string | undefined) => void>();
  /** The addresses of those joins. A busy seed would only get slower if we asked it again meanwhile. */
  readonly #joining = new Set<string>();
  /** The number of consecutive answers from each address that belongs to no member. */
  readonly #answers = new Map<string, number>();
  #hasJoined = false;
  #hasLoss = false;
  /** The pause before the next round while this node is alone with a lookup as its seed. */
  #lonePauseMs = SEED_WATCH_MS;
  #watchUntilMs = 0;
  #quickPauseMs = RETRY_FIRST_MS;
  #cancelQuick: (() => void) | undefined;
  #cancelSlow: (() => void) | undefined;
  #endStart: () => void = () => {};
  #isStopped = false;

  /** `onFound` is called when a seed has answered while this node was alone. */
  constructor(port: RejoinPort, seeds: Seeds, onFound: () => void) {
    this.#port = port;
    this.#seeds = seeds;
    this.#onFound = onFound;
  }

  /** The first join. Calls `done` when one seed has answered, when all have failed, or at stop(). */
  start(done: (outcome: JoinOutcome, answered: readonly Address[]) => void): void {
    let cancel: (() => void) | undefined;
    const round = newRound(
      true,
      () => {
        cancel ??= this.#port.clock.after(OTHERS_MS, () => this.#endStart());
      },
      () => {
        this.#seeds.report?.(outcomeOf(round));
        this.#endStart();
      },
    );
    this.#endStart = () => {
      this.#endStart = () => {};
      cancel?.();
      done(outcomeOf(round), [...round.answered]);
    };
    this.#planSlow();
    this.#run(round);
  }

  onEvent(event: GossipEvent): void {
    if (event.type === 'done') {
      const report = this.#joins.get(event.request);
      this.#joins.delete(event.request);
      // Defer the callback: it may start the next join, and the engine cannot be called while it reports events.
      if (report) this.#port.clock.soon(() => report(event.ok ? undefined : event.detail));
    } else if (event.type === 'dead' || event.type === 'leave') {
      this.#hasLoss = true;
      this.#watch();
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelQuick?.();
    this.#cancelSlow?.();
    this.#endStart();
  }

  /** Randomly decides whether this node takes part, so that about `members` nodes of the whole cluster do. */
  #isAmong(members: number): boolean {
    return this.#port.prng.unit() * this.#port.engine.aliveCount < members;
  }

  #planSlow(): void {
    const { clock, engine, intervalMs, prng } = this.#port;
    if (intervalMs === 0) return;
    const isEarly = this.#seeds.hasLookups && engine.aliveCount === 1 && this.#lonePauseMs < intervalMs;
    this.#cancelSlow = clock.after(rejoinPauseMs(isEarly ? this.#lonePauseMs : intervalMs, prng), () => {
      this.#lonePauseMs = Math.min(2 * this.#lonePauseMs, intervalMs);
      this.#planSlow();
      if (isEarly ? engine.aliveCount === 1 : this.#isAmong(SEED_ASKERS)) this.#again(true);
    });
  }

  /** Enables quick rounds for the next interval. */
  #watch(): void {
    const { clock, intervalMs } = this.#port;
    this.#watchUntilMs = clock.now() + intervalMs;
    if (this.#cancelQuick === undefined && intervalMs > 0 && !this.#isStopped) this.#planQuick();
  }

  #planQuick(): void {
    const { clock, intervalMs, prng } = this.#port;
    const pauseMs = Math.min(this.#hasJoined ? SEED_WATCH_MS : this.#quickPauseMs, intervalMs);
    this.#quickPauseMs = Math.min(2 * this.#quickPauseMs, SEED_WATCH_MS);
    this.#cancelQuick = clock.after(rejoinPauseMs(pauseMs, prng), () => {
      this.#cancelQuick = undefined;
      if (clock.now() < this.#watchUntilMs) this.#planQuick();
      if (this.#isAmong(SEED_WATCHERS)) this.#again(false);
    });
  }

  #again(isThorough: boolean): void {
    if (this.#hasLoss) {
      // A member has failed or left. It may be the member that we reached through an alias, an address that we normally
      // skip (see ALIAS_ANSWERS). Lower all counts below that threshold, so that each alias is tried once more.
      for (const [address, count] of this.#answers) this.#answers.set(address, Math.min(count, ALIAS_ANSWERS - 1));
      this.#hasLoss = false;
    }
    const isComplete = this.#resolving.size === 0;
    const round = newRound(
      isThorough,
      () => {},
      () => {
        if (isComplete && (round.answered.length > 0 || round.problems.length > 0 || round.others === 0))
          this.#seeds.report?.(outcomeOf(round));
      },
    );
    this.#run(round);
  }

  #run(round: Round): void {
    round.open++;
    const seeds = [...new Set(this.#seeds.names)];
    // Begin each quick round at a random seed, so that dead seeds do not use up every round.
    if (!round.isThorough) seeds.push(...seeds.splice(0, this.#port.prng.below(seeds.length)));
    for (const seed of seeds) {
      if (this.#resolving.has(seed)) continue;
      this.#resolving.add(seed);
      round.open++;
      this.#seeds.resolve(seed, (resolved) => {
        this.#resolving.delete(seed);
        if (!this.#isStopped) this.#onResolved(round, resolved);
        this.#close(round);
      });
    }
    this.#close(round);
  }

  #onResolved(round: Round, { others, neighbours = [], found, problems }: ResolvedSeeds): void {
    const { engine, prng } = this.#port;
    round.found += found;
    round.others += others.length;
    round.problems.push(...problems.map((why) => ({ why })));
    // A seed without a port may listen at the default port (`others`) or at the port that we use (`twins`). It counts
    // as present if a live member is at either address.
    const twins = neighbours.filter(({ port }) => port === engine.config.address.port);
    const twinsOf = ({ ip }: Address): Address[] => twins.filter((twin) => sameHost(twin.ip, ip));
    const absent = others.filter((address) => ![address, ...twinsOf(address)].some((one) => engine.isLiveAt(one)));
    const missing = absent.filter((address) => (this.#answers.get(formatAddress(address)) ?? 0) < ALIAS_ANSWERS);
    if (problems.length > 0 || missing.length > 0) this.#watch();
    const asked = round.isThorough && this.#isAmong(SEED_WATCHERS) ? absent : missing;
    while (!round.isThorough && asked.length > SEED_WATCHERS) asked.splice(prng.below(asked.length), 1);
    const searchesMachine = engine.aliveCount === 1 && (round.isThorough || !this.#hasJoined);
    const optional = searchesMachine ? neighbours : asked.flatMap(twinsOf);
    round.queue.push(...asked.map((to) => ({ to, isOptional: false })));
    round.queue.push(...optional.map((to) => ({ to, isOptional: true })));
    this.#ask(round);
  }

  /**
   * Joins through the waiting addresses, a few at a time, and skips any address that belongs to a living member by the
   * time its turn comes.
   */
  #ask(round: Round): void {
    const { engine, turn } = this.#port;
    while (round.credit > 0 && !this.#isStopped) {
      const next = round.queue.shift();
      if (next === undefined) return;
      const { to, isOptional } = next;
      const address = formatAddress(to);
      if (engine.isLiveAt(to) || this.#joining.has(address)) continue;
      this.#joining.add(address);
      const wasAlone = engine.aliveCount === 1;
      round.open++;
      round.credit--;
      const report = (problem: string | undefined): void => {
        this.#joining.delete(address);
        if (this.#isStopped) return;
        this.#noteAnswer(to, problem === undefined);
        if (problem === undefined) {
          round.answered.push(to);
          round.onJoined();
          if (wasAlone && engine.aliveCount > 1) this.#onFound();
        } else if (!isOptional) round.problems.push({ at: address, why: problem });
        // Let the round start another join in place of this finished one. A thorough round always may, so it tries all
        // its addresses. A quick round may only after an optional address (an extra port at which a seed may listen),
        // so that the scan of this machine's ports always completes. That scan is cheap, because closed ports refuse at
        // once.
        if (round.isThorough || isOptional) round.credit++;
        this.#ask(round);
        this.#close(round);
      };
      turn((nowMs) => this.#joins.set(engine.join(nowMs, [to]), report));
    }
  }

  #noteAnswer(address: Address, isAnswered: boolean): void {
    const key = formatAddress(address);
    const count = (this.#answers.get(key) ?? 0) + 1;
    this.#hasJoined ||= isAnswered;
    this.#answers.delete(key);
    if (!isAnswered || this.#port.engine.isLiveAt(address)) return;
    if (this.#answers.size >= ALIASES_MAX) this.#answers.clear();
    this.#answers.set(key, count);
  }

  #close(round: Round): void {
    if (--round.open === 0 && !this.#isStopped) round.onEnd();
  }
}

function newRound(isThorough: boolean, onJoined: () => void, onEnd: () => void): Round {
  return {
    isThorough,
    open: 0,
    queue: [],
    credit: JOINS_AT_A_TIME,
    answered: [],
    found: 0,
    others: 0,
    problems: [],
    onJoined,
    onEnd,
  };
}

function outcomeOf({ answered, problems, others, found }: Round): JoinOutcome {
  const joined = answered.length;
  return { joined, problems: [...problems], onlySelf: joined === 0 && others === 0 && found > 0 };
}
