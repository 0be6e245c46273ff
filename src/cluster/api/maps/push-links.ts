import { NO_BYTES } from '../../../core/calls/frames.ts';
import { LINKS_MAX } from '../../../core/calls/link-port.ts';
import { type Handler, type Outcome, type Request, SERVICE } from '../../../core/calls/request.ts';
import { BoundedMap } from '../../../core/util/bounded-map.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { isRecords } from '../../../core/wire/map-notes.ts';
import { SHORT_PUSH_BYTES } from '../../../features/maps/replication/push/push-window.ts';
import type { StateMessage } from '../../../features/maps/replicator.ts';
import type { MemberCalls } from '../calls/member-calls.ts';

/** A push that follows another within this time takes the link, ms. An isolated one is not worth a connection. */
const STEADY_MS = 100;
/** The longest that a reply waits to share a packet with later ones, ms. */
const REPLY_MS = 100;
/** A link has failed when a push stays without a reply for between this time and twice as long, ms. */
const STALL_MS = 500;
/** After a failure, the engine carries the pushes to that member for this long, ms. */
const AVOID_MS = 60_000;
/** The first byte of a request says whether the sender waits for the reply. */
const [UNAWAITED, AWAITED] = [Uint8Array.of(0), Uint8Array.of(1)];

type Sent = ((isWritten: boolean) => void) | undefined;

export interface PushLinksPort {
  readonly clock: Clock;
  readonly links: Pick<MemberCalls, 'calls' | 'mayReach'>;
  /** Queues a message for the maps, and calls `taken` when they have it. */
  deliver(from: string, message: Uint8Array, taken: () => void): void;
}

interface Receiver {
  pushedMs: number;
  avoidedUntilMs: number;
  /** The pushes without a reply, oldest first. */
  readonly open: Set<Request>;
  cancelWatch: (() => void) | undefined;
}

/**
 * Carries a steady flow of short pushes (see PushLog) on request links, which bypass the engine's thread at both ends.
 * Records are idempotent, so whatever a link fails to confirm is sent again through the engine.
 */
export class PushLinks {
  readonly #port: PushLinksPort;
  readonly #sendThroughEngine: (message: StateMessage, sent: Sent) => void;
  readonly #receivers = new BoundedMap<string, Receiver>(LINKS_MAX);
  /** The replies that each sender is owed. Its link limits their number. */
  readonly #owed = new Map<string, Parameters<Handler>[2][]>();
  #cancelReplies: (() => void) | undefined;

  constructor(port: PushLinksPort, sendThroughEngine: (message: StateMessage, sent: Sent) => void) {
    this.#port = port;
    this.#sendThroughEngine = sendThroughEngine;
  }

  /** Returns false for a message that is left to the engine. */
  send(message: StateMessage, sent: Sent): boolean {
    const { to, bytes, isReliable } = message;
    const receiver = isReliable && bytes.length <= SHORT_PUSH_BYTES && isRecords(bytes) && this.#steadyReceiver(to);
    if (!receiver) return false;
    const done = (outcome: Outcome): void => {
      receiver.open.delete(request);
      if (outcome instanceof Uint8Array) sent?.(true);
      else {
        receiver.avoidedUntilMs = this.#port.clock.now() + AVOID_MS;
        this.#sendThroughEngine(message, sent);
      }
    };
    const request = this.#port.links.calls.request(to, SERVICE.mapPushes, sent ? AWAITED : UNAWAITED, done, bytes);
    receiver.open.add(request);
    if (!receiver.cancelWatch) this.#watch(receiver);
    return true;
  }

  readonly handler: Handler = (from, body, reply) => {
    const message = body.subarray(1);
    if (!isRecords(message)) return reply(undefined);
    this.#port.deliver(from, message, () => {
      this.#cancelReplies ??= this.#port.clock.after(REPLY_MS, () => this.#replyToAll());
      const owed = this.#owed.get(from) ?? [];
      this.#owed.set(from, owed);
      owed.push(reply);
      if (body[0] === AWAITED[0]) for (const one of owed.splice(0)) one(NO_BYTES);
    });
  };

  /** Sends the pushes without a reply through the engine, which outlasts the links when the node ends. */
  divert(): void {
    for (const { open } of this.#receivers.values()) for (const request of open) request.cancel('this member ends');
  }

  stop(): void {
    this.#cancelReplies?.();
    for (const { cancelWatch } of this.#receivers.values()) cancelWatch?.();
  }

  #replyToAll(): void {
    this.#cancelReplies = undefined;
    for (const owed of this.#owed.values()) for (const reply of owed) reply(NO_BYTES);
    this.#owed.clear();
  }

  #steadyReceiver(member: string): Receiver | undefined {
    const nowMs = this.#port.clock.now();
    const receiver = this.#receivers.get(member);
    if (!receiver) {
      this.#receivers.set(member, { pushedMs: nowMs, avoidedUntilMs: nowMs, open: new Set(), cancelWatch: undefined });
      return undefined;
    }
    const isSteady = nowMs - receiver.pushedMs < STEADY_MS && nowMs >= receiver.avoidedUntilMs;
    receiver.pushedMs = nowMs;
    return isSteady && (receiver.open.size > 0 || this.#port.links.mayReach(member)) ? receiver : undefined;
  }

  #watch(receiver: Receiver): void {
    const sent = [...receiver.open];
    receiver.cancelWatch = undefined;
    if (sent.length === 0) return;
    receiver.cancelWatch = this.#port.clock.after(STALL_MS, () => {
      if (sent.some(({ isOver }) => !isOver))
        for (const request of receiver.open) request.cancel('the link is stalled');
      this.#watch(receiver);
    });
  }
}
