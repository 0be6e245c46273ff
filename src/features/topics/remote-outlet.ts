import { FRAME, type Frame } from '../../core/calls/frames.ts';
import { TAKES_NO_LINKS } from '../../core/calls/link-port.ts';
import { backoffMs } from '../../core/util/backoff.ts';
import { concatBytes } from '../../core/util/bytes.ts';
import { afterSilence } from '../../core/util/deadline.ts';
import { ANY, type EventOf, type StageOf, StateMachine } from '../../core/util/state-machine.ts';
import type { GapNotices } from './notices.ts';
import { OUTAGE_MS } from './outages.ts';
import { Outlet, type OutletHost, type Queued } from './outlet.ts';
import { NONE, OutletBatches } from './outlet-batches.ts';
import { lossesSince } from './recent-topics.ts';
import { TOPICS_MAX, type TopicIndex } from './topic-index.ts';
import { TopicLink, type TopicLinkOwner } from './topic-link.ts';
import { encodeLosses, type Loss, messagesOf, parseChanges, SIGNAL, topicOf, wholeAge } from './wire.ts';

/** A link that has not opened after this many ms is dialled again, which is faster than waiting for TCP's backoff. */
const DIAL_MS = 3000;
const REDIAL = { firstMs: 50, maxMs: 5000 };

/**
 * The modes of an outlet:
 * - `unknown`: we do not have the member's subscriptions, so all messages wait for it.
 * - `routed`: its link is open, and it gets what it subscribes to.
 * - `ending`: like `unknown`, while the old link is being closed without a loss.
 * - `none`: it has no subscriptions, and no link.
 */
export const OUTLET = new StateMachine('remote outlet', [
  ['unknown', 'dial', 'unknown'],
  ['unknown', 'return', 'unknown'],
  ['unknown', 'subscriptions', 'routed'],
  ['unknown', 'no subscriptions', 'none'],
  // The member's first subscription has overtaken its answer that it has none, so we dial again.
  ['unknown', 'first subscription', 'unknown'],
  ['none', 'first subscription', 'unknown'],
  // Either side leaves, a key was removed, or the member has had no subscription for a while.
  ['unknown', 'end', 'ending'],
  ['routed', 'end', 'ending'],
  ['ending', 'ended', 'unknown'],
  // The member is gone or takes no topics, or we stop.
  [ANY, 'close', 'none'],
  // This comes from a link, but a warning may precede it, and the program's logger may then close the outlet.
  [ANY, 'break', 'unknown'],
]);

type OutletEvent = EventOf<typeof OUTLET>;

export interface RemoteHost extends OutletHost {
  readonly routes: TopicIndex<Outlet>;
  readonly notices: GapNotices;
  /** The last batch that has begun. */
  readonly serial: number;
  /** The members are to confirm the batches up to this one. */
  readonly wantedSerial: number;
  readonly isLeaving: boolean;
  /** Passes the messages of this task to their outlets. */
  commit(): void;
}

/** The outlet to another member: its link, its subscriptions, and the gap that we owe it. */
export class RemoteOutlet extends Outlet implements TopicLinkOwner {
  mode: StageOf<typeof OUTLET> = 'unknown';
  link: TopicLink | undefined;
  /** When the member last granted credit or answered, while we leave. */
  heardMs = Number.NEGATIVE_INFINITY;
  /** True when publish() is to wait until the messages that wait for a link have left. */
  isAwaited = false;
  readonly #host: RemoteHost;
  #topics = new Set<string>();
  #prefixes = new Set<string>();
  /** What the member subscribed to when its link broke, until the next link tells us more. */
  #former: { readonly topics: ReadonlySet<string>; readonly prefixes: ReadonlySet<string> } | undefined;
  readonly #batches: OutletBatches;
  #hasOverflowed = false;
  /** True when the member has subscribed since this link was dialled, so that SIGNAL.none is outdated. */
  #hasSubscribed = false;
  #failures = 0;
  #dialMs = 0;
  /** How long dials have failed, not counting the time for which this thread was blocked. */
  #failingMs = 0;
  /** Cancels the deadline of a dial, or the pause before the next. */
  #cancelTimer: (() => void) | undefined;

  constructor(host: RemoteHost, member: string) {
    super(host, member);
    this.#host = host;
    this.#batches = new OutletBatches(host);
  }

  get takesEverything(): boolean {
    return this.mode !== 'routed' && this.mode !== 'none';
  }

  override get holdsUpPublisher(): boolean {
    return super.holdsUpPublisher || (this.isAwaited && !this.isSlow && !this.isEmpty);
  }

  get wantsLink(): boolean {
    const needsLink = this.mode === 'unknown' && !this.link && this.firstOwed < NONE;
    return needsLink && !this.#cancelTimer && !this.#isAway;
  }

  override get firstUnconfirmed(): number {
    return this.#batches.written?.first ?? super.firstUnconfirmed;
  }

  /** The first batch for which the member has neither its messages nor a gap; Infinity when there is none. */
  get firstOwed(): number {
    return Math.min(this.firstUnconfirmed, this.#batches.gap?.serial ?? NONE);
  }

  /** True when a publisher that leaves need not wait for this member. */
  get isSettled(): boolean {
    return this.firstOwed === NONE && (!this.link || this.#isAway);
  }

  get #isAway(): boolean {
    return this.#host.port.isAway(this.member);
  }

  /** True when the link is broken, and the member did not subscribe to the topic until then. */
  readonly didNotWant = (topic: string): boolean => {
    const former = this.#former;
    return !!former && !former.topics.has(topic) && ![...former.prefixes].some((prefix) => topic.startsWith(prefix));
  };

  dial(): void {
    this.#take('dial');
    const { clock, links } = this.#host.port;
    const link = TopicLink.dial(links, this.member, this);
    this.link = link;
    this.#hasSubscribed = false;
    this.#dialMs = clock.now();
    this.#cancelTimer = afterSilence(clock, DIAL_MS, () => link.isOpen || link.break('no link opens'));
  }

  /** Notes that the member may have missed the batches from `serial` up to now. */
  lose(serial = 0): void {
    this.#batches.widenGap(serial, this.#host.recent.snapshot);
  }

  /** The member is back from an outage. A dial that began in the outage would only run into its deadline. */
  onReturn(): void {
    if (this.mode === 'unknown' && !this.link?.isOpen) this.#closeLink('return');
    else this.proceed();
  }

  /** The member has made its first subscription. */
  onSubscribed(): void {
    this.#hasSubscribed = true;
    this.#former = undefined;
    if (this.mode !== 'none') return;
    this.lose();
    this.#closeLink('first subscription');
  }

  /** Drops the link and all that waits. With `wantsNothing`, only what the member had subscribed to counts as lost. */
  close(wantsNothing: boolean, event: 'close' | 'no subscriptions' = 'close'): void {
    this.#giveUpWritten();
    if (wantsNothing && this.firstUnconfirmed > this.#batches.lastRouted) this.takeAll();
    else this.drop();
    this.#batches.clearGap();
    this.#closeLink(event);
  }

  override add(chunk: Uint8Array, serial: number): void {
    if (this.mode === 'routed') this.#batches.noteRouted(serial);
    super.add(chunk, serial);
  }

  override proceed(): void {
    if (this.#isAway) this.isSlow = true;
    super.proceed();
    this.isAwaited &&= !this.isEmpty;
    if (this.#host.isLeaving && this.isEmpty && !this.#batches.gap) this.#endLink();
  }

  onProgress(): void {
    this.#batches.noteHeard(this.mode === 'routed');
    if (this.#host.isLeaving) this.heardMs = this.#host.port.clock.now();
    this.proceed();
  }

  onReceipt(): void {
    this.#batches.noteReceipt();
  }

  onFrame({ kind, service, id, body }: Frame): boolean {
    this.#host.commit();
    if (kind === FRAME.message) return this.#onSignal(service, id, body);
    if (kind === FRAME.goodbye) this.link?.break('it is leaving');
    else if (kind === FRAME.refusal) this.link?.break('it takes no published messages');
    else return false;
    return true;
  }

  onExpired(): void {
    this.#endLink();
  }

  onBroken(why: string): void {
    const { port } = this.#host;
    // A dead member takes no links either, and its event may still be on its way.
    if (why === TAKES_NO_LINKS && port.members().includes(this.member) && this.#failures > 0) {
      this.close(true);
      return;
    }
    if (this.mode === 'routed') this.#former = { topics: this.#topics, prefixes: this.#prefixes };
    this.#doubtRoutes();
    this.#giveUpWritten();
    if (this.mode === 'unknown') this.#failingMs += Math.min(DIAL_MS, port.clock.now() - this.#dialMs);
    if (this.#failingMs >= OUTAGE_MS) this.#giveUpQueued(why);
    const pauseMs = backoffMs(REDIAL, ++this.#failures, port.random());
    this.#failingMs += pauseMs;
    this.#closeLink('break', pauseMs);
  }

  protected isReady(): boolean {
    const { link } = this;
    if (this.mode !== 'routed' || link?.unsentBytes !== 0) return false;
    if (this.#batches.needsReceipt(this.#host.wantedSerial)) {
      this.#batches.noteReceiptAsked();
      link.askForReceipt();
    }
    if (this.#batches.gap) this.#sendGap(link);
    return link.isOpen && link.unsentBytes === 0;
  }

  protected write({ chunk, serial }: Queued): void {
    this.#batches.noteWritten(serial);
    this.link?.send(SIGNAL.messages, 0, chunk);
  }

  protected onOverflow(serial: number): void {
    this.#hasOverflowed = true;
    this.lose(serial);
  }

  get #losses(): Loss[] {
    const { gap } = this.#batches;
    return gap ? lossesSince(gap.batches, gap.serial, this.#host.port.clock.now()) : [];
  }

  #subscribesTo(topic: string): boolean {
    return this.#host.routes.match(topic).includes(this);
  }

  #sendGap(link: TopicLink): void {
    const losses = this.#losses.filter(({ topic }) => topic === '' || this.#subscribesTo(topic));
    const body = concatBytes([Uint8Array.of(Number(this.#hasOverflowed)), encodeLosses(losses)]);
    this.#batches.clearGap();
    this.#hasOverflowed = false;
    if (losses.length > 0) link.send(SIGNAL.gap, wholeAge(Math.min(...losses.map(({ ageMs }) => ageMs))), body);
  }

  /**
   * The member may have sent a subscription that the broken link has lost. It reports a gap itself when its end closes,
   * but we may have skipped messages for it after that. So we owe it a gap for the topics that we have published since
   * its last record, and have not routed to it.
   */
  #doubtRoutes(): void {
    const serial = this.#batches.firstUnheard;
    if (serial === NONE) return;
    const unrouted = [...this.#host.recent.snapshot].filter(
      ([topic, batch]) => batch.serial >= serial && !this.#subscribesTo(topic),
    );
    if (unrouted.length === 0) return;
    if (this.#batches.gap) this.lose(serial);
    else this.#batches.widenGap(serial, new Map(unrouted));
  }

  #giveUpWritten(): void {
    const { written } = this.#batches;
    if (!written) return;
    const { first, last } = written;
    this.#batches.clearWritten();
    this.#host.onLoss(this, first, last);
    this.lose(first);
  }

  /** Without TCP, only a packet can tell the member of its gap. */
  #giveUpQueued(why: string): void {
    if (!this.isEmpty) this.lose(this.drop());
    const { gap } = this.#batches;
    if (!gap || gap.isNoticed) return;
    const message = `published messages do not reach ${JSON.stringify(this.member)}: ${why}`;
    this.#host.port.warn('HEARSAY_MESSAGES_UNSENT', this.member, message);
    void this.#host.notices.send(this.member, this.#losses).then((isNoticed) => {
      gap.isNoticed ||= isNoticed;
    });
  }

  /** Returns false for a signal that the member may not send in this mode. */
  #onSignal(signal: number, id: number, body: Uint8Array): boolean {
    switch (signal) {
      case SIGNAL.changes:
        return this.#applyChanges(body);
      case SIGNAL.sync:
        this.link?.send(SIGNAL.synced, id);
        return true;
      case SIGNAL.retire:
        this.#endLink();
        return true;
      case SIGNAL.ended:
        if (this.mode !== 'ending') return false;
        this.#closeLink('ended');
        return true;
      case SIGNAL.ready:
      case SIGNAL.none:
        // The member's answer to our dial may cross our SIGNAL.end, and is then ignored.
        if (this.mode !== 'unknown') return this.mode === 'ending';
        if (signal === SIGNAL.ready) this.#route();
        else if (this.#hasSubscribed) this.#closeLink('first subscription');
        else this.close(true, 'no subscriptions');
        return true;
      default:
        return false;
    }
  }

  #applyChanges(body: Uint8Array): boolean {
    const changes = parseChanges(body);
    for (const { topic, isPrefix, isWanted } of changes ?? []) {
      const known = isPrefix ? this.#prefixes : this.#topics;
      if (isWanted && !known.has(topic)) {
        known.add(topic);
        this.#host.routes.add(topic, isPrefix, this);
      } else if (!isWanted && known.delete(topic)) this.#host.routes.delete(topic, isPrefix, this);
    }
    return changes !== undefined && this.#topics.size + this.#prefixes.size <= TOPICS_MAX;
  }

  /** Keeps those of the waiting messages to which the member subscribes. */
  #route(): void {
    this.#take('subscriptions');
    this.#former = undefined;
    this.#failures = this.#failingMs = 0;
    for (const { chunk, serial } of this.takeAll()) {
      const all = [...messagesOf(chunk)];
      const wanted = all.filter((message) => this.#subscribesTo(topicOf(message)));
      if (wanted.length === 0) continue;
      this.push({ chunk: wanted.length === all.length ? chunk : concatBytes(wanted), serial });
      this.#batches.noteRouted(serial);
    }
    this.proceed();
  }

  #endLink(): void {
    if (!this.link?.isOpen || this.mode === 'ending') return;
    this.#take('end');
    this.link?.send(SIGNAL.end);
    this.#host.onProgress(this);
  }

  #take(event: OutletEvent): void {
    this.mode = OUTLET.transition(this.mode, event);
  }

  #closeLink(event: OutletEvent, pauseMs = 0): void {
    this.link?.close();
    this.link = undefined;
    this.#batches.clearWritten();
    this.#batches.noteHeard(false);
    this.#take(event);
    for (const known of [this.#topics, this.#prefixes])
      for (const topic of known) this.#host.routes.delete(topic, known === this.#prefixes, this);
    this.#topics = new Set();
    this.#prefixes = new Set();
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (pauseMs > 0) this.#setTimer(pauseMs, () => this.proceed());
    else this.#failures = this.#failingMs = 0;
    this.proceed();
  }

  #setTimer(ms: number, run: () => void): void {
    this.#cancelTimer = this.#host.port.clock.after(ms, () => {
      this.#cancelTimer = undefined;
      run();
    });
  }
}
