import type { Address } from '../util/address.ts';
import { MESSAGE } from '../wire/constants.ts';
import { Lateness } from './lateness.ts';
import { type LoadNode, NEVER_MS } from './load-node.ts';
import { Mailboxes } from './mailboxes.ts';
import { Wheel } from './wheel.ts';

/** Buffer for queued packets, bytes per node of the thread. */
const MAIL_BYTES = 8192;
/** Maximum number of packets that wait for a paused node. A socket's buffer holds about as many. */
const PAUSED_PACKETS_MAX = 256;
/** Maximum number of turns of nodes in one call of run(). */
const TURNS_MAX = 64;
/** Periodic work that has waited for so long gets one of so many turns. */
const WAIT_MS_MAX = 1000;
const OVERDUE_TURNS = 8;
/** A leader that runs within this time anyway reads its updates then, ms. */
const SOON_MS = 200;
/** Bytes before the content of a packet with a CRC. */
const CRC_BYTES = 5;

/**
 * Decides which node of a thread runs next, as an operating system does for processes. The order matters only
 * when the thread cannot keep up:
 *
 *   1. work that other members wait for: answers, the steps of a dead declaration, the packets of leaders
 *   2. nodes with unread updates; each reads all of its packets in one turn
 *   3. periodic work, when no thread has unread updates. Otherwise the nodes of a faster thread would compare
 *      digests with those of a slower one, and send them repairs of what they have not read yet
 *
 * A node always reads its packets in their order, and before its timers fire.
 */
export class Scheduler {
  readonly lateness = new Lateness();
  readonly #nodes: readonly (LoadNode | undefined)[];
  readonly #mail: Mailboxes;
  readonly #urgent: Wheel<LoadNode>;
  readonly #periodic: Wheel<LoadNode>;
  /** One word that all threads share: how many of them have unread updates. */
  readonly #readingThreads: Int32Array;
  #isReading = false;
  /** The node whose packets are in the shared codec. */
  #collecting: LoadNode | undefined;

  /** `nodes` has a place for each node of all threads. `count` of them belong to this one. */
  constructor(nodes: readonly (LoadNode | undefined)[], count: number, nowMs: number, readingThreads: Int32Array) {
    this.#nodes = nodes;
    this.#readingThreads = readingThreads;
    this.#mail = new Mailboxes(nodes.length, count * MAIL_BYTES);
    this.#urgent = new Wheel(nowMs);
    this.#periodic = new Wheel(nowMs);
  }

  /** A packet has arrived. Call handleCollected() after the last one. */
  receive(nowMs: number, node: LoadNode, from: Address, bytes: Uint8Array): void {
    if (node.pausedUntilMs > nowMs) {
      if (node.held.length < PAUSED_PACKETS_MAX) node.held.push({ from, bytes: bytes.slice() });
      return;
    }
    const mayWait = isUpdate(bytes) && (!node.isLeader || node.urgentMs <= nowMs + SOON_MS);
    if (mayWait && this.#mail.put(node.index, from, bytes)) return;
    this.#collect(node);
    node.driver.addPacket(from, bytes);
  }

  handleCollected(): void {
    const node = this.#collecting;
    this.#collecting = undefined;
    node?.driver.handlePackets();
  }

  /** Lets a node read the packets that wait for it. */
  deliver(node: LoadNode): void {
    if (!this.#mail.has(node.index) && node.pausedUntilMs === 0) return;
    this.#collect(node);
    this.handleCollected();
  }

  /**
   * Puts the node into a wheel for its due time, unless it is there already. Otherwise a late node would be
   * added once per packet.
   */
  schedule(node: LoadNode): void {
    const { dueMs, engine } = node;
    if (dueMs <= engine.urgentUntilMs) {
      if (dueMs < node.urgentMs) node.urgentMs = this.#urgent.push(dueMs, node);
    } else if (dueMs < node.periodicMs) node.periodicMs = this.#periodic.push(dueMs, node);
  }

  pause(node: LoadNode, untilMs: number): void {
    this.deliver(node);
    node.pausedUntilMs = untilMs;
    this.#urgent.push(untilMs, node);
  }

  kill(node: LoadNode): void {
    node.isUp = false;
    node.held = [];
    this.#mail.take(node.index);
  }

  /** Gives some nodes their turn. Returns true when more of them may wait. */
  run(nowMs: number): boolean {
    for (let left = TURNS_MAX; left > 0; left--) {
      const reader = this.#mail.nextOwner;
      const periodicMs = this.#noteReading(reader >= 0) ? nowMs - WAIT_MS_MAX : nowMs;
      const overdue = left % OVERDUE_TURNS === 0 ? this.#periodic.pop(nowMs - WAIT_MS_MAX) : undefined;
      const due = overdue ?? this.#urgent.pop(nowMs) ?? (reader < 0 ? this.#periodic.pop(periodicMs) : undefined);
      if (due !== undefined) this.#wake(nowMs, due);
      else if (reader >= 0) this.deliver(this.#nodes[reader] as LoadNode);
      else return false;
    }
    return true;
  }

  /** Returns true when any thread has unread updates. */
  #noteReading(isReading: boolean): boolean {
    if (isReading !== this.#isReading) Atomics.add(this.#readingThreads, 0, isReading ? 1 : -1);
    this.#isReading = isReading;
    return Atomics.load(this.#readingThreads, 0) > 0;
  }

  #collect(node: LoadNode): void {
    if (node !== this.#collecting) this.handleCollected();
    this.#collecting = node;
    if (node.pausedUntilMs !== 0) {
      node.pausedUntilMs = 0;
      for (const { from, bytes } of node.held.splice(0)) node.driver.addPacket(from, bytes);
    }
    this.#mail.take(node.index, node.driver);
  }

  #wake(nowMs: number, node: LoadNode): void {
    if (!node.isUp) return;
    if (node.pausedUntilMs > nowMs) {
      this.#urgent.push(node.pausedUntilMs, node);
      return;
    }
    this.deliver(node);
    if (node.urgentMs <= nowMs) node.urgentMs = NEVER_MS;
    if (node.periodicMs <= nowMs) node.periodicMs = NEVER_MS;
    // Most timers belong to probes that were answered in the meantime.
    if (node.dueMs > nowMs) {
      this.schedule(node);
      return;
    }
    this.lateness.add(nowMs - node.dueMs);
    node.driver.wake(node.dueMs);
    node.isLeader = node.engine.isLeader;
  }
}

/** True for a packet that begins with a death or a join. Nobody waits for an answer to it. */
function isUpdate(bytes: Uint8Array): boolean {
  let at = bytes[0] === MESSAGE.hasCrc ? CRC_BYTES : 0;
  if (bytes[at] === MESSAGE.compound) at += 2 + 2 * (bytes[at + 1] ?? 0);
  return bytes[at] === MESSAGE.dead || bytes[at] === MESSAGE.alive;
}
