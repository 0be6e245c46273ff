import { FRAME, type Frame } from '../calls/frames.ts';
import { TAKES_NO_LINKS } from '../calls/link-port.ts';
import { backoffMs } from '../util/backoff.ts';
import { concatBytes } from '../util/bytes.ts';
import { errorMessage } from '../util/error-message.ts';
import { Outlet, type OutletHost } from './outlet.ts';
import { TOPICS_MAX, type TopicIndex } from './topic-index.ts';
import { TopicLink, type TopicLinkOwner } from './topic-link.ts';
import { messagesOf, NOTICE, parseChanges, SIGNAL, startOfTopic, topicOf } from './wire.ts';

/** A link that has not opened after this many ms is dialled again, which is faster than waiting for TCP's backoff. */
const DIAL_MS = 3000;
const REDIAL = { firstMs: 50, maxMs: 5000 };
/** When no link has opened for this long, ms, the waiting messages are dropped. */
const UNREACHABLE_MS = 5000;
const NEVER = Number.NEGATIVE_INFINITY;

/**
 * - `unknown`: we do not have the member's subscriptions, so all messages wait for it.
 * - `routed`: its link is open, and it gets what it subscribes to.
 * - `ending`: like `unknown`, while the old link is being closed without a loss.
 * - `none`: it has no subscriptions, and no link.
 * - `legacy`: it is of an older release, and gets everything as reliable messages.
 */
export type Mode = 'unknown' | 'routed' | 'ending' | 'none' | 'legacy';

export interface RemoteHost extends OutletHost {
  readonly routes: TopicIndex<Outlet>;
  /** When the last message was published. */
  readonly publishedMs: number;
  readonly isLeaving: boolean;
  /** Passes the messages of this task to their outlets. */
  flush(): void;
}

/** The outlet to another member: its link, its subscriptions, and the gap that we owe it. */
export class RemoteOutlet extends Outlet implements TopicLinkOwner {
  mode: Mode = 'unknown';
  link: TopicLink | undefined;
  readonly #host: RemoteHost;
  readonly #topics = new Set<string>();
  readonly #prefixes = new Set<string>();
  /** When the latest message was published that the member may have missed, and was not told of on a link. */
  #lostMs = NEVER;
  #noticedMs = NEVER;
  #hasOverflowed = false;
  /** True when the member has subscribed since this link was dialled, so that SIGNAL.none is outdated. */
  #hasSubscribed = false;
  /** True once this link may have carried a message. A key rotation can end it before that. */
  #hasRouted = false;
  #failures = 0;
  #firstDialMs = 0;
  /** Cancels the deadline of a dial, or the pause before the next. */
  #cancelTimer: (() => void) | undefined;
  #isSendingReliably = false;

  constructor(host: RemoteHost, member: string) {
    super(host, member);
    this.#host = host;
  }

  get takesEverything(): boolean {
    return this.mode !== 'routed' && this.mode !== 'none';
  }

  get wantsLink(): boolean {
    return this.mode === 'unknown' && !this.link && !this.#cancelTimer && !this.isSettled;
  }

  /** True when the member has all its messages and gaps, and no link. */
  get isSettled(): boolean {
    return this.isEmpty && this.#lostMs === NEVER && !this.link && !this.#isSendingReliably;
  }

  dial(): void {
    const { clock, links } = this.#host.port;
    const link = TopicLink.dial(links, this.member, this);
    this.link = link;
    this.#hasSubscribed = false;
    if (this.#failures === 0) this.#firstDialMs = clock.now();
    this.#setTimer(DIAL_MS, () => link.isOpen || link.break('no link opens'));
  }

  /** Notes that the member may have missed any message so far. */
  lose(): void {
    this.#lostMs = this.#host.publishedMs;
  }

  /** The member has made its first subscription. */
  onSubscribed(): void {
    this.#hasSubscribed = true;
    if (this.mode !== 'none') return;
    this.lose();
    this.#closeLink('unknown');
  }

  /** Drops the link and all that waits. */
  close(): void {
    this.takeAll();
    this.#lostMs = NEVER;
    this.#closeLink('none');
  }

  override proceed(): void {
    super.proceed();
    if (this.#host.isLeaving && this.isEmpty && this.#lostMs === NEVER) this.#endLink();
  }

  onProgress(): void {
    this.proceed();
  }

  onFrame({ kind, service, id, body }: Frame): boolean {
    this.#host.flush();
    if (kind === FRAME.goodbye) this.link?.break('it is leaving');
    else if (kind === FRAME.refusal) {
      this.#lostMs = NEVER;
      this.#closeLink('legacy');
    } else if (kind !== FRAME.message) return false;
    else if (service === SIGNAL.changes) return this.#applyChanges(body);
    else if (service === SIGNAL.sync) this.link?.send(SIGNAL.synced, id);
    else if (service === SIGNAL.retire) this.#endLink();
    else if (service === SIGNAL.ended && this.mode === 'ending') this.#closeLink('unknown');
    else if (this.mode === 'ending') return service === SIGNAL.ready || service === SIGNAL.none;
    else if (service === SIGNAL.ready && this.mode === 'unknown') this.#route();
    else if (service !== SIGNAL.none || this.mode !== 'unknown') return false;
    else if (this.#hasSubscribed) this.#closeLink('unknown');
    else this.close();
    return true;
  }

  onExpired(): void {
    this.#endLink();
  }

  onBroken(why: string): void {
    const { port } = this.#host;
    const hasNoTopics = why === TAKES_NO_LINKS;
    const isUnreachable = this.mode === 'unknown' && port.clock.now() - this.#firstDialMs >= UNREACHABLE_MS;
    if (this.#hasRouted) {
      this.#firstDialMs = port.clock.now();
      this.lose();
    } else if (hasNoTopics) {
      this.close();
      return;
    } else if (isUnreachable && this.takeAll().length > 0) this.lose();
    if (isUnreachable) this.#reportUnreachable(why);
    this.#closeLink('unknown', backoffMs(REDIAL, ++this.#failures, port.random()));
  }

  protected isReady(): boolean {
    if (this.mode === 'legacy') return !this.#isSendingReliably;
    if (this.mode === 'routed' && this.link?.unsentBytes === 0 && this.#lostMs > NEVER) this.#sendGap(this.link);
    return this.mode === 'routed' && this.link?.unsentBytes === 0;
  }

  protected write(chunk: Uint8Array): void {
    if (this.link) this.link.send(SIGNAL.messages, 0, chunk);
    else void this.#sendReliably(chunk);
  }

  protected onOverflow(): void {
    this.#hasOverflowed = true;
    if (this.mode !== 'legacy') this.lose();
  }

  #sendGap(link: TopicLink): void {
    const ageMs = Math.min(2 ** 32 - 1, Math.floor(this.#host.port.clock.now() - this.#lostMs));
    const body = Uint8Array.of(Number(this.#hasOverflowed));
    this.#lostMs = NEVER;
    this.#hasOverflowed = false;
    link.send(SIGNAL.gap, ageMs, body);
  }

  /** Without TCP, only a packet can tell the member of its gap. */
  #reportUnreachable(why: string): void {
    const { port } = this.#host;
    const lostMs = this.#lostMs;
    if (lostMs <= this.#noticedMs) return;
    this.#warnOfLoss(why);
    void port.notify([this.member], NOTICE.gap).then((silent) => {
      if (silent.length === 0) this.#noticedMs = lostMs;
    });
  }

  #warnOfLoss(why: string): void {
    this.#host.port.warn(
      'HEARSAY_MESSAGES_UNSENT',
      this.member,
      `published messages do not reach ${JSON.stringify(this.member)}: ${why}`,
    );
  }

  async #sendReliably(chunk: Uint8Array): Promise<void> {
    const { port } = this.#host;
    this.#isSendingReliably = true;
    const sent = Array.from(messagesOf(chunk), (message) =>
      port.sendReliable(this.member, message.subarray(startOfTopic(message, 0))),
    );
    for (const result of await Promise.allSettled(sent)) {
      if (result.status === 'rejected') this.#warnOfLoss(errorMessage(result.reason));
      else if (!result.value) this.close();
    }
    this.#isSendingReliably = false;
    this.proceed();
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
    this.mode = 'routed';
    this.#hasRouted = true;
    this.#failures = 0;
    for (const chunk of this.takeAll()) {
      const all = [...messagesOf(chunk)];
      const wanted = all.filter((message) => this.#host.routes.match(topicOf(message)).includes(this));
      if (wanted.length > 0) this.push(wanted.length === all.length ? chunk : concatBytes(wanted));
    }
    this.proceed();
  }

  #endLink(): void {
    if (!this.link?.isOpen || this.mode === 'ending') return;
    this.mode = 'ending';
    this.link?.send(SIGNAL.end);
    this.#host.onProgress(this);
  }

  #closeLink(mode: Mode, pauseMs = 0): void {
    this.link?.close();
    this.link = undefined;
    this.#hasRouted = false;
    this.mode = mode;
    for (const known of [this.#topics, this.#prefixes]) {
      for (const topic of known) this.#host.routes.delete(topic, known === this.#prefixes, this);
      known.clear();
    }
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (pauseMs > 0) this.#setTimer(pauseMs, () => this.proceed());
    else this.#failures = 0;
    this.proceed();
  }

  #setTimer(ms: number, run: () => void): void {
    this.#cancelTimer = this.#host.port.clock.after(ms, () => {
      this.#cancelTimer = undefined;
      run();
    });
  }
}
