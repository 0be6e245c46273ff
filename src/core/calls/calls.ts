import type { Address } from '../util/address.ts';
import { backoffMs } from '../util/backoff.ts';
import type { Clock } from '../util/clock.ts';
import { Throttle } from '../util/rate-limit.ts';
import { SharedBudget } from '../util/shared-budget.ts';
import type { Channel } from './channel.ts';
import { FULL_RECORD_BYTES } from './frames.ts';
import { Inbound } from './inbound.ts';
import { LINKS_MAX, type LinkCommand, type LinkEvent } from './link-port.ts';
import { Outbound } from './outbound.ts';
import { type LinkListener, opensTopics, type RawLinks } from './raw-links.ts';
import { type Handler, type Outcome, Request, SERVICE, type Service } from './request.ts';

/** A link without requests is closed after this time, ms. */
export const LINK_IDLE_MS = 60_000;
/** Memory limit for this member's unfinished requests, and the overhead counted per request, bytes. */
export const REQUEST_QUEUE_BYTES = 256 * 1024 * 1024;
const REQUEST_COST_BYTES = 1024;
/** The memory limit for all accepted links together, bytes. When it is exceeded, the link that holds most is closed. */
export const INBOUND_BYTES_MAX = 256 * 1024 * 1024;
/** After a link could not be opened, requests to that member fail immediately for this long. */
const REDIAL = { firstMs: 50, maxMs: 800 };
/**
 * The time after which a link counts as stalled, ms. Queued messages and requests are handed back to the caller when
 * their link has not opened in this time, because they can also travel without a link. On an open link they wait for
 * the other side's program, unless this member is leaving.
 *
 * A link on which nothing has arrived for this long is verified before it is used again (see Outbound.verify()).
 */
const LINK_TIMEOUT_MS = 1000;
/** A link that has not opened after this many ms is dialled again, which is faster than waiting for TCP's backoff. */
const DIAL_MS = 3000;
const SWEEP_MS = 250;
/** The minimum time between two warnings, ms. */
const WARNING_PAUSE_MS = 10_000;

/** What calls need from their Cluster, or from the driver of an engine. */
export interface CallsPort {
  readonly name: string;
  readonly clock: Omit<Clock, 'wallMs'>;
  /** Default LINK_IDLE_MS. */
  readonly idleMs?: number;
  drive(commands: readonly LinkCommand[]): void;
  /** Calls `run` in the next pass of the event loop. It is used for requests that this member sends to itself. */
  nextPass(run: () => void): void;
  handler(service: number): Handler | undefined;
  message(from: string, address: Address, body: Uint8Array, taken: () => void): void;
  /** Takes over an accepted link that has asked for topics. */
  acceptTopics?(id: number, member: string): LinkListener;
  warn(fields: object, message: string): void;
}

/** The links of a member, and its counters since the start. */
export interface LinkStats {
  /** Open links that this member has opened. */
  readonly outbound: number;
  /** Open links that this member has accepted. */
  readonly inbound: number;
  /** Memory of this member's unfinished requests, bytes. */
  readonly queuedBytes: number;
  /** Links that were closed because the other side broke the protocol or did not read. */
  readonly faults: number;
}

/**
 * Carries requests, replies and one-way messages between members. A request runs at most once.
 *
 * A caller has up to two links (persistent streams) to each receiver: one for requests and their replies, and one for
 * messages. A message is acknowledged by a receipt, which the receiver's engine sends. The separate link keeps these
 * receipts from waiting for the receiver's program.
 *
 * The frames that one turn of the event loop produces for a link are written together, unless they are large.
 */
export class Calls {
  readonly #host: CallsPort;
  readonly #channels = new Map<number, Outbound | Inbound>();
  /** The current outbound links by member name: one for one-way messages, and one for requests. */
  readonly #forMessages = new Map<string, Outbound>();
  readonly #forRequests = new Map<string, Outbound>();
  /** Members that we have just failed to dial. Until `untilMs`, requests to them fail at once with the reason `why`. */
  readonly #unreachable = new Map<
    string,
    { readonly untilMs: number; readonly why: string; readonly failures: number }
  >();
  readonly #rawListeners = new Map<number, LinkListener>();
  readonly #local = new Set<Request>();
  /** Requests that no link has taken, and why. They fail in the next turn. */
  readonly #refused = new Map<Request, string>();
  readonly #dirty = new Set<Channel>();
  /** The bytes that each accepted link held when they were last counted. */
  readonly #held = new Map<Inbound, number>();
  #heldBytes = 0;
  #commands: LinkCommand[] = [];
  #outboundCount = 0;
  readonly #queued = new SharedBudget(REQUEST_QUEUE_BYTES);
  #faults = 0;
  #lastId = 0;
  readonly #warnings = new Throttle(WARNING_PAUSE_MS);
  #isPlanned = false;
  /** Bytes that have arrived since the last flush. */
  #arrivedBytes = 0;
  #cancelSweep: (() => void) | undefined;
  /** Once set, new requests fail with this reason. */
  #ending: string | undefined;
  #onQuiet: (() => void) | undefined;
  /** True once this member is leaving. Messages then stop waiting for a blocked receiver, and are handed back. */
  #isFlushing = false;

  constructor(host: CallsPort) {
    this.#host = host;
  }

  get stats(): LinkStats {
    const outbound = this.#outboundCount + [...this.#rawListeners.keys()].filter((id) => id > 0).length;
    const inbound = this.#channels.size + this.#rawListeners.size - outbound;
    return { outbound, inbound, queuedBytes: this.#queued.bytes, faults: this.#faults };
  }

  readonly raw: RawLinks = {
    dial: (member, listener) => {
      const id = ++this.#lastId;
      this.#rawListeners.set(id, listener);
      this.#host.drive([{ kind: 'open', id, member, isForRequests: true }]);
      return id;
    },
    drive: (commands) => this.#host.drive(commands),
    close: (id, member, fault) => {
      this.#rawListeners.delete(id);
      this.#host.drive([{ kind: 'close', id }]);
      if (fault !== undefined) this.#noteFault(member, fault);
    },
  };

  /**
   * Sends a request. `done` is called once, and never before this returns. Do not change `body` afterwards. If `tail`
   * is given, it is sent as the rest of the body. A request of the service `messages` has no reply: it is done when the
   * receiver's engine has it.
   */
  request(
    to: string,
    service: Service,
    body: Uint8Array,
    done: (outcome: Outcome) => void,
    tail?: Uint8Array,
  ): Request {
    const cost = body.length + (tail?.length ?? 0) + REQUEST_COST_BYTES;
    this.#queued.add(to, cost);
    const finish = (outcome: Outcome): void => {
      this.#queued.add(to, -cost);
      done(outcome);
    };
    const request = new Request(service, body, finish, tail);
    // The limit does not apply to the services from `shardControl` up, which carry shard handoffs and probes. These
    // must get through even when ordinary calls have filled the queue. Pushes of maps have their own window.
    const isFull = !this.#queued.allows(to, 0) && service < SERVICE.shardControl;
    const why = this.#ending ?? (isFull ? 'too many requests wait' : this.#route(to, request));
    if (why !== undefined && this.#refused.set(request, why).size === 1)
      this.#host.clock.soon(() => this.#failRefused());
    return request;
  }

  /**
   * True when calls that were handed back can return to their link. If there is no link, this dials one, so that a
   * later check can succeed.
   */
  isReady(member: string, service: Service): boolean {
    if (this.#ending !== undefined || member === this.#host.name) return false;
    const link = this.#linkTo(member, service);
    if (typeof link === 'string') return false;
    this.#wake(link);
    return link.isReady && this.#queued.bytes < REQUEST_QUEUE_BYTES / 2;
  }

  receive(events: readonly LinkEvent[]): void {
    // Send our pending output as soon as a full record's worth of input has arrived. If we waited for the end of a long
    // turn of the event loop, each side would be idle while the other works.
    if (this.#arrivedBytes >= FULL_RECORD_BYTES) this.#flush();
    for (const event of events) {
      const channel = this.#channels.get(event.id);
      const listener = channel ? this.#passToTopics(channel, event) : this.#rawListeners.get(event.id);
      if (listener) listener(event);
      else if (!channel) {
        if (event.kind === 'opened') this.#onOpened(event.id, event.member, event.address);
      } else if (event.kind === 'closed') this.#onClosed(channel, event.why, event.isFault);
      else if (event.kind === 'expired') this.#onExpired(channel);
      else {
        this.#wake(channel);
        if (channel instanceof Outbound) channel.heardMs = this.#host.clock.now();
        if (event.kind === 'data') {
          this.#arrivedBytes += event.data.length;
          if (!channel.receive(event.data, event.credit)) this.#fault(channel, 'a frame is malformed');
        } else if (channel instanceof Outbound) {
          if (event.kind === 'opened') channel.isOpen = true;
          else channel.onReceipt();
        }
      }
    }
  }

  #passToTopics(channel: Outbound | Inbound, event: LinkEvent): LinkListener | undefined {
    const isAsked = channel.isFresh && channel.id < 0 && event.kind === 'data' && opensTopics(event.data);
    if (!isAsked || !(channel as Inbound).isAccepting || !this.#host.acceptTopics) return undefined;
    this.#forget(channel, 'it carries topics');
    const listener = this.#host.acceptTopics(channel.id, channel.member);
    this.#rawListeners.set(channel.id, listener);
    return listener;
  }

  /**
   * Call this when a member is dead or has left. A dead member's links are closed at once. The links to a member that
   * has left are only retired: they take no new requests, but stay open for replies that may still be on their way.
   */
  onGone(member: string, hasLeft: boolean): void {
    this.#unreachable.delete(member);
    for (const link of [...this.#channels.values()].filter((one) => one.member === member)) {
      if (!hasLeft) this.#close(link, 'it was declared dead');
      else if (link instanceof Outbound) link.retire('it has left');
    }
  }

  /**
   * Retires the link for messages to this member, so that later messages and probes get a new link. Messages and probes
   * that were already sent keep waiting for their receipts on the old link.
   */
  replaceLink(member: string): void {
    this.#forMessages.get(member)?.retire('the link is stalled');
  }

  /**
   * How long the link for messages to this member has been opening or awaiting its verification, ms. Returns 0 when the
   * link is ready, or when there is none.
   */
  unreadyMs(member: string): number {
    const link = this.#forMessages.get(member);
    if (!link || link.isRetired || (link.isOpen && !link.isInDoubt)) return 0;
    return this.#host.clock.now() - (link.isOpen ? link.verifiedMs : link.heardMs);
  }

  /** True when no message or request waits in a queue. */
  get isFlushed(): boolean {
    return this.#refused.size === 0 && !this.#current.some((link) => link.isWaiting);
  }

  /** For a member that leaves. Resolves when `isFlushed`, or after `limitMs`. */
  flushed(limitMs: number): Promise<void> {
    this.#isFlushing = true;
    return this.#until(() => this.isFlushed, limitMs);
  }

  /** Stops sending and accepting requests. Resolves when the open requests have their replies, or after `limitMs`. */
  goodbye(limitMs: number): Promise<void> {
    this.#ending ??= 'this member is leaving';
    for (const channel of this.#channels.values()) {
      if (channel instanceof Inbound) channel.sayGoodbye();
      else channel.retire(this.#ending);
    }
    return this.#until(() => this.#channels.size === 0, limitMs);
  }

  /** Writes as much queued data as the open links allow, and hands back the other messages before it returns. */
  sendLast(): void {
    this.#flush();
    for (const link of this.#forMessages.values()) link.expel(SERVICE.messages, 'this member is ending');
    this.#failRefused();
  }

  /** Writes as much queued data as the links' flow-control windows allow, and then fails all unfinished requests. */
  stop(): void {
    this.#ending = 'this member has stopped';
    this.#flush();
    for (const channel of [...this.#channels.values()]) this.#forget(channel, this.#ending);
    for (const request of this.#local) request.fail(this.#ending);
    this.#cancelSweep?.();
    this.#onQuiet?.();
  }

  /** Queues the request on a link to `to`, dialling one if necessary. Returns the reason if that is not possible. */
  #route(to: string, request: Request): string | undefined {
    if (to === this.#host.name) {
      this.#runLocally(request);
      return undefined;
    }
    const link = this.#linkTo(to, request.service);
    if (typeof link === 'string') return link;
    const nowMs = this.#host.clock.now();
    if (!link.isOpen && request.service <= SERVICE.requests && nowMs - link.progressMs >= LINK_TIMEOUT_MS)
      return 'the link does not open';
    if (nowMs - link.usedMs >= SWEEP_MS && link.isIdle) link.progressMs = nowMs;
    if (nowMs - link.heardMs >= LINK_TIMEOUT_MS) link.verify();
    link.usedMs = nowMs;
    link.add(request);
    return undefined;
  }

  /** Returns the link for a service, dialling it if necessary, or the reason why there is none. */
  #linkTo(member: string, service: Service): Outbound | string {
    const isForRequests = service !== SERVICE.messages && service !== SERVICE.probes;
    const link = this.#currentOf(isForRequests).get(member);
    if (link && !link.isRetired) return link;
    const failed = this.#unreachable.get(member);
    if (failed && this.#host.clock.now() < failed.untilMs) return failed.why;
    if (this.#outboundCount >= LINKS_MAX && !this.#evict()) return `${LINKS_MAX} links are in use`;
    return this.#dial(member, isForRequests);
  }

  #failRefused(): void {
    const refused = [...this.#refused];
    this.#refused.clear();
    for (const [request, why] of refused) request.fail(why);
    this.#onQuiet?.();
  }

  #runLocally(request: Request): void {
    this.#local.add(request);
    request.onCancel = () => this.#local.delete(request);
    this.#host.nextPass(() => {
      if (request.isOver) return;
      const reply = (body: Uint8Array | undefined): void => {
        this.#local.delete(request);
        if (body) request.finish(body);
        else request.fail('it takes no such requests now', false);
      };
      request.id = 1;
      const handler = this.#host.handler(request.service);
      if (handler) handler(this.#host.name, request.body, reply);
      else reply(undefined);
    });
  }

  get #current(): Outbound[] {
    return [...this.#forMessages.values(), ...this.#forRequests.values()];
  }

  #currentOf(isForRequests: boolean): Map<string, Outbound> {
    return isForRequests ? this.#forRequests : this.#forMessages;
  }

  /**
   * Retires a link, so that it takes nothing new. If it is a link for requests, its queued requests move to a new link,
   * in their order. The new link can open even if the other member's program is blocked, because that member's engine
   * accepts the links.
   */
  #replace(link: Outbound, why: string): void {
    if (link.isForRequests && link.isWaiting && this.#outboundCount < LINKS_MAX) {
      const next = this.#dial(link.member, true);
      next.progressMs = link.progressMs;
      link.passWaitingTo(next);
    }
    link.retire(why);
  }

  #onExpired(channel: Outbound | Inbound): void {
    if (channel instanceof Inbound) channel.expire();
    else this.#replace(channel, 'the keys have changed');
  }

  #dial(member: string, isForRequests: boolean): Outbound {
    const { clock } = this.#host;
    const link = new Outbound(
      ++this.#lastId,
      member,
      isForRequests,
      () => clock.now(),
      (channel) => this.#wake(channel),
    );
    this.#channels.set(link.id, link);
    this.#currentOf(isForRequests).set(member, link);
    this.#outboundCount++;
    this.#commands.push({ kind: 'open', id: link.id, member, isForRequests });
    this.#cancelSweep ??= clock.after(SWEEP_MS, () => this.#sweep());
    return link;
  }

  /** Closes the idle link that was used least recently. Returns false when all are busy. */
  #evict(): boolean {
    let oldest: Outbound | undefined;
    for (const link of this.#current)
      if (link.usedMs < (oldest?.usedMs ?? Number.POSITIVE_INFINITY) && link.isIdle) oldest = link;
    if (oldest) this.#close(oldest, 'the link was idle');
    return oldest !== undefined;
  }

  #onOpened(id: number, member: string, address: Address): void {
    const host = this.#host;
    if (id > 0) {
      // A positive id belongs to a link that we dialled. We dropped it before the engine reported it as open, so close
      // it.
      host.drive([{ kind: 'close', id }]);
      return;
    }
    const link = new Inbound(id, member, {
      handler: (service) => host.handler(service),
      message: (body, taken) => host.message(member, address, body, taken),
      wake: (channel) => this.#wake(channel),
    });
    this.#channels.set(id, link);
    if (this.#ending !== undefined) link.sayGoodbye();
  }

  #onClosed(channel: Outbound | Inbound, why: string, isFault: boolean): void {
    if (channel instanceof Outbound && !channel.isOpen) {
      const [last, nowMs] = [this.#unreachable.get(channel.member), this.#host.clock.now()];
      const failures = last && nowMs < last.untilMs + REDIAL.maxMs ? last.failures + 1 : 1;
      this.#unreachable.set(channel.member, { untilMs: nowMs + backoffMs(REDIAL, failures, 0), why, failures });
    }
    if (isFault) this.#fault(channel, why);
    else this.#forget(channel, why);
  }

  #fault(channel: Outbound | Inbound, why: string): void {
    this.#close(channel, why);
    this.#noteFault(channel.member, why);
  }

  #noteFault(member: string, why: string): void {
    this.#faults++;
    if (!this.#warnings.admits(this.#host.clock.now())) return;
    this.#host.warn({ member }, `closed the link with ${JSON.stringify(member)}: ${why}`);
  }

  #close(channel: Outbound | Inbound, why: string): void {
    this.#commands.push({ kind: 'close', id: channel.id });
    this.#forget(channel, why);
  }

  #forget(channel: Outbound | Inbound, why: string): void {
    if (!this.#channels.delete(channel.id)) return;
    this.#wake(channel);
    if (channel instanceof Inbound) {
      channel.isClosed = true;
      this.#heldBytes -= this.#held.get(channel) ?? 0;
      this.#held.delete(channel);
      return;
    }
    this.#outboundCount--;
    const current = this.#currentOf(channel.isForRequests);
    if (current.get(channel.member) === channel) current.delete(channel.member);
    channel.end(why);
  }

  #wake(channel: Channel): void {
    this.#dirty.add(channel);
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#host.clock.soon(() => this.#flush());
  }

  #flush(): void {
    this.#arrivedBytes = 0;
    for (const channel of this.#dirty) {
      this.#dirty.delete(channel);
      if (!this.#channels.has(channel.id)) continue;
      channel.flush(this.#commands);
      if (channel instanceof Inbound) this.#count(channel);
      else if (channel instanceof Outbound && channel.isRetired && channel.isIdle) this.#close(channel, 'retired');
    }
    this.#isPlanned = false;
    const commands = this.#commands;
    this.#commands = [];
    if (commands.length > 0) this.#host.drive(commands);
    this.#onQuiet?.();
  }

  #count(link: Inbound): void {
    this.#heldBytes += link.heldBytes - (this.#held.get(link) ?? 0);
    this.#held.set(link, link.heldBytes);
    while (this.#heldBytes > INBOUND_BYTES_MAX) {
      const [largest] = [...this.#held].reduce((a, b) => (b[1] > a[1] ? b : a));
      this.#fault(largest, 'its requests and unread replies take too much memory');
    }
  }

  #sweep(): void {
    const { clock, idleMs = LINK_IDLE_MS } = this.#host;
    const nowMs = clock.now();
    for (const link of this.#current) {
      link.requestReceipt();
      if (nowMs - link.usedMs >= idleMs && link.isIdle) this.#close(link, 'the link was idle');
      else if (!link.isOpen && link.isWaiting && nowMs - link.heardMs >= DIAL_MS)
        this.#close(link, 'the link does not open');
      else if (link.isInDoubt && nowMs - link.verifiedMs >= LINK_TIMEOUT_MS)
        this.#replace(link, 'the link does not answer');
      else if ((!link.isOpen || this.#isFlushing) && nowMs - link.progressMs >= LINK_TIMEOUT_MS) {
        link.expel(SERVICE.messages, 'the link is stalled');
        if (!link.isOpen) link.expel(SERVICE.requests, 'the link does not open');
      }
    }
    for (const [member, { untilMs }] of this.#unreachable)
      if (untilMs + REDIAL.maxMs <= nowMs) this.#unreachable.delete(member);
    // Sweep less often while all links are idle. That delays no timeout, because even a request that starts right now
    // cannot time out sooner than LINK_TIMEOUT_MS.
    const pauseMs = this.#current.every((link) => link.isIdle) ? LINK_TIMEOUT_MS : SWEEP_MS;
    this.#cancelSweep = this.#current.length > 0 ? clock.after(pauseMs, () => this.#sweep()) : undefined;
    this.#onQuiet?.();
  }

  #until(isQuiet: () => boolean, limitMs: number): Promise<void> {
    if (isQuiet()) return Promise.resolve();
    const { clock } = this.#host;
    const quiet = new Promise<void>((resolve) => {
      const end = (): void => {
        cancel();
        this.#onQuiet = undefined;
        resolve();
      };
      const cancel = clock.after(limitMs, end);
      this.#onQuiet = () => isQuiet() && end();
    });
    return clock.during(quiet);
  }
}
