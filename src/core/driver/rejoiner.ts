import type { GossipEvent } from '../protocol/base/types.ts';
import { type FailedMember, FailedMembers, REMEMBER_COUNT_MAX, rejoinPauseMs } from './failed-members.ts';
import type { RejoinPort } from './rejoin-port.ts';
import { type Seeds, SeedWatch } from './seed-watch.ts';

/**
 * The maximum number of failed members that are pinged at a time. Packets to addresses without a host fill the send
 * buffer until ARP gives up, and heartbeats need that buffer too.
 */
export const SOUGHT_AT_ONCE = 32;
/**
 * The maximum fraction of the rejoin interval that a round of pings takes. Pings are paced so that REMEMBER_COUNT_MAX
 * failed members need exactly this long. The random pause between rounds is never shorter (see rejoinPauseMs()), so
 * rounds do not overlap.
 */
const ROUND_SHARE = 0.75;
/**
 * A quick round is an extra reconnect attempt soon after a failure. This is the initial pause between quick rounds, ms.
 * Later the pause grows with the time since the failure.
 */
const QUICK_MS = 1000;
const QUICK_ROUNDS = 120;

/**
 * Members that return within this time are notified in one batch, ms. The delay also gives the rest of the cluster time
 * to list them as alive again.
 */
const HOLD_MS = 1000;
/**
 * Each member sends its notice with a probability chosen so that a returned member gets about this many in total,
 * whatever the size of the cluster. That is enough for at least one to arrive.
 */
const TELLERS = 8;

/**
 * Notifies a returned member that we had declared it dead, so that its program gets the event 'rejoined'. The member
 * cannot know this itself: it was paused or cut off when the others decided.
 */
class ReturnNotices {
  readonly #port: RejoinPort;
  readonly #returned = new Set<string>();
  #cancel: (() => void) | undefined;

  constructor(port: RejoinPort) {
    this.#port = port;
  }

  add(name: string): void {
    this.#returned.add(name);
    this.#cancel ??= this.#port.clock.after(HOLD_MS, () => this.#notify());
  }

  stop(): void {
    this.#cancel?.();
  }

  #notify(): void {
    const { engine, prng, turn } = this.#port;
    const { name, extensions, layers } = engine.config;
    const isSelfBack = this.#returned.delete(name);
    const stayed = engine.aliveCount - this.#returned.size;
    // Send no notices when more members have returned than stayed, because then we were on the smaller side of a
    // partition. Each side has declared the other dead, but only the smaller side counts as having been away.
    const to = this.#returned.size > stayed ? [] : [...this.#returned].filter(() => prng.unit() * stayed < TELLERS);
    if (isSelfBack) to.push(name);
    this.#returned.clear();
    this.#cancel = undefined;
    if (to.length === 0 || !extensions || !layers.some(({ kind }) => kind.name === 'messages')) return;
    const senders = Math.max(1, Math.min(stayed, TELLERS));
    turn((nowMs) => engine.commandLayer(nowMs, 'messages', 'declaredDead', { to, senders }));
  }
}

/**
 * Rejoins the cluster and brings other members back: contacts seeds that are not live members, pings failed members,
 * and notifies those that return that they were declared dead. It has no timer while idle.
 */
export class Rejoiner {
  /** The watcher of the seeds; undefined for a node without seeds. */
  readonly seeds: SeedWatch | undefined;
  readonly #port: RejoinPort;
  readonly #failed = new FailedMembers();
  readonly #notices: ReturnNotices;
  #cancelRound: (() => void) | undefined;
  #cancelStep: (() => void) | undefined;
  #cancelQuick: (() => void) | undefined;
  /** When the last member failed. */
  #failedMs = Number.NEGATIVE_INFINITY;
  /**
   * The earliest failure time among the members that have returned since the last quick round (see QUICK_MS); Infinity
   * if none has. Other members that failed around that time or later may be back too, so the next quick round pings
   * our share of them.
   *
   * If we had to refute an accusation or were declared dead, we were probably cut off ourselves. The current time then
   * counts as such a failure time.
   */
  #absentSinceMs = Number.POSITIVE_INFINITY;
  /**
   * Our refutation count at the last quick round. A new refutation suggests that we were cut off, and have wrongly
   * declared others dead.
   */
  #refutations = 0;
  #returnedMs = Number.NEGATIVE_INFINITY;
  #isStopped = false;

  constructor(port: RejoinPort, seeds?: Seeds) {
    this.#port = port;
    this.#notices = new ReturnNotices(port);
    this.seeds = seeds && new SeedWatch(port, seeds, () => this.#onSeedFound());
  }

  /** True while we remember a failed member. While it is false, the caller need not pass join events to onEvent(). */
  get hasFailed(): boolean {
    return this.#failed.size > 0;
  }

  /** Call this with every event of the engine. */
  onEvent(event: GossipEvent): void {
    if (this.#isStopped) return;
    this.seeds?.onEvent(event);
    if (event.type === 'join') this.#onJoin(event.member);
    // Members that have reaped us give us no accusation to refute, but they still send their notice.
    if (event.type === 'rejoined') this.#onOwnReturn();
    this.#failed.onEvent(event, this.#port.clock.now());
    if (this.#cancelRound === undefined && this.hasFailed) this.#planRound();
    if (event.type === 'dead') this.#onFailure();
  }

  stop(): void {
    this.#isStopped = true;
    this.seeds?.stop();
    this.#notices.stop();
    this.#cancelRound?.();
    this.#cancelStep?.();
    this.#cancelQuick?.();
  }

  /**
   * Called when we were alone and have found a cluster through a seed. If we remember failed members, we were probably
   * cut off and declared dead, so our program should get the event 'rejoined'. Normally the other members trigger that
   * event with a notice (ReturnNotices), but by now they may have forgotten us. So we send the notice to ourselves.
   */
  #onSeedFound(): void {
    if (this.#failed.size > 0) this.#notices.add(this.#port.engine.config.name);
  }

  #onJoin(member: FailedMember): void {
    const failedMs = this.#failed.failedMs(member);
    if (failedMs === undefined) return;
    this.#notices.add(member.name);
    this.#absentSinceMs = Math.min(this.#absentSinceMs, failedMs);
  }

  #onOwnReturn(): void {
    this.#returnedMs = this.#port.clock.now();
    if (this.hasFailed) this.#absentSinceMs = Math.min(this.#absentSinceMs, this.#returnedMs);
  }

  #onFailure(): void {
    const nowMs = this.#port.clock.now();
    const isPlanned = this.#cancelQuick !== undefined && nowMs - this.#failedMs <= QUICK_MS * QUICK_ROUNDS;
    this.#failedMs = nowMs;
    if (isPlanned) return;
    this.#cancelQuick?.();
    this.#planQuick();
  }

  /**
   * Plans the next quick round, which pings only a few failed members. One member that answers leads us to all members
   * on its side of a partition.
   */
  #planQuick(): void {
    const { clock, engine, intervalMs, prng } = this.#port;
    const pauseMs = Math.max(QUICK_MS, (clock.now() - this.#failedMs) / QUICK_ROUNDS);
    this.#cancelQuick = undefined;
    if (pauseMs >= intervalMs || !this.hasFailed) return;
    this.#cancelQuick = clock.after(rejoinPauseMs(pauseMs, prng), () => {
      this.#planQuick();
      const { refutations } = engine.stats;
      if (refutations > this.#refutations) this.#onOwnReturn();
      this.#refutations = refutations;
      // After our own absence, we may be the only one that lists these members as failed.
      const seekers = clock.now() - this.#returnedMs < QUICK_MS * QUICK_ROUNDS ? 1 : engine.aliveCount;
      const recent = this.#failed.since(this.#absentSinceMs - QUICK_MS * QUICK_ROUNDS, prng, seekers);
      this.#absentSinceMs = Number.POSITIVE_INFINITY;
      this.#ping(recent.length > 0 ? recent.slice(-SOUGHT_AT_ONCE) : this.#failed.some(prng, engine.aliveCount));
    });
  }

  #planRound(): void {
    const { clock, engine, intervalMs, prng } = this.#port;
    if (intervalMs === 0) return;
    this.#cancelRound = clock.after(rejoinPauseMs(intervalMs, prng), () => {
      this.#cancelRound = undefined;
      const due = this.#failed.due(prng, clock.now(), engine.aliveCount);
      if (this.#failed.size > 0) this.#planRound();
      this.#cancelStep?.();
      this.#seek(due);
    });
  }

  #seek(due: FailedMember[]): void {
    const { clock, intervalMs } = this.#port;
    const some = due.splice(0, SOUGHT_AT_ONCE);
    const pauseMs = (ROUND_SHARE * intervalMs * SOUGHT_AT_ONCE) / REMEMBER_COUNT_MAX;
    this.#cancelStep = due.length > 0 ? clock.after(pauseMs, () => this.#seek(due)) : undefined;
    this.#ping(some);
  }

  #ping(some: readonly FailedMember[]): void {
    const { engine, turn } = this.#port;
    if (some.length === 0) return;
    turn((nowMs) => {
      for (const { name, address } of some) engine.reconnect(nowMs, name, address);
    });
  }
}
