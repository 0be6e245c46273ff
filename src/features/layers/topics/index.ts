import type { BuiltInKind, BuiltInLayer, BuiltInPort } from '../../../core/protocol/built-in.ts';
import type { MemberRef } from '../../../core/protocol/layer.ts';
import { backoffMs } from '../../../core/util/backoff.ts';
import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { countEntries } from '../../../core/wire/batch.ts';
import type { TreeDelivery } from '../broadcast/delivery.ts';
import { BACKLOG_READ_MS, Broadcast, type BroadcastCommands, broadcast } from '../broadcast/index.ts';
import { OrderedReceiver } from '../broadcast/order.ts';
import type { AnyCommand, Command } from '../command.ts';
import { isFrame } from './frame.ts';
import { CHECKED_MS_MAX, Check, HistoryChecks, isCheck } from './history-checks.ts';

/**
 * The space on a probe ack for this layer's list of recent messages (its digest), bytes. That is ten entries, which
 * leaves the rest of the ack to user-defined layers.
 */
const DIGEST_BYTES = 100;

const BROADCAST = { type: 'topic', via: 'broadcast' } as const;
const NO_MESSAGES = new Map<string, number>();

/** A member that joins after we have listed it as dead, or long after its start. */
export interface Return {
  readonly name: string;
  /** False for a process that has just started. Our recent messages were not meant for it. */
  readonly wasLeftOut: boolean;
}

export interface TopicsCommands extends BroadcastCommands {
  returned: { args: readonly Return[]; answer: undefined };
}

/**
 * The layer that carries broadcasts with a topic, and requests with a topic to all members (docs/internals/wire.md
 * §20). It runs the protocol of the layer `broadcast` under its own layer id. So its broadcast tree contains only
 * members that support topics, and other members never see this traffic.
 */
export const topics: BuiltInKind<Topics> = {
  id: 10,
  name: 'topics',
  limits: { ...broadcast.limits, ackBytes: DIGEST_BYTES },
  create: (port) => new Topics(port),
};

/** The first byte of a notice and of its ack. They follow the kinds of the tree's messages (broadcast/message.ts). */
const NOTICE = 5;
const ACK = 6;
/** The first notice waits this long, ms, because most members that do not answer are about to be declared dead. */
const FIRST_MS = 2000;
const RETRY = { firstMs: FIRST_MS, maxMs: 15_000 };
/** The most notices for one loss. */
const ATTEMPTS_MAX = 10;
const MEMBERS_MAX = 1024;

interface Owed {
  /** What the member is to get. It gets nothing while we list it as dead. */
  due: 'notice' | 'check' | 'nothing';
  readonly check: Check;
  /** Changes with each loss, so that the ack of an earlier notice does not settle a later loss. */
  serial: number;
  attempts: number;
  dueMs: number;
}

/**
 * Tells a living member that we have given up sending it a message. It could not notice by itself that it lacks the
 * last message of a sender. A notice and its ack are `kind u8 | serial u8`.
 *
 * A member that we have listed as dead gets a check instead (history-checks.ts), with the same ack. It has usually had
 * a gap or a repair already. But it may know nothing of its absence, if it was on the larger side of a partition.
 */
export class LossNotices {
  readonly #port: BuiltInPort;
  readonly #checks: HistoryChecks;
  readonly #owed = new BoundedMap<string, Owed>(MEMBERS_MAX);
  dueMs = Number.POSITIVE_INFINITY;

  constructor(port: BuiltInPort, checks: HistoryChecks) {
    this.#port = port;
    this.#checks = checks;
  }

  add(nowMs: number, { name }: MemberRef, id: string, atMs: number): void {
    const owed = this.#renew(name, nowMs + FIRST_MS);
    owed.due = 'notice';
    owed.check.add(id, atMs);
  }

  /** A member that we listed as dead is back. Our trees may have left it out of the `recent` messages. */
  returned(nowMs: number, name: string, recent: ReadonlyMap<string, number>): void {
    const known = this.#owed.get(name);
    if (!known && recent.size === 0) return;
    const owed = known?.due === 'notice' ? known : this.#renew(name, nowMs);
    if (owed.due !== 'notice') owed.due = 'check';
    owed.check.dropOld(nowMs);
    for (const [id, receivedMs] of recent) owed.check.add(id, receivedMs);
  }

  /** Returns false when the body is no notice, check or ack. */
  receive(nowMs: number, from: MemberRef, body: Uint8Array): boolean {
    if (isCheck(body)) {
      if (from.name !== '' && this.#checks.receive(nowMs, body)) this.#acknowledge(from, body);
      else this.#port.refuse();
      return true;
    }
    if (body.length !== 2 || from.name === '') return false;
    const [kind, serial] = body;
    if (kind === NOTICE) {
      this.#port.report({ type: 'gap', reason: 'loss' });
      this.#acknowledge(from, body);
    } else if (kind === ACK) this.#onAck(nowMs, from.name, serial);
    return kind === NOTICE || kind === ACK;
  }

  tick(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const [name, owed] of this.#owed) {
      if (this.#proceed(nowMs, name, owed)) this.dueMs = Math.min(this.dueMs, owed.dueMs);
      else this.#owed.delete(name);
    }
  }

  #onAck(nowMs: number, name: string, serial: number | undefined): void {
    const owed = this.#owed.get(name);
    if (!owed || owed.serial !== serial) return;
    if (owed.due === 'notice') this.#owed.delete(name);
    else owed.check.advance();
    if (owed.due === 'check') this.#renew(name, nowMs);
  }

  /** Returns false when the member is to get nothing more. */
  #proceed(nowMs: number, name: string, owed: Owed): boolean {
    if (owed.due === 'nothing') return nowMs < owed.dueMs;
    const member = this.#port.find(name);
    if (!member) {
      owed.due = 'nothing';
      owed.dueMs = nowMs + CHECKED_MS_MAX;
      return true;
    }
    if (owed.attempts === ATTEMPTS_MAX) return false;
    if (nowMs < owed.dueMs) return true;
    const { due, serial, check } = owed;
    const body = due === 'notice' ? Uint8Array.of(NOTICE, serial) : check.encode(nowMs, serial);
    if (!body) return false;
    this.#port.send(member, body);
    owed.dueMs = nowMs + backoffMs(RETRY, ++owed.attempts, this.#port.random());
    return true;
  }

  #renew(name: string, dueMs: number): Owed {
    const owed = this.#owed.get(name) ?? { due: 'nothing', check: new Check(), serial: 0, attempts: 0, dueMs };
    if (owed.attempts > 0) owed.serial = (owed.serial + 1) & 255;
    owed.attempts = 0;
    owed.dueMs = owed.due === 'nothing' ? dueMs : Math.min(owed.dueMs, dueMs);
    this.#owed.set(name, owed);
    this.dueMs = Math.min(this.dueMs, owed.dueMs);
    return owed;
  }

  #acknowledge(to: MemberRef, [, serial = 0]: Uint8Array): void {
    this.#port.send(to, Uint8Array.of(ACK, serial));
  }
}

export class Topics implements BuiltInLayer, TreeDelivery {
  readonly hasTopics = true;
  readonly #port: BuiltInPort;
  /** These are created on first use, because most members never see a topic. */
  #tree: Broadcast | undefined;
  #notices: LossNotices | undefined;
  #checks: HistoryChecks | undefined;

  constructor(port: BuiltInPort) {
    this.#port = port;
  }

  get tree(): Broadcast {
    if (this.#tree) return this.#tree;
    const { view } = this.#port;
    // Shorten the wait for a missing ordered message if it may date from around a join. A new member never gets the
    // messages that were sent before their sender knew it. It would otherwise hold back all later messages until the
    // full timeout.
    const ordered = new OrderedReceiver((sentMs) => sentMs < view.membersChangedMs + view.newsMs);
    this.#tree = new Broadcast(this.#port, this, ordered);
    return this.#tree;
  }

  get dueMs(): number {
    const never = Number.POSITIVE_INFINITY;
    return Math.min(this.#tree?.dueMs ?? never, this.#notices?.dueMs ?? never, this.#checks?.dueMs ?? never);
  }

  /** True when the member with this name supports topics. */
  isRunBy(name: string): boolean {
    const member = this.#port.find(name);
    return member !== undefined && this.#port.has(member);
  }

  receive(nowMs: number, from: MemberRef, body: Uint8Array): void {
    if (this.#lossNotices.receive(nowMs, from, body)) return;
    const isFirst = this.#tree === undefined;
    this.tree.receive(nowMs, from, body);
    if (isFirst && nowMs - this.#port.host.resumedMs < BACKLOG_READ_MS) this.resumed();
  }

  ackPayload(nowMs: number): Uint8Array | undefined {
    return this.#tree?.ackPayload(nowMs)?.subarray(-DIGEST_BYTES);
  }

  acked(nowMs: number, member: MemberRef, roundTripUs: number, payload: Uint8Array, isPlain: boolean): void {
    if (!isPlain) this.tree.acked(nowMs, member, roundTripUs, payload);
  }

  tick(nowMs: number): void {
    this.#tree?.tick(nowMs);
    this.#notices?.tick(nowMs);
    this.#checks?.tick(nowMs);
  }

  command(nowMs: number, ...call: AnyCommand): void {
    const [name, args, answer] = call as Command<TopicsCommands>;
    if (name === 'returned') {
      this.#onReturned(nowMs, args);
      answer(undefined);
    } else this.tree.command(nowMs, ...call);
  }

  /** A pause loses only broadcasts, so it is no gap in a cluster without them. */
  resumed(): void {
    if (this.#tree && this.#port.host.queue) this.#port.report({ type: 'gap', reason: 'pause' });
  }

  deliver(_: string, origin: string, data: Uint8Array, isBatch: boolean): boolean {
    const isValid = isBatch ? countEntries(data, (start, end) => isFrame(data, start, end)) > 0 : isFrame(data);
    if (!isValid) this.#port.refuse();
    if (!isValid || origin === this.#port.self.name) return false;
    this.#port.report(BROADCAST, origin, data, isBatch);
    return true;
  }

  missed(origin: string): void {
    this.#port.report({ type: 'gap', reason: 'loss' }, origin);
  }

  gaveUp(nowMs: number, member: MemberRef, id: string, atMs: number): void {
    this.#lossNotices.add(nowMs, member, id, atMs);
  }

  #onReturned(nowMs: number, returns: readonly Return[]): void {
    if (!this.#tree) return;
    const recent = this.#tree.outermost();
    for (const { name, wasLeftOut } of returns)
      this.#lossNotices.returned(nowMs, name, wasLeftOut ? recent : NO_MESSAGES);
  }

  get #lossNotices(): LossNotices {
    this.#checks ??= new HistoryChecks({
      covers: (id) => this.#tree?.covers(id) === true,
      report: this.#port.report,
    });
    this.#notices ??= new LossNotices(this.#port, this.#checks);
    return this.#notices;
  }
}
