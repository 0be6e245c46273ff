import { within } from '../../core/util/deadline.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { SharedBudget } from '../../core/util/shared-budget.ts';
import { Confirmations, Flushes, type OnWait } from './confirmations.ts';
import type { Unrouted } from './last-messages.ts';
import type { GapNotices } from './notices.ts';
import { LocalOutlet, type Outlet } from './outlet.ts';
import type { TopicsPort } from './port.ts';
import { type Batch, lossesSince, RecentTopics } from './recent-topics.ts';
import { type RemoteHost, RemoteOutlet } from './remote-outlet.ts';
import { TopicIndex } from './topic-index.ts';
import { HEAD_BYTES_MAX, nameField, writeMessage } from './wire.ts';

/** The most members with subscriptions that a publisher serves. Each costs it a link. */
export const SUBSCRIBERS_MAX = 512;
/** The most that waits for all members together. A message counts once for each member, although they share it. */
export const PUBLISH_QUEUE_BYTES = 1024 * 1024 * 1024;
/** The messages of a task are collected in a buffer of this size, which fits into one record. */
const BUFFER_BYTES = 128 * 1024;
/** publish() waits this long for a member, ms. Then the member counts as slow, and only its own queue grows. */
const PATIENCE_MS = 250;
/** A loop that awaits publish() lets the event loop run after this many bytes. */
const YIELD_BYTES = 1024 * 1024;
/** A link opens only while the event loop runs. publish() waits for it once the loop has been held up this long, ms. */
const STARVED_MS = 100;
const DIALS_AT_ONCE = 64;
/** A member that joins this soon after a message, ms, may have subscribed before it. A later one reports its own gap. */
const RECENT_MS = 10_000;
/** After this long without a write, ms, a message is written before its promise resolves. */
const QUIET_MS = 1;
/** The members confirm a message this soon without a flush(), ms, so that a later fault does not count as its loss. */
const CONFIRM_MS = 1000;
export const SENT: Promise<void> = Promise.resolve();

/** Sends this member's messages to the members that subscribe to them (docs/internals/topics.md). */
export class Publisher implements RemoteHost {
  readonly port: TopicsPort;
  readonly budget: SharedBudget;
  readonly routes = new TopicIndex<Outlet>();
  readonly recent = new RecentTopics(this.routes);
  readonly flushes = new Flushes();
  readonly confirmations: Confirmations;
  readonly notices: GapNotices;
  serial = 0;
  wantedSerial = 0;
  isLeaving = false;
  readonly #local: LocalOutlet;
  readonly #outlets = new Map<string, RemoteOutlet>();
  /** The outlets by what they need, as onProgress() has found them. */
  readonly #takingEverything = new Set<RemoteOutlet>();
  readonly #holdingUp = new Set<Outlet>();
  readonly #wantingLinks = new Set<RemoteOutlet>();
  readonly #dialling = new Set<Outlet>();
  readonly #routed = new Set<Outlet>();
  /** Each message is written here once, however many members get it. */
  #buffer = new Uint8Array(BUFFER_BYTES);
  #end = 0;
  /** The outlets that get a part of the buffer. */
  #staged: Outlet[] = [];
  /** The batch that is being collected. */
  #batch: Batch | undefined;
  #committedMs = Number.NEGATIVE_INFINITY;
  #cancelConfirm: (() => void) | undefined;
  #isCheckPlanned = false;
  #isInTask = false;
  #bytesInTask = 0;
  /** The time of the first message since the event loop last ran, while a link is opening. */
  #busySinceMs: number | undefined;
  #wait: { readonly promise: Promise<void>; readonly end: () => void } | undefined;
  #nextPass: Promise<void> | undefined;
  #onProgress: (() => void) | undefined;

  constructor(port: TopicsPort, notices: GapNotices, queueBytes = PUBLISH_QUEUE_BYTES) {
    this.notices = notices;
    this.port = port;
    this.budget = new SharedBudget(queueBytes);
    this.confirmations = new Confirmations(port.clock);
    this.#local = new LocalOutlet(this);
  }

  /**
   * Copies a message with a valid topic. Resolves when the next may follow. Throws ERR_TOPIC_LIMIT. `onStaged` gets the
   * message's subscribers, before any outlet has it.
   */
  publish(
    topic: string,
    data: Uint8Array,
    isForSelf: boolean,
    leaf?: string,
    onStaged?: (subscribers: readonly Outlet[]) => void,
  ): Promise<void> {
    if (this.#routed.size > SUBSCRIBERS_MAX)
      throw new HearsayError(
        'ERR_TOPIC_LIMIT',
        `publish: more than ${SUBSCRIBERS_MAX} members have subscriptions; use broadcast()`,
      );
    const origin = leaf === undefined ? undefined : nameField(leaf);
    const bytes = HEAD_BYTES_MAX + (origin?.length ?? 0) + data.length;
    if (this.#end + bytes > this.#buffer.length) this.commit();
    if (!this.#isCheckPlanned) {
      this.#isCheckPlanned = true;
      void SENT.then(this.#commitIfQuiet);
    }
    if (!this.#isInTask) {
      this.#isInTask = true;
      this.port.afterTask(this.#endTask);
    }
    this.#batch ??= { serial: ++this.serial, atMs: this.port.clock.now() };
    const subscribers = this.recent.note(topic, this.#batch);
    if (subscribers.length > 0 || this.#takingEverything.size > 0 || isForSelf) {
      if (bytes > this.#buffer.length) this.#buffer = new Uint8Array(bytes);
      const start = this.#end;
      this.#end = writeMessage(this.#buffer, start, topic, data, origin);
      for (const outlet of subscribers) this.#stage(outlet, start);
      if (this.#takingEverything.size > 0) for (const outlet of this.#takingEverything) this.#stage(outlet, start);
      if (isForSelf) this.#stage(this.#local, start);
      onStaged?.(subscribers);
      // A long message gets a chunk of its own, because its listeners get that memory without a copy.
      if (bytes > BUFFER_BYTES) this.commit();
    }
    this.#bytesInTask += bytes;
    const starvesLinks = this.#takingEverything.size > 0 && this.#starvesLinks(this.#batch?.atMs);
    if (this.#holdingUp.size > 0) return this.#waitForOutlets();
    return this.#bytesInTask < YIELD_BYTES && !starvesLinks ? SENT : this.#yield();
  }

  /** Lets the outlets whose links are opening hold up a program that computes between its messages. */
  #starvesLinks(nowMs = this.port.clock.now()): boolean {
    if (this.#busySinceMs === undefined) {
      this.#busySinceMs = nowMs;
      this.port.clock.soon(() => {
        this.#busySinceMs = undefined;
      });
    }
    if (nowMs - this.#busySinceMs < STARVED_MS) return false;
    for (const outlet of this.#takingEverything) {
      outlet.isAwaited = true;
      this.onProgress(outlet);
    }
    return true;
  }

  /** Like publish(), but resolves with the members that may lack the message, once all others have confirmed it. */
  publishConfirmed(
    topic: string,
    data: Uint8Array,
    isForSelf: boolean,
    leaf?: string,
    onWait?: OnWait,
  ): Promise<readonly string[]> {
    let lost: Promise<readonly string[]> | undefined;
    const sent = this.publish(topic, data, isForSelf, leaf, (subscribers) => {
      const unrouted = [...this.#takingEverything].filter(
        (one) => !(this.port.isAway(one.member) && one.didNotWant(topic)),
      );
      const receivers = new Set([...subscribers, ...unrouted, ...(isForSelf ? [this.#local] : [])]);
      if (receivers.size === 0) return;
      this.wantedSerial = this.serial;
      lost = this.port.clock.during(this.confirmations.wait(receivers, topic, this.serial, onWait));
    });
    return lost ?? sent.then(() => []);
  }

  commit(): void {
    const batch = this.#batch;
    if (!batch) return;
    this.#batch = undefined;
    batch.atMs = this.port.clock.now();
    if (this.#end > 0) this.#distribute(batch.serial);
    this.#committedMs = this.port.clock.now();
  }

  /** Resolves with the members that may lack a batch after `since`, once all others have confirmed theirs. */
  flush(since: number, signal?: AbortSignal): Promise<string[]> {
    this.#confirm();
    const outlets = [this.#local, ...this.#outlets.values()];
    return this.port.clock.during(this.flushes.wait(outlets, since, this.serial, signal));
  }

  readonly #confirm = (): void => {
    this.commit();
    this.#cancelConfirm?.();
    this.#cancelConfirm = undefined;
    this.wantedSerial = this.serial;
    for (const outlet of this.#routed) if (outlet.firstUnconfirmed <= this.serial) outlet.proceed();
  };

  #distribute(serial: number): void {
    this.#cancelConfirm ??= this.port.clock.after(CONFIRM_MS, this.#confirm);
    const buffer = this.#buffer;
    const end = this.#end;
    const staged = this.#staged;
    // A chunk may wait for long, so it must not keep much more memory alive than it is counted for.
    const isGivenAway = 2 * end >= buffer.length;
    let whole = isGivenAway ? buffer.subarray(0, end) : undefined;
    if (isGivenAway) this.#buffer = new Uint8Array(BUFFER_BYTES);
    this.#end = 0;
    this.#staged = [];
    for (const outlet of staged) {
      const { ranges } = outlet;
      const isWhole = ranges[0] === 0 && ranges[1] === end;
      if (isWhole) whole ??= buffer.slice(0, end);
      const chunk = isWhole && whole ? whole : gather(buffer, end, ranges);
      ranges.length = 0;
      outlet.add(chunk, serial);
    }
    this.confirmations.distributed = serial;
    // This asks for the receipts.
    if (serial <= this.wantedSerial) for (const outlet of staged) outlet.proceed();
  }

  onJoin(member: string): void {
    if (this.#outlets.has(member)) return;
    this.commit();
    const outlet = new RemoteOutlet(this, member);
    this.#outlets.set(member, outlet);
    if (this.port.clock.now() - this.#committedMs < RECENT_MS) outlet.lose();
    outlet.proceed();
  }

  onAway(member: string): void {
    this.#excuse(member);
    this.#outlets.get(member)?.proceed();
  }

  /** A crash breaks the link before it is reported, and meanwhile the messages of all topics wait for the member. */
  #excuse(member: string): void {
    const outlet = this.#outlets.get(member);
    if (outlet) this.confirmations.excuse(outlet, outlet.didNotWant);
  }

  onReturn(member: string): void {
    this.commit();
    this.#outlets.get(member)?.onReturn();
  }

  onGone(member: string, hasLeft: boolean): void {
    this.commit();
    this.#excuse(member);
    const outlet = this.#outlets.get(member);
    this.#outlets.delete(member);
    outlet?.close(hasLeft);
  }

  onSubscribed(member: string): void {
    this.commit();
    this.#outlets.get(member)?.onSubscribed();
  }

  onLoss(outlet: Outlet, first: number, last: number): void {
    this.flushes.onLoss(outlet.member, first, last);
    this.confirmations.onLoss(outlet, first, last);
  }

  onProgress(outlet: Outlet): void {
    this.flushes.onProgress(outlet);
    this.confirmations.onProgress(outlet);
    setMembership(this.#holdingUp, outlet, outlet.holdsUpPublisher);
    if (this.#holdingUp.size === 0) this.#wait?.end();
    if (!(outlet instanceof RemoteOutlet)) return;
    setMembership(this.#takingEverything, outlet, outlet.takesEverything);
    setMembership(this.#routed, outlet, outlet.mode === 'routed');
    setMembership(this.#dialling, outlet, outlet.link?.isOpen === false);
    setMembership(this.#wantingLinks, outlet, outlet.wantsLink);
    for (const next of this.#wantingLinks) {
      if (this.#dialling.size >= DIALS_AT_ONCE) break;
      this.#wantingLinks.delete(next);
      this.#dialling.add(next);
      next.dial();
    }
    this.#onProgress?.();
  }

  /**
   * Sends what waits and ends the links. It gives up after `limitMs`, or when nobody has taken anything for half of
   * that. Resolves with the members that may lack messages.
   */
  async leave(limitMs: number): Promise<string[]> {
    const { clock } = this.port;
    const unsettled = (): RemoteOutlet[] => [...this.#outlets.values()].filter(({ isSettled }) => !isSettled);
    const beganMs = clock.now();
    this.#confirm();
    this.isLeaving = true;
    for (const outlet of this.#outlets.values()) outlet.proceed();
    const settled = new Promise<void>((resolve) => {
      this.#onProgress = () => unsettled().length === 0 && resolve();
      this.#onProgress();
    });
    for (let waitMs = limitMs / 2; waitMs > 0 && !(await within(clock, Math.ceil(waitMs), settled)); ) {
      const heardMs = Math.max(...unsettled().map((outlet) => outlet.heardMs));
      waitMs = Math.floor(Math.min(beganMs + limitMs, heardMs + limitMs / 2) - clock.now());
    }
    this.#onProgress = undefined;
    this.#wait?.end();
    const owed = unsettled().filter(({ firstOwed }) => firstOwed <= this.serial);
    const members = owed.map(({ member }) => member);
    if (members.length === 0) return members;
    const first = Math.min(...owed.map(({ firstOwed }) => firstOwed));
    await this.notices.sendLast(members, lossesSince(this.recent.snapshot, first, clock.now()));
    return members;
  }

  /** For a member that stops or exits: writes what its links take, and returns the messages that wait for a link. */
  unrouted(): Unrouted[] {
    this.commit();
    const waiting = this.isLeaving ? [] : [...this.#takingEverything];
    return waiting
      .filter(({ mode, isEmpty, member }) => mode === 'unknown' && !isEmpty && !this.port.isAway(member))
      .map(({ member, waiting: chunks }) => ({ member, chunks }));
  }

  stop(): void {
    this.commit();
    this.#local.flush();
    this.#wantingLinks.clear();
    for (const member of [...this.#outlets.keys()]) this.onGone(member, false);
    this.#cancelConfirm?.();
    this.#wait?.end();
  }

  /** Runs before the caller's `await` continues. The task may last for long after that, or end the process. */
  readonly #commitIfQuiet = (): void => {
    this.#isCheckPlanned = false;
    if (this.#batch && this.port.clock.now() - this.#committedMs >= QUIET_MS) this.commit();
  };

  readonly #endTask = (): void => {
    this.commit();
    this.#isInTask = false;
    this.#bytesInTask = 0;
  };

  /** Gives the outlet the buffer's last message, once, even if several of its subscriptions match. */
  #stage(outlet: Outlet, start: number): void {
    const { ranges } = outlet;
    if (ranges.length === 0) this.#staged.push(outlet);
    if (ranges.length > 0 && (ranges[ranges.length - 1] as number) >= start) ranges[ranges.length - 1] = this.#end;
    else ranges.push(start, this.#end);
  }

  #waitForOutlets(): Promise<void> {
    if (this.#wait) return this.#wait.promise;
    const { clock } = this.port;
    let resolve: () => void;
    const promise = new Promise<void>((settle) => {
      resolve = settle;
    });
    const end = (): void => {
      cancel();
      for (const outlet of this.#holdingUp) outlet.isSlow = true;
      this.#holdingUp.clear();
      this.#wait = undefined;
      resolve();
    };
    const cancel = clock.after(PATIENCE_MS, end);
    this.#wait = { promise, end };
    return clock.during(promise);
  }

  #yield(): Promise<void> {
    const { clock } = this.port;
    this.#nextPass ??= clock.during(
      new Promise((resolve) =>
        this.port.afterTask(() =>
          clock.soon(() => {
            this.#nextPass = undefined;
            resolve();
          }),
        ),
      ),
    );
    return this.#nextPass;
  }
}

function setMembership<T>(set: Set<T>, item: T, isMember: boolean): void {
  if (isMember) set.add(item);
  else set.delete(item);
}

/** Copies these ranges (start, end, start, end, ...) into one chunk. The bytes from `free` on may be overwritten. */
function gather(bytes: Uint8Array, free: number, ranges: readonly number[]): Uint8Array {
  const length = ranges.reduce((sum, offset, i) => (i % 2 === 0 ? sum - offset : sum + offset), 0);
  if (free + length <= bytes.length) {
    // For short messages, a view of each range costs more than a second copy.
    for (let i = 0, at = free; i < ranges.length; i += 2) {
      bytes.copyWithin(at, ranges[i] as number, ranges[i + 1]);
      at += (ranges[i + 1] as number) - (ranges[i] as number);
    }
    return bytes.slice(free, free + length);
  }
  const chunk = new Uint8Array(length);
  for (let i = 0, at = 0; i < ranges.length; i += 2) {
    const part = bytes.subarray(ranges[i], ranges[i + 1]);
    chunk.set(part, at);
    at += part.length;
  }
  return chunk;
}
