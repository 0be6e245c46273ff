import { SETTLE_MS } from '../../core/protocol/fast/ring-repair.ts';
import type { Address } from '../../core/util/address.ts';
import { type LoadNode, NEVER_MS } from './load-node.ts';
import { Wheel } from './wheel.ts';

/** Maximum number of packets that wait for a paused node. A socket's buffer holds about as many. */
const PAUSED_PACKETS_MAX = 256;
/** Maximum number of node turns in one call of run(). */
const TURNS_MAX = 24;
/** The extra cost, in turns, of a turn in which a leader forwards updates to all members of its group (its slice). */
const LEADER_TURNS = 12;
/**
 * Periodic work has the lowest priority. To keep it from starving, each call of run() gives one turn to periodic work
 * that is overdue by at least this much, ms.
 */
const WAIT_MS_MAX = 1000;

/** How late the timers of the engines fired, ms. */
class Lateness {
  #sum = 0;
  #count = 0;
  #max = 0;

  add(ms: number): void {
    this.#sum += ms;
    this.#count++;
    this.#max = Math.max(this.#max, ms);
  }

  reset(): void {
    this.#sum = 0;
    this.#count = 0;
    this.#max = 0;
  }

  get summary(): { readonly mean: number; readonly max: number } {
    return { mean: this.#sum / Math.max(1, this.#count), max: this.#max };
  }
}

/**
 * Decides which node of a thread runs next, as an operating system does for processes. The order matters only
 * when the thread cannot keep up:
 *
 *   1. work that other members wait for: answers, and the steps of a dead declaration
 *   2. slice leaders, which forward updates to a group of members. A delay lets them put more updates in each packet
 *   3. periodic work, and processing the updates that the socket has merged on the fast path. This waits until the
 *      leaders of all threads have caught up. Otherwise nodes would compare their digests too early, and repair
 *      updates that the leaders are about to deliver
 */
export class Scheduler {
  readonly lateness = new Lateness();
  readonly #urgent: Wheel<LoadNode>;
  readonly #leaders: Wheel<LoadNode>;
  readonly #periodic: Wheel<LoadNode>;
  /** The largest delay in the last run() of a slice leader that had updates to forward, ms. */
  leaderLateMs = 0;
  /** The node whose received packets wait in the codec that all nodes share, until handleCollected() processes them. */
  #collecting: LoadNode | undefined;

  constructor(nowMs: number) {
    this.#urgent = new Wheel(nowMs);
    this.#leaders = new Wheel(nowMs);
    this.#periodic = new Wheel(nowMs);
  }

  /** A packet has arrived. Call handleCollected() after the last one. */
  receive(nowMs: number, node: LoadNode, from: Address, bytes: Uint8Array, content?: Uint8Array): void {
    if (node.pausedUntilMs <= nowMs) {
      this.#collect(node);
      node.driver.addPacket(from, bytes, content);
    } else if (node.held.length < PAUSED_PACKETS_MAX) node.held.push({ from, bytes: bytes.slice() });
  }

  handleCollected(): void {
    const node = this.#collecting;
    this.#collecting = undefined;
    node?.driver.handlePackets();
  }

  /**
   * Call this when the socket has merged a datagram directly into the node's member table (the fast path). Schedules a
   * turn in which the node's engine processes the changes.
   */
  onUpdates(nowMs: number, node: LoadNode): void {
    node.hasUpdates = true;
    this.#plan(node, node.isLeader ? nowMs : nowMs + SETTLE_MS);
  }

  /**
   * Lets a node catch up: its engine handles the updates that the socket has merged on the fast path (listed in the
   * table's journal), and the packets that came while the node was paused.
   */
  deliver(node: LoadNode): void {
    if (!node.hasUpdates && node.pausedUntilMs === 0) return;
    this.#collect(node);
    this.handleCollected();
  }

  /**
   * Puts the node into a timer wheel at its due time, unless it is there already. Without that check, an overdue node
   * would be added again for each packet that it receives.
   */
  schedule(node: LoadNode): void {
    const { dueMs, engine } = node;
    // A node that has just become a leader may still have an entry in the wheel of periodic work. Forget that entry's
    // time, so that the node is scheduled afresh as a leader.
    if (engine.isLeader && !node.isLeader) node.periodicMs = NEVER_MS;
    node.isLeader = engine.isLeader;
    if (dueMs > engine.urgentUntilMs) this.#plan(node, dueMs);
    else if (dueMs < node.urgentMs) node.urgentMs = this.#urgent.push(dueMs, node);
  }

  pause(node: LoadNode, untilMs: number): void {
    this.deliver(node);
    node.pausedUntilMs = untilMs;
    this.#urgent.push(untilMs, node);
  }

  kill(node: LoadNode): void {
    node.isUp = false;
    node.held = [];
  }

  /** Runs a limited number of the nodes that were due by `dueMs`. Returns true when more may be waiting. */
  run(nowMs: number, dueMs: number, areLeadersBusy: boolean): boolean {
    const overdue = this.#periodic.pop(dueMs - WAIT_MS_MAX);
    const isIdle = dueMs === nowMs && !areLeadersBusy;
    if (overdue) this.#wake(nowMs, dueMs, overdue);
    this.leaderLateMs = 0;
    for (let left = TURNS_MAX; left > 0; left--) {
      const urgent = this.#urgent.pop(dueMs);
      const leader = urgent ? undefined : this.#leaders.pop(dueMs);
      const due = urgent ?? leader ?? (isIdle ? this.#periodic.pop(dueMs) : undefined);
      if (due === undefined) return false;
      const packets = leader?.engine.stats.urgentPackets;
      const lateMs = nowMs - due.periodicMs;
      this.#wake(nowMs, dueMs, due);
      if (packets === leader?.engine.stats.urgentPackets) continue;
      this.leaderLateMs = Math.max(this.leaderLateMs, lateMs);
      left -= LEADER_TURNS;
    }
    return true;
  }

  #plan(node: LoadNode, atMs: number): void {
    if (atMs < node.periodicMs) node.periodicMs = (node.isLeader ? this.#leaders : this.#periodic).push(atMs, node);
  }

  #collect(node: LoadNode): void {
    if (node !== this.#collecting) this.handleCollected();
    this.#collecting = node;
    node.hasUpdates = false;
    if (node.pausedUntilMs === 0) return;
    node.pausedUntilMs = 0;
    for (const { from, bytes } of node.held.splice(0)) node.driver.addPacket(from, bytes);
  }

  #wake(nowMs: number, dueMs: number, node: LoadNode): void {
    if (!node.isUp) return;
    if (node.pausedUntilMs > nowMs) {
      this.#urgent.push(node.pausedUntilMs, node);
      return;
    }
    if (node.urgentMs <= nowMs) node.urgentMs = NEVER_MS;
    if (node.periodicMs <= nowMs) node.periodicMs = NEVER_MS;
    this.deliver(node);
    // Often the node is no longer due, because its timer was for a probe that has been answered in the meantime. Its
    // next timer must wait for `dueMs` like any other.
    if (node.dueMs > dueMs) {
      this.schedule(node);
      return;
    }
    this.lateness.add(nowMs - node.dueMs);
    node.driver.wake(node.dueMs);
  }
}
