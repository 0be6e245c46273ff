import type { BuiltInKind, BuiltInLayer, BuiltInPort } from '../../../core/protocol/built-in.ts';
import type { MemberRef } from '../../../core/protocol/layer.ts';
import { countEntries } from '../../../core/wire/batch.ts';
import type { TreeDelivery } from '../broadcast/delivery.ts';
import { BACKLOG_READ_MS, Broadcast, type BroadcastCommands, broadcast } from '../broadcast/index.ts';
import { OrderedReceiver } from '../broadcast/order.ts';
import type { AnyCommand, Command } from '../command.ts';
import { isFrame } from './frame.ts';
import { HistoryChecks } from './history-checks.ts';
import { LossNotices } from './loss-notices.ts';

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
