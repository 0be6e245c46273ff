import type { BuiltInKind, BuiltInPort } from '../../../core/protocol/built-in.ts';
import type { Layer, MemberRef } from '../../../core/protocol/layer.ts';
import { Throttle } from '../../../core/util/rate-limit.ts';
import { countEntries, entriesOf } from '../../../core/wire/batch.ts';
import { type AnyCommand, type Command, refuseCommand } from '../command.ts';
import type { Agreement } from '../reports/reports.ts';
import { agreementOf } from './agreement.ts';
import { Backlog } from './backlog.ts';
import { ASKED, COMBINE, parseRequest, type Tally, type TreeRequest } from './combine.ts';
import { plainDelivery, type TreeDelivery } from './delivery.ts';
import { DIGEST_BYTES_MAX, encodeDigest, missingFrom, Transfers } from './digest.ts';
import { Forwarder, type ForwarderParts } from './forwarder.ts';
import { GapRepair } from './gaps.ts';
import { Receivers } from './health.ts';
import { ALONE } from './interval.ts';
import {
  bootIdOf,
  countOf,
  encodeShort,
  KIND,
  type OwnMessage,
  ownMessage,
  PACKET_BYTES_MAX,
  parse,
  type TreeMessage,
} from './message.ts';
import { OrderedReceiver } from './order.ts';
import { Outgoing } from './outgoing.ts';
import { BroadcastReceiver, type TreeAnswerRequest } from './receiver.ts';
import { Timeouts } from './timeouts.ts';

/** How many messages are kept at the same time, and how many bytes they may have together. */
export const BROADCASTS_MAX = 4096;
export const BROADCAST_BYTES_MAX = 64 * 1024 * 1024;
/** After this time, members that have not answered count as silent, and the message is forgotten. */
export const BROADCAST_MS = 10_000;
/** The rate limit for data that other members request from us (missed messages and long reports), bytes per second. */
export const ASKED_BYTES_MAX = 4 * 1024 * 1024;
const SECOND_MS = 1000;
const WARNING_PAUSE_MS = 60_000;
/** The minimum interval between two scans for old messages, ms. */
const FORGET_STEP_MS = 100;
/** Each of our messages in flight adds MESSAGE_MS to the ack timeout, up to QUEUED_MS_MAX in total. */
const MESSAGE_MS = 2;
const QUEUED_MS_MAX = 128;
/**
 * After a long pause, messages are dropped for this long, ms. They may have waited in the sockets, and their age does
 * not include that time. A sender retransmits the recent ones.
 */
export const BACKLOG_READ_MS = 300;
const FULL = 'too many broadcasts are under way; wait for one of them';

/** Arguments of the command `send`. */
export interface BroadcastRequest {
  readonly data: Uint8Array;
  /** The data is a batch of messages (wire/batch.ts). Default false. */
  readonly isBatch?: boolean;
  readonly wantsReport: boolean;
  /** If true, every member receives the message in sending order, relative to our other ordered ones. Default false. */
  readonly isOrdered?: boolean;
  /**
   * Set when the message comes from a leaf: the message's id and the leaf's name. Such a message fits into one part.
   */
  readonly leaf?: { readonly id: string; readonly name: string };
}

/** The result of the command `send` when its request has `wantsReport` set. */
export interface BroadcastResult extends Tally {
  /** Zones that cannot be reached. Their members count as silent. */
  readonly lostZones: readonly string[];
}

/** Arguments of the command `ask`. */
export interface TreeAskRequest extends TreeRequest {
  readonly timeoutMs: number;
}

export interface BroadcastCommands {
  /** The answer is an array, with one result for each message, when a batch had to be split. */
  send: { args: BroadcastRequest; answer: BroadcastResult | BroadcastResult[] | undefined };
  ask: { args: TreeAskRequest; answer: Tally };
  agreement: { args: { readonly timeoutMs: number }; answer: Agreement };
  answer: { args: TreeAnswerRequest; answer: undefined };
}

/**
 * Sends a message to every member once, along a tree. Each member computes the tree from its own list of
 * members (docs/internals/broadcast.md). The engine's thread passes the message on, so it does not matter
 * whether the program is busy.
 */
export const broadcast: BuiltInKind<Broadcast> = {
  id: 5,
  name: 'broadcast',
  limits: { bodyBytes: 260_000, perSecond: 20_000, answers: 256, ackBytes: DIGEST_BYTES_MAX, takesStrangers: true },
  create: (port) => new Broadcast(port, plainDelivery(port)),
};

export class Broadcast implements Layer {
  readonly #port: BuiltInPort;
  readonly #parts: ForwarderParts;
  /**
   * The forwarders, by message id. The map is in order of arrival, not of age: a resent message can be older than
   * messages that arrived before it.
   */
  readonly #forwarders = new Map<string, Forwarder>();
  /** The forwarders with work left to do. */
  readonly #active = new Set<Forwarder>();
  /** The forwarders with no work left, in the order in which they became idle. They are evicted first. */
  readonly #idle = new Set<Forwarder>();
  /**
   * An iterator over the idle forwarders, which is kept between evictions. A new iterator would have to skip all
   * deleted entries again.
   */
  #evictions: Iterator<Forwarder> | undefined;
  readonly #receiver: BroadcastReceiver;
  readonly #outgoing: Outgoing;
  readonly #backlog = new Backlog((from, message) => this.#accept(from, message));
  readonly #transfers = new Transfers();
  readonly #ordered: OrderedReceiver;
  /** Created with the first ordered message. */
  #gaps: GapRepair | undefined;
  /** A lower bound on the time at which the next forwarder is to be forgotten. */
  #forgetMs = Number.POSITIVE_INFINITY;
  #nowMs = 0;
  #bytes = 0;
  /** The number of our program's requests that have no result yet. */
  #requests = 0;
  /** Bytes that others have asked for in the second that began at #askedFromMs. */
  #askedBytes = 0;
  #askedFromMs = 0;
  readonly #warnings = new Throttle(WARNING_PAUSE_MS);
  dueMs: number | undefined;

  constructor(port: BuiltInPort, delivery: TreeDelivery, ordered = new OrderedReceiver()) {
    this.#port = port;
    this.#ordered = ordered;
    this.#receiver = new BroadcastReceiver(port, delivery, ordered);
    this.#parts = {
      port,
      delivery,
      receivers: new Receivers(port.view),
      timeouts: new Timeouts(port.view),
      queuedMs: () => Math.min(QUEUED_MS_MAX, Math.max(0, this.#outgoing.inFlight - 1) * MESSAGE_MS),
      maySendLong: (bytes) => this.#maySendLong(bytes),
      onStuck: ({ name }) => {
        if (port.find(name) && this.#warnings.admits(this.#nowMs)) port.report({ type: 'cannotForward' }, name);
      },
    };
    this.#outgoing = new Outgoing(this.#parts, {
      nowMs: () => this.#nowMs,
      lagMs: () => port.host.lagMs,
      random: () => Math.floor(port.random() * 2 ** 32),
      mayBatch: () => this.#mayBatch,
      begin: (message, isDirect) => this.#begin(message, isDirect),
      progress: (done, size) => this.#receiver.reportProgress(this.#nowMs, port.self.name, done, size),
      // Leaves attached to this member need the whole message. A receiver passes it to its leaves after reassembling
      // the parts, but the sender never reassembles, so it passes the message on here.
      uploaded: (id, data) => void delivery.deliver(id, port.self.name, data, false),
    });
  }

  /** Sends a message or a batch of this member's program. */
  send(
    nowMs: number,
    request: BroadcastRequest,
    answer: (result: BroadcastCommands['send']['answer'] | Error) => void,
  ): void {
    this.#nowMs = nowMs;
    if (request.isBatch) this.#sendBatch(request, answer);
    else this.#send(request, answer);
    this.#endTurn();
  }

  /** Calls `done` when all messages of this member are acknowledged or given up. */
  whenSent(done: () => void): void {
    this.#outgoing.whenSent(done);
  }

  /** See BroadcastHistory.covers(). */
  covers(id: string): boolean {
    return this.#receiver.covers(id);
  }

  /**
   * When we got the first and the last message that we keep of each sender, by id. A member that has both notices the
   * loss of any message between them.
   */
  outermost(): Map<string, number> {
    const senders = new Map<number, [first: Forwarder, last: Forwarder]>();
    for (const forwarder of this.#forwarders.values()) {
      if (forwarder.request) continue;
      const { id } = forwarder;
      const ends = senders.get(bootIdOf(id));
      if (!ends) senders.set(bootIdOf(id), [forwarder, forwarder]);
      else if (((countOf(id) - countOf(ends[1].id)) | 0) > 0) ends[1] = forwarder;
      else if (((countOf(id) - countOf(ends[0].id)) | 0) < 0) ends[0] = forwarder;
    }
    return new Map([...senders.values()].flat().map(({ id, receivedMs }) => [id, receivedMs]));
  }

  /** Sends all that the windows allow in one turn, because there will be no other. */
  flush(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#outgoing.proceed(nowMs, true);
  }

  command(nowMs: number, ...call: AnyCommand): void {
    const [name, args, answer] = call as Command<BroadcastCommands>;
    if (name === 'send') {
      this.send(nowMs, args, answer);
      return;
    }
    this.#nowMs = nowMs;
    if (name === 'ask') {
      const { timeoutMs, ...request } = args;
      this.#ask(request, timeoutMs, answer);
    } else if (name === 'agreement') {
      const { timeoutMs } = args;
      const request = { kind: COMBINE.count, limit: 0, requestKind: ASKED.members, text: new Uint8Array(0) };
      this.#ask(request, timeoutMs, (result) =>
        answer(result instanceof Error ? result : agreementOf(this.#nowMs, this.#port.view, result)),
      );
    } else if (name === 'answer') {
      const forwarder = this.#receiver.answered(args);
      if (forwarder) this.#plan(forwarder);
      answer(undefined);
    } else refuseCommand(name, answer);
    this.#endTurn();
  }

  get #mayBatch(): boolean {
    return this.#port.allReadBatches?.(this.#parts.delivery.hasTopics) === true;
  }

  #sendBatch(request: BroadcastRequest, answer: (result: BroadcastCommands['send']['answer'] | Error) => void): void {
    if (countEntries(request.data) === 0) {
      answer(new Error('the batch is malformed'));
      return;
    }
    const pieces = this.#mayBatch
      ? this.#outgoing.cut(request.data)
      : entriesOf(request.data).map((data) => ({ data, count: 0 }));
    const results: (BroadcastResult | undefined)[] = [];
    let left = pieces.length;
    const forEachMessage = (): BroadcastResult[] =>
      pieces.flatMap(({ count }, i) => new Array<BroadcastResult>(count || 1).fill(results[i] as BroadcastResult));
    for (const [i, { data, count }] of pieces.entries())
      this.#post({ ...request, data }, count, (result) => {
        results[i] = result;
        if (--left === 0) answer(result && pieces.length > 1 ? forEachMessage() : result);
      });
  }

  #send(request: BroadcastRequest, answer: (result: BroadcastResult | Error | undefined) => void): void {
    const { data, leaf } = request;
    if (leaf) {
      // A leaf that has lost its core member sends the message again through another core member. The message keeps its
      // id, so each member still gets it once.
      //
      // When there is no space, our program's messages are queued. A leaf's message is refused instead, because it is
      // untrusted network input.
      if (!this.#forwarders.has(leaf.id) && !this.#ensureCapacity(data.length)) answer(new Error(FULL));
      else
        this.#begin({ id: leaf.id, origin: leaf.name, data, wantsReport: true }).ask(0, (tally) =>
          answer({ ...tally, lostZones: [] }),
        );
    } else this.#post(request, 0, answer);
  }

  #post(
    { data, wantsReport, isOrdered = false }: BroadcastRequest,
    batched: number,
    answer: (result: BroadcastResult | undefined) => void,
  ): void {
    const { zones } = this.#port;
    this.#outgoing.send({
      data,
      batched,
      wantsReport,
      isOrdered,
      started: () => {
        if (!wantsReport) answer(undefined);
      },
      finished: (tally) => {
        if (!wantsReport) return;
        const lostZones = zones?.others().filter((zone) => zones.lost.has(zone)) ?? [];
        // Subtract 1 from `delivered`, because the tally includes this member's delivery to itself.
        answer({ ...tally, delivered: tally.delivered - 1, lostZones } satisfies BroadcastResult);
      },
    });
  }

  #ask(request: TreeRequest, timeoutMs: number, answer: (result: Tally | Error) => void): void {
    if (this.#requests >= BROADCASTS_MAX) {
      answer(new Error(FULL));
      return;
    }
    this.#requests++;
    this.#outgoing.ask(request, timeoutMs, (tally) => {
      this.#requests--;
      answer(tally);
    });
  }

  /**
   * Starts broadcasting a message that originates at this member. It needs no capacity check, because the send windows
   * of Outgoing already limit how many such messages are in flight.
   */
  #begin(own: OwnMessage, isDirect = false): Forwarder {
    const message = ownMessage(own, this.#port.self.name);
    const known = this.#forwarders.get(message.id);
    if (known === undefined) this.#ensureCapacity(message.data.length);
    const forwarder = known ?? this.#open(message);
    if (message.isPart) forwarder.handOver(this.#nowMs);
    else forwarder.cover(this.#nowMs, message, isDirect);
    if (known === undefined) this.#receiver.receive(this.#nowMs, forwarder, message);
    this.#plan(forwarder);
    return forwarder;
  }

  receive(nowMs: number, from: MemberRef, body: Uint8Array): void {
    this.#nowMs = nowMs;
    const message = parse(body);
    const isWrong = message?.kind === KIND.message && message.isRequest && parseRequest(message.data) === undefined;
    const isOfUnknownAge = message?.kind === KIND.message && nowMs - this.#port.host.resumedMs < BACKLOG_READ_MS;
    if (message === undefined || message.level > ALONE || isWrong || isOfUnknownAge) {
      this.#port.refuse();
      return;
    }
    const known = this.#forwarders.get(message.id);
    const direct = message.level === ALONE ? this.#outgoing.stragglers?.forwarderOf(from, message.id) : undefined;
    if (message.kind === KIND.message) {
      // Handle duplicates and long messages at once, and pass the rest through the backlog. Long messages need no
      // pacing by the backlog, because they arrive on streams, which the transport paces.
      if (known !== undefined || message.data.length > PACKET_BYTES_MAX) this.#accept(from, message);
      else if (!this.#backlog.add(nowMs, from, message)) this.#port.refuse();
    } else if (message.kind === KIND.report && direct) direct.reported(nowMs, from, ALONE, message, message.attempt);
    else if (known !== undefined) {
      if (message.kind === KIND.report) known.reported(nowMs, from, message.level, message, message.attempt);
      else if (message.kind === KIND.request) known.answer(from, message.level);
      else if (message.kind === KIND.want) {
        if (this.#maySendLong(known.bytes)) known.repeatTo(nowMs, from);
      } else known.acked(nowMs, from, message.level, message.attempt);
      this.#plan(known);
    }
    this.#wakeAt(this.#backlog.dueMs);
    // Send our own queued messages in the next tick. The engine would count anything sent here as an answer to the
    // received message, and the number of such answers is limited (`limits.answers`).
    if (this.#outgoing.hasWaiting) this.#wakeAt(nowMs);
    this.#wakeAt(this.#receiver.dueMs);
  }

  /** Forwards another member's message, delivers it to the program, and then reports the outcome to that member. */
  #accept(from: MemberRef, message: TreeMessage): void {
    const known = this.#forwarders.get(message.id);
    if (known === undefined && !this.#ensureCapacity(message.data.length)) {
      this.#port.refuse();
      return;
    }
    const forwarder = known ?? this.#open(message);
    forwarder.cover(this.#nowMs, message);
    if (known === undefined) {
      if (forwarder.isLong) this.#transfers.note(this.#nowMs, message.id);
      this.#receiver.receive(this.#nowMs, forwarder, message);
      if (message.place) {
        this.#gaps ??= new GapRepair(this.#port, this.#ordered, this.#forwarders, this.#transfers);
        this.#gaps.note(this.#nowMs, message.id, from);
        this.#wakeAt(this.#gaps.dueMs);
      }
    }
    forwarder.confirm(from, message);
    this.#plan(forwarder);
  }

  ackPayload(nowMs: number): Uint8Array | undefined {
    // This runs for most probe acks, so skip the digest when possible: if no timer is set, we hold no recent message.
    return this.dueMs === undefined ? undefined : encodeDigest(nowMs, this.#forwarders);
  }

  /**
   * Handles a probe ack, whose `digest` lists the recent messages that `member` has. Requests those that we lack. We
   * can miss a message when the member that should have forwarded it to us did not know us yet.
   */
  acked(nowMs: number, member: MemberRef, _: number, digest: Uint8Array): void {
    for (const id of missingFrom(nowMs, digest, this.#forwarders))
      if (!this.#transfers.mayBeUnderWay(nowMs, id)) this.#port.send(member, encodeShort(KIND.want, id, ALONE));
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.dueMs = undefined;
    this.#backlog.tick(nowMs);
    this.#receiver.tick(nowMs);
    this.#gaps?.tick(nowMs);
    if (this.#gaps) this.#wakeAt(this.#gaps.dueMs);
    if (nowMs >= this.#forgetMs) this.#forgetOld(nowMs);
    for (const forwarder of this.#active) {
      if (forwarder.dueMs <= nowMs) forwarder.tick(nowMs);
      this.#plan(forwarder);
    }
    this.#endTurn();
  }

  #endTurn(): void {
    this.#outgoing.proceed(this.#nowMs);
    this.#wakeAt(Math.min(this.#outgoing.dueMs, this.#backlog.dueMs, this.#receiver.dueMs, this.#forgetMs));
  }

  #forgetOld(nowMs: number): void {
    // Drop the iterator to free memory. In V8, an iterator that does not advance keeps alive every hash table that its
    // Set has outgrown.
    this.#evictions = undefined;
    this.#forgetMs = Number.POSITIVE_INFINITY;
    for (const forwarder of this.#forwarders.values()) {
      const endMs = forwarder.startMs + BROADCAST_MS;
      if (nowMs >= endMs) this.#forget(forwarder);
      else this.#forgetMs = Math.min(this.#forgetMs, Math.max(endMs, nowMs + FORGET_STEP_MS));
    }
  }

  /** Forgets finished messages until a new one fits. Returns false when too many are under way. */
  #ensureCapacity(bytes: number): boolean {
    const isFull = (): boolean => this.#forwarders.size >= BROADCASTS_MAX || this.#bytes + bytes > BROADCAST_BYTES_MAX;
    while (isFull() && this.#idle.size > 0) {
      this.#evictions ??= this.#idle.values();
      this.#forget(this.#evictions.next().value as Forwarder);
    }
    return !isFull();
  }

  #open(message: TreeMessage): Forwarder {
    const position = this.#port.view.places.positionOf(this.#port.self.name);
    const forwarder = new Forwarder(this.#nowMs, this.#parts, position, message);
    this.#forwarders.set(forwarder.id, forwarder);
    this.#active.add(forwarder);
    this.#bytes += forwarder.bytes;
    this.#forgetMs = Math.min(this.#forgetMs, forwarder.startMs + BROADCAST_MS);
    return forwarder;
  }

  #forget(forwarder: Forwarder): void {
    // End the forwarder first, so that whoever waits for its report gets one.
    forwarder.end(this.#nowMs);
    this.#forwarders.delete(forwarder.id);
    this.#active.delete(forwarder);
    this.#idle.delete(forwarder);
    this.#bytes -= forwarder.bytes;
    this.#receiver.forget(forwarder);
  }

  #plan(forwarder: Forwarder): void {
    if (forwarder.isOver) {
      this.#active.delete(forwarder);
      this.#idle.add(forwarder);
      forwarder.shrink();
    } else {
      // An idle forwarder becomes active again when it is asked to forward its message to more members.
      this.#idle.delete(forwarder);
      this.#active.add(forwarder);
      this.#wakeAt(forwarder.dueMs);
    }
    this.#wakeAt(this.#forgetMs);
  }

  #wakeAt(ms: number): void {
    if (ms < (this.dueMs ?? Number.POSITIVE_INFINITY)) this.dueMs = ms;
  }

  /** Rate-limits the bytes that are resent on request, so that short requests cannot be used for amplification. */
  #maySendLong(bytes: number): boolean {
    if (this.#nowMs - this.#askedFromMs >= SECOND_MS) {
      this.#askedFromMs = this.#nowMs;
      this.#askedBytes = 0;
    }
    this.#askedBytes += bytes;
    if (this.#askedBytes <= ASKED_BYTES_MAX) return true;
    this.#port.refuse();
    return false;
  }
}
