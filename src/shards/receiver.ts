import type { Context } from './context.ts';
import type { Copy } from './copies.ts';
import type { Host, View } from './hosts.ts';

/** A shard is closed for a handoff only if its receiver has replied within this time, ms. */
const FRESH_MS = 250;
/** A receiver is skipped when it has been silent, or without its quorum or its store, for this long, ms. */
const STUCK_MS = 2000;
/** Pause between pings to a receiver that is not ready, and to one that is skipped, ms. */
const PING_MS = 50;
const STUCK_PING_MS = 500;
/**
 * After a receiver's `gain` has failed, we test the receiver again with a single shard. The pause before each such
 * trial doubles in this range, ms.
 */
const TRIAL_MIN_MS = 2000;
const TRIAL_MAX_MS = 300_000;

/** From best to worst. */
export const CONDITION = { good: 0, failing: 1, noQuorum: 2, silent: 3 } as const;

/** Another host as the destination of handoffs: its queue, and whether it can take shards. */
export class Receiver {
  readonly host: Host;
  condition: number = CONDITION.good;
  /**
   * Copies that wait for their handoff. Those that another host may have replaced (copies in doubt) are in
   * `doubtQueue`, and are sent even if the receiver is not ready.
   */
  queue: Copy[] = [];
  doubtQueue: Copy[] = [];
  running = 0;
  /** Bytes of the offers that have no reply yet. */
  offeredBytes = 0;
  repliedMs = Number.NEGATIVE_INFINITY;
  readonly #context: Context;
  readonly #onUpdate: (hasChanged: boolean) => void;
  #readyMs = Number.NEGATIVE_INFINITY;
  #isPinging = false;
  #isTrialDue = false;
  #trialPauseMs = TRIAL_MIN_MS;
  #cancelTrial: (() => void) | undefined;

  constructor(context: Context, host: Host, onUpdate: (hasChanged: boolean) => void) {
    this.#context = context;
    this.host = host;
    this.#onUpdate = onUpdate;
  }

  isIn(view: View): boolean {
    return view.host(this.host.name)?.life === this.host.life;
  }

  /** True when the receiver has recently confirmed that it takes shards. Otherwise pings it and returns false. */
  checkReady(): boolean {
    const { clock, port } = this.#context;
    if (clock.now() - this.#readyMs < FRESH_MS) return port.member(this.host.name)?.isSuspect === false;
    if (!this.#isPinging) void this.#ping();
    return false;
  }

  /** False while a failing receiver waits for its next trial. */
  get isWorthTrying(): boolean {
    return this.condition !== CONDITION.failing || this.#isTrialDue;
  }

  onStart(): void {
    this.running++;
    if (this.#isTrialDue) this.#planTrial(Math.min(TRIAL_MAX_MS, 2 * this.#trialPauseMs));
  }

  onEnd(isAccepted: boolean): void {
    this.running--;
    if (isAccepted && this.condition === CONDITION.good) return;
    this.#readyMs = Number.NEGATIVE_INFINITY;
    this.checkReady();
  }

  async #ping(): Promise<void> {
    const context = this.#context;
    const { clock, hosts } = context;
    const beganMs = clock.now();
    this.#isPinging = true;
    while (!context.isStopped && this.isIn(hosts.view)) {
      const reply = await context.statusOf(this.host.name, 'ping');
      if (reply) this.repliedMs = clock.now();
      const isStuck = clock.now() - beganMs >= STUCK_MS;
      // Delay the handoff if the receiver knows a host that we do not know yet. While a partition heals, that host may
      // be the shard's real target.
      const isBehind = !isStuck && reply?.hosts.some(({ name }) => !hosts.view.host(name));
      if (reply && !isBehind && !reply.isProbing && (reply.isServing ?? reply.hasQuorum)) {
        this.#readyMs = this.repliedMs;
        this.#set(reply.isFailing ? CONDITION.failing : CONDITION.good);
        break;
      }
      if (isStuck) this.#set(reply ? CONDITION.noQuorum : CONDITION.silent);
      await context.pause(isStuck ? STUCK_PING_MS : PING_MS);
    }
    this.#isPinging = false;
  }

  #set(condition: number): void {
    const hasChanged = condition !== this.condition;
    this.condition = condition;
    if (hasChanged && condition === CONDITION.failing) this.#planTrial(TRIAL_MIN_MS);
    this.#onUpdate(hasChanged);
  }

  #planTrial(pauseMs: number): void {
    this.#isTrialDue = false;
    this.#trialPauseMs = pauseMs;
    this.#cancelTrial?.();
    this.#cancelTrial = this.#context.after(pauseMs, () => {
      this.#isTrialDue = true;
      this.#onUpdate(false);
    });
  }
}
