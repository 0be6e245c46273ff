import { hashOf } from '../util/rendezvous.ts';
import type { Context } from './context.ts';
import type { Lease } from './lease.ts';
import type { Epoch } from './lineage.ts';

/** The longest time for which calls are held back while this host checks whether it has missed a claim, ms. */
const HOLD_MS = 2500;
const ASK_AGAIN_MS = 50;
/**
 * A generation is the number that identifies a claim (see Claims). Its remainder modulo this step is a hash of the
 * claiming host, so that the two sides of a partition use different generations.
 */
const GENERATION_STEP = 65_536;
/**
 * A generation is the number of a claim. Its high digits are a hybrid logical clock with this resolution, ms, so that
 * even the generations of hosts that have never met are ordered by time.
 */
const GENERATION_MS = 100;

const roundOf = (generation: number): number => Math.floor(generation / GENERATION_STEP);

/**
 * Derives a fencing token from an epoch: a single number that grows with each claim and with each handoff (`moves`).
 *
 * Appending `moves` to the generation as further digits would exceed the safe integers. Instead we halve the
 * generation's remainder modulo GENERATION_STEP, which is a hash of the claiming host. That frees at least half of the
 * step, and `moves` is added in that space.
 */
export function fencingToken([generation, moves]: Epoch): number {
  return generation - Math.ceil((generation % GENERATION_STEP) / 2) + moves;
}

/**
 * Finds out whether other hosts have claimed shards while this host was away. Each claim has a number, its generation,
 * which it announces to all living hosts. So if another host reports a generation that this host has not heard of, this
 * host was considered dead during that claim.
 */
export class Presence {
  /** The highest generation that this host has seen. */
  generation = 0;
  /** How often the lease has run out. */
  lapses = 0;
  /** The total length of the host's latest absence, ms: the time that its lease went without renewal. */
  absenceMs = 0;
  readonly #context: Context;
  readonly #lease: Lease;
  readonly #onDecided: (isInDoubt: boolean) => void;
  /**
   * The highest generation that cannot be a missed claim: either its claim surveyed this host, or the check after a
   * lapse of the lease has dealt with it.
   */
  #observed = 0;
  #isConfirmed = true;
  #hold: { readonly waiting: (() => void)[]; readonly cancel: () => void } | undefined;

  constructor(context: Context, lease: Lease, onDecided: (isInDoubt: boolean) => void) {
    this.#context = context;
    this.#lease = lease;
    this.#onDecided = onDecided;
    lease.onLapse = (renewedMs) => this.#onLapse(renewedMs);
  }

  /** True when the host may answer calls and take shards. */
  get isConfirmed(): boolean {
    return this.#lease.isValid && this.#isConfirmed;
  }

  /** True while calls are held, because it is not decided yet whether the open copies stay open. */
  get isHolding(): boolean {
    return !this.isConfirmed && this.#hold !== undefined;
  }

  /** Calls `run` once it is decided whether the open copies stay open. Use it only while `isHolding` is true. */
  whenDecided(run: () => void): void {
    this.#hold?.waiting.push(run);
  }

  /** Records the generation that another host has reported. */
  learn(generation: number): void {
    if (this.isConfirmed || this.lapses === 0) this.observe(generation);
    else this.generation = Math.max(this.generation, generation);
  }

  /** Records the generation of a claim that has surveyed this host. */
  observe(generation: number): void {
    this.generation = Math.max(this.generation, generation);
    this.#observed = Math.max(this.#observed, generation);
  }

  /** The generation for a claim of this host. */
  nextGeneration(): number {
    const { clock, port } = this.#context;
    const round = Math.max(roundOf(this.generation) + 1, Math.floor(clock.wallMs() / GENERATION_MS));
    this.observe(round * GENERATION_STEP + (hashOf(`${port.node}/${port.bootId}`) % GENERATION_STEP));
    return this.generation;
  }

  /** Lets the waiting calls go on. */
  endHold(isInDoubt: boolean): void {
    const hold = this.#hold;
    this.#hold = undefined;
    hold?.cancel();
    if (hold) this.#onDecided(isInDoubt);
    for (const run of hold?.waiting ?? []) run();
  }

  #onLapse(renewedMs: number): void {
    this.lapses++;
    const absenceMs = this.#context.clock.now() - renewedMs;
    this.absenceMs = this.#isConfirmed ? absenceMs : this.absenceMs + absenceMs;
    if (!this.#isConfirmed) return;
    this.#isConfirmed = false;
    // When no quorum is configured, a host that reaches nobody keeps serving.
    const expire = (): void => (this.#lease.needed > 0 ? this.endHold(true) : this.#confirm(false));
    this.#hold = { waiting: [], cancel: this.#context.after(HOLD_MS, expire) };
    this.#context.clock.soon(() => void this.#investigate(renewedMs));
  }

  async #investigate(renewedMs: number): Promise<void> {
    const context = this.#context;
    const lease = this.#lease;
    for (; !this.#isConfirmed && !context.isStopped; await context.pause(ASK_AGAIN_MS)) {
      if (!lease.isValid) continue;
      const lapses = this.lapses;
      const hasMissed = await this.#poll(renewedMs);
      const isCurrent = lease.needed === 0 || (lease.isValid && lapses === this.lapses);
      if (hasMissed !== undefined && isCurrent && !context.isStopped) return this.#confirm(hasMissed);
    }
  }

  #confirm(hasMissed: boolean): void {
    this.#isConfirmed = true;
    this.#observed = this.generation;
    if (this.#hold) this.endHold(hasMissed);
    else this.#onDecided(false);
  }

  /** Resolves with whether this host has missed a claim; undefined when too few hosts have replied. */
  #poll(renewedMs: number): Promise<boolean | undefined> {
    const context = this.#context;
    const { needed } = this.#lease;
    const { view } = context.hosts;
    const others = view.hosts.filter(({ name }) => name !== context.port.node);
    let agreeing = 0;
    return new Promise((resolve) => {
      const replies = others.map(async ({ name }) => {
        const reply = await context.statusOf(name, 'brief');
        const generation = reply?.generation ?? 0;
        // If the replying host has the same list of hosts as we do, unchanged since our last renewal, it has listed us
        // all the time. So it cannot have taken part in a claim that excluded us.
        const isUnchanged = reply?.digest === view.digest && (reply.stableMs ?? 0) > context.clock.now() - renewedMs;
        if (isUnchanged && reply.isServing) this.observe(generation);
        else this.learn(generation);
        if (generation !== this.#observed) {
          if (roundOf(generation) >= roundOf(this.#observed)) resolve(true);
          // Replies from a quorum prove that no claim was missed, because any two quorums share a host. When no quorum
          // is configured, one reply is enough, provided that its sender is serving and so was not away itself.
        } else if (reply && (needed > 0 ? ++agreeing >= needed : reply.isServing)) resolve(false);
        return reply;
      });
      void Promise.all(replies).then((all) => resolve(all.every(Boolean) && all.length >= needed ? false : undefined));
    });
  }
}
