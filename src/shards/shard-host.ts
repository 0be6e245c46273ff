import { Claims, LEASED_STABLE_MS, STABLE_MS } from './claims.ts';
import type { Context } from './context.ts';
import { type Callbacks, Copies, type Copy, RETRY_MS } from './copies.ts';
import { Handoffs } from './handoff.ts';
import { type HostRecord, SINGLETON, STAGE, shardOfKey } from './hosts.ts';
import { type Contacts, Lease } from './lease.ts';
import { type Control, encodeResult, RESULT, type StatusReply } from './messages.ts';
import type { Drained, ShardCall } from './types.ts';

/** Shards that one host hands over at a time. Only these are paused. */
export const HANDOFFS_MAX = 4;
/** Calls of `gain` at a time, for shards that no other host offers. */
const OPENINGS_MAX = 32;

export interface HostSettings {
  /** SINGLETON for a singleton. */
  readonly count: number;
  readonly quorum: number;
  readonly callbacks: Callbacks;
}

/** What the hosts of all names on one member share. */
export interface SharedByHosts {
  readonly contacts: Contacts;
  isInformed(): boolean;
}

/** One member as a host of one name. After each change it compares what it has with what it should have. */
export class ShardHost {
  readonly copies: Copies;
  readonly #context: Context;
  readonly #quorum: number;
  readonly #handoffs: Handoffs;
  readonly #claims: Claims;
  readonly #lease: Lease;
  readonly #running = { handoffs: 0, openings: 0 };
  #isPlanned = false;
  #cancelTimer: (() => void) | undefined;
  #hadQuorum = false;
  #isMismatchReported = false;
  #drained: Promise<Drained> | undefined;
  #onEmpty: (() => void) | undefined;
  /** The time for draining is over. */
  #isOverdue = false;

  constructor(context: Context, { count, quorum, callbacks }: HostSettings, { contacts, isInformed }: SharedByHosts) {
    const { clock, hosts, port } = context;
    const hasQuorum = (): boolean => this.#mayServe;
    this.#context = context;
    this.#quorum = quorum;
    this.copies = new Copies(context, callbacks, () => this.#wake());
    this.#handoffs = new Handoffs(context, this.copies, hasQuorum);
    this.#claims = new Claims(context, this.copies, {
      hasQuorum,
      isInformed,
      stableMs: quorum > 1 ? LEASED_STABLE_MS : STABLE_MS,
    });
    this.#lease = new Lease(context, contacts, quorum, () => this.hasQuorum !== this.#hadQuorum && this.#wake());
    hosts.onChange = () => this.#wake();
    // A host whose clock is behind must not pass for older than the hosts that it knows.
    const since = Math.max(clock.wallMs(), (hosts.view.all.at(-1)?.since ?? 0) + 1);
    context.announce({ life: port.life, stage: STAGE.host, since, count });
  }

  get isMismatched(): boolean {
    return this.#context.hosts.view.count !== this.#context.record.count;
  }

  get hasQuorum(): boolean {
    return this.#context.hosts.view.hosts.length >= this.#quorum && !this.isMismatched && !this.#lease.isLost;
  }

  /** False also while a host that was blocked renews its lease. */
  get #mayServe(): boolean {
    return this.hasQuorum && this.#lease.isValid;
  }

  /** Runs a call, or says where to try. */
  call(call: ShardCall, reply: (result: Uint8Array) => void): void {
    const id = shardOfKey(call.key, this.#context.record.count);
    const copy = this.copies.get(id);
    if (copy?.phase === 'open' && !copy.isSuspended && this.#mayServe) this.copies.answer(copy, call, reply);
    else if (this.hasQuorum) reply(encodeResult(RESULT.moved, this.#hint(id)));
    else reply(encodeResult(this.isMismatched ? RESULT.moved : RESULT.noQuorum, ''));
  }

  /** Answers a control message. */
  async control(from: string, sender: HostRecord, control: Control, state: Uint8Array): Promise<object> {
    if (control.what === 'survey') return this.#claims.report(control);
    if (control.what === 'status') return this.#status(control.digest);
    const verdict = await this.#handoffs.take(from, sender, control, state);
    this.#wake();
    return { verdict };
  }

  #status(digest: number): StatusReply {
    const { hosts } = this.#context;
    const copies = this.copies.all().map(({ id, phase }) => [id, phase] as const);
    return { digest: hosts.view.digest, hasQuorum: this.hasQuorum, hosts: hosts.differingFrom(digest), copies };
  }

  /** Hands all shards over, and takes no more. Of several calls, the earliest timeout counts. */
  drain(timeoutMs: number): Promise<Drained> {
    const context = this.#context;
    this.#drained ??= new Promise((resolve) => {
      const { counters } = context;
      const { handedOver, dropped } = counters;
      this.#onEmpty = () => {
        this.#onEmpty = undefined;
        resolve({ handedOver: counters.handedOver - handedOver, dropped: counters.dropped - dropped });
      };
      context.announce({ ...context.record, stage: STAGE.draining });
    });
    const giveUp = (): void => {
      this.#isOverdue = true;
      this.#wake();
    };
    if (timeoutMs > 0) void this.#drained.then(context.after(timeoutMs, giveUp));
    return this.#drained;
  }

  stop(): void {
    this.#context.counters.dropped += this.copies.size;
    this.copies.stop();
    this.#onEmpty?.();
  }

  /** The host that a caller should try next. */
  #hint(id: number): string {
    const { hosts, port } = this.#context;
    const { view } = hosts;
    if (this.copies.get(id) || this.#claims.claiming.has(id)) return port.node;
    const target = view.target(id)?.name;
    if (target !== undefined && target !== port.node) return target;
    return (view.host(this.#claims.owners.get(id) ?? '') ?? view.predecessor(id, port.node))?.name ?? '';
  }

  #wake(): void {
    if (this.#isPlanned || this.#context.isStopped) return;
    this.#isPlanned = true;
    this.#context.clock.soon(() => this.#pass());
  }

  #pass(): void {
    const context = this.#context;
    this.#isPlanned = false;
    if (context.isStopped) return;
    this.#lease.renew();
    const nowMs = context.clock.now();
    const { hasQuorum } = this;
    this.#report(hasQuorum);
    let dueMs = Number.POSITIVE_INFINITY;
    for (const copy of this.copies.all()) dueMs = Math.min(dueMs, this.#advance(copy, nowMs, hasQuorum) ?? dueMs);
    if (hasQuorum) dueMs = Math.min(dueMs, this.#claim(nowMs) ?? dueMs);
    if (this.copies.size === 0) this.#onEmpty?.();
    this.#cancelTimer?.();
    if (dueMs < Number.POSITIVE_INFINITY)
      this.#cancelTimer = context.after(Math.ceil(dueMs - nowMs), () => this.#wake());
  }

  /** Starts what a copy needs next. Returns the time at which to look again, if only time is missing. */
  #advance(copy: Copy, nowMs: number, hasQuorum: boolean): number | undefined {
    const { copies } = this;
    const { hosts, port, record } = this.#context;
    if (!copies.has(copy)) return undefined;
    if (!hasQuorum && !copy.isSuspended) {
      copy.isSuspended = true;
      copy.tenure?.abort.abort();
    }
    const isDraining = record.stage === STAGE.draining;
    if (this.#isOverdue || (isDraining && (!hosts.view.hasTakers || this.isMismatched))) {
      this.#discard(copy);
      return undefined;
    }
    if (copy.isBusy) return undefined;
    if (copy.isSuspended && copy.phase === 'packed') copy.phase = 'doubt';
    if (copy.phase === 'doubt') {
      // Without a quorum no claim can decide it before this host goes, so another host keeps it.
      if (isDraining && !hasQuorum) this.#give(copy);
      return undefined;
    }
    if (copy.isSuspended) {
      void this.#work(copy, copies.close(copy));
      return undefined;
    }
    const target = hosts.view.target(copy.id)?.name ?? port.node;
    const isElsewhere = target !== port.node;
    if (isElsewhere && (isDraining || nowMs >= copy.stayUntilMs)) {
      // An open shard keeps serving while its target is suspected.
      if (copy.phase === 'packed' || port.member(target)?.isSuspect === false) this.#give(copy);
      return undefined;
    }
    if (copy.phase === 'packed') {
      if (nowMs < copy.openAfterMs) return copy.openAfterMs;
      this.#open(copy);
    }
    return isElsewhere ? copy.stayUntilMs : undefined;
  }

  #give(copy: Copy): void {
    if (this.#running.handoffs < HANDOFFS_MAX) void this.#work(copy, this.#handoffs.give(copy), 'handoffs');
  }

  #open(copy: Copy): void {
    if (this.#running.openings >= OPENINGS_MAX) return;
    const opening = this.copies.open(copy).then((isOpen) => {
      if (!isOpen) copy.openAfterMs = this.#context.clock.now() + RETRY_MS;
    });
    void this.#work(copy, opening, 'openings');
  }

  /** Ends a copy that no other host will take. An open one still gets its `lose`. */
  #discard(copy: Copy): void {
    if (copy.phase === 'open' && !copy.isBusy) void this.#work(copy, this.copies.close(copy));
    else if (this.#isOverdue && copy.phase !== 'closing') this.copies.drop(copy, 'the drain timed out');
    else if (!copy.isBusy) this.copies.drop(copy, 'no other host is left');
  }

  async #work(copy: Copy, task: Promise<void>, kind?: 'handoffs' | 'openings'): Promise<void> {
    copy.isBusy = true;
    if (kind) this.#running[kind]++;
    await task;
    copy.isBusy = false;
    if (kind) this.#running[kind]--;
    this.#wake();
  }

  /** Starts a claim, or returns when one may start. */
  #claim(nowMs: number): number | undefined {
    const { dueMs } = this.#claims;
    if (dueMs > nowMs) return dueMs;
    const ids = this.#claims.wanted();
    if (ids.length > 0) void this.#claims.run(ids).then(() => this.#wake());
    return undefined;
  }

  #report(hasQuorum: boolean): void {
    const context = this.#context;
    const { isMismatched } = this;
    if (isMismatched && !this.#isMismatchReported) context.warn('HEARSAY_SHARD_COUNT', 'count', this.mismatch);
    else if (this.#hadQuorum && !hasQuorum && context.record.stage === STAGE.host) {
      const message = `this host no longer reaches a quorum of ${this.#quorum} hosts; it has stopped serving`;
      context.warn('HEARSAY_NO_QUORUM', 'quorum', message);
    }
    this.#isMismatchReported = isMismatched;
    this.#hadQuorum = hasQuorum;
  }

  /** Says why a host that is mismatched takes no part. */
  get mismatch(): string {
    const { hosts, record } = this.#context;
    const text = (count: number | undefined): string => (count === SINGLETON ? 'a singleton' : `count ${count}`);
    const oldest = JSON.stringify(hosts.view.all[0]?.name);
    return `this host has ${text(record.count)}, and the oldest host ${oldest} has ${text(hosts.view.count)}; it takes no part`;
  }
}
