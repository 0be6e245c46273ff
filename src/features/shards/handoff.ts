import { backoffMs } from '../../core/util/backoff.ts';
import type { Context } from './context.ts';
import { type Copies, type Copy, RETRY_MS } from './copies.ts';
import { DEPOSIT_HOSTS, type Deposit } from './deposits.ts';
import type { Host } from './hosts.ts';
import { encodeControl, isOfferReply, type Offer, type OfferOutcome, SHARD_STATE_BYTES_MAX } from './messages.ts';
import type { Presence } from './presence.ts';
import { CONDITION, Receiver } from './receiver.ts';

/** The pause between two offers of a shard, and the total time for which refused offers are retried, ms. */
const OFFER_PAUSE = { firstMs: 100, maxMs: 400 };
const REFUSALS_MS = 3000;
/**
 * The backoff before a refused shard is offered again. It doubles after each refusal, because each
 * attempt closes the shard and calls `lose`.
 */
const STAY = { firstMs: RETRY_MS, maxMs: 60_000 };
/**
 * If a handoff waits this long (ms) for the shard's running calls to finish, the concurrency limit (HandoffWindow) is
 * raised, so that another handoff can start.
 */
const SLOW_CALLS_MS = 250;
/** A drain gives up an offer when the receiver has been silent for this long, ms. */
const SILENCE_MS = 5000;
/**
 * The assumed speed of a slow link. The transfer time of the offered state at this speed is added to SILENCE_MS, so
 * that a long transfer is not mistaken for silence.
 */
const SLOW_BYTES_PER_MS = 1000;

/** What handoffs need from their host. */
export interface HandoffPort {
  /** Makes the host recheck where its copies belong. With `isForAll`, any copy's destination may have changed. */
  wake(isForAll: boolean): void;
  onHandedOver(id: number, receiver: string): void;
}

/**
 * The minimum, initial and maximum number of concurrent handoffs of one host. Shards that wait for their handoff keep
 * serving.
 */
const HANDOFFS_MIN = 4;
const HANDOFFS_FIRST = 8;
export const HANDOFFS_MAX = 64;
/** The window of concurrent handoffs stops growing when their states have this total size, bytes. */
const WINDOW_BYTES = 64 * 1024 * 1024;
/** A handoff is congested when it takes longer than both CONGESTED_MS and CONGESTED_FACTOR times the fastest one. */
const CONGESTED_MS = 2500;
const CONGESTED_FACTOR = 1.5;

/**
 * Limits the number of concurrent handoffs, like a congestion window. The limit doubles with each round of handoffs, so
 * that slow callbacks run in parallel. It shrinks when handoffs queue behind each other (for example on a small
 * database pool), because more concurrency would then only cause timeouts.
 */
class HandoffWindow {
  size = HANDOFFS_FIRST;
  #fastestMs = Number.POSITIVE_INFINITY;

  grow(): void {
    this.size = Math.min(HANDOFFS_MAX, this.size + 1);
  }

  /**
   * Adjusts the window after a successful handoff. `tookMs` is the time from the start of closing the shard (the `lose`
   * callback) until the new host accepted it.
   */
  onAccepted(tookMs: number, stateBytes: number): void {
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    const isCongested = tookMs > Math.max(CONGESTED_MS, CONGESTED_FACTOR * this.#fastestMs);
    if (isCongested || stateBytes * this.size > WINDOW_BYTES) this.size = Math.max(HANDOFFS_MIN, this.size - 1);
    else this.grow();
  }
}

/** Moves copies to other hosts. Each receiver has its own queue, so one that is stuck delays no other. */
export class Handoffs {
  readonly #context: Context;
  readonly #copies: Copies;
  readonly #presence: Presence;
  readonly #port: HandoffPort;
  readonly #receivers = new Map<string, Receiver>();
  #window = new HandoffWindow();
  #serial = 0;

  constructor(context: Context, copies: Copies, presence: Presence, port: HandoffPort) {
    this.#context = context;
    this.#copies = copies;
    this.#presence = presence;
    this.#port = port;
  }

  /** False when the host is known to be unable to accept shards now. */
  isGood(name: string): boolean {
    return (this.#receivers.get(name)?.condition ?? CONDITION.good) === CONDITION.good;
  }

  /** Queues a copy for a handoff to another host. Returns false when the copy stays on this host. */
  enqueue(copy: Copy): boolean {
    const receiver = this.#route(copy);
    // A draining host must hand the copy over even if the receiver has no quorum and so cannot open it. Suspend the
    // copy, so that the receiver stores it unopened until a later claim of the shard revives it (see Claims).
    if (receiver?.condition === CONDITION.noQuorum && this.#context.isDraining) this.#copies.suspend(copy);
    (copy.phase === 'doubt' ? receiver?.doubtQueue : receiver?.queue)?.push(copy);
    return receiver !== undefined;
  }

  clearQueues(): void {
    for (const [name, receiver] of this.#receivers) {
      receiver.queue = [];
      receiver.doubtQueue = [];
      if (!receiver.isIn(this.#context.hosts.view)) this.#receivers.delete(name);
    }
  }

  /** Starts handoffs, up to the concurrency limit. */
  start(): void {
    const active = [...this.#receivers.values()].filter(
      ({ running, queue, doubtQueue }) => running + queue.length + doubtQueue.length > 0,
    );
    if (active.length === 0) this.#window = new HandoffWindow();
    const share = Math.ceil(this.#window.size / active.length);
    for (const receiver of active) {
      while (receiver.running < share) {
        const copy = receiver.doubtQueue.pop() ?? this.#next(receiver);
        if (!copy) break;
        if (!this.#copies.has(copy) || copy.isBusy) continue;
        if (this.#route(copy) === receiver) void this.#copies.work(copy, () => this.#give(copy, receiver));
        else this.#copies.onChange(copy.id);
      }
    }
  }

  /** Prepares the last offers of a closed copy, when the process exits. They are in doubt, so a claim opens the shard. */
  depositOf(copy: Copy): Deposit | undefined {
    const { encodedName, record, hosts, port } = this.#context;
    if (!copy.state) return undefined;
    const others = [...hosts.view.ranking(copy.id)].filter(({ name }) => name !== port.node);
    const offers = others.slice(0, DEPOSIT_HOSTS).map(({ name, life }) => ({
      to: name,
      head: encodeControl(encodedName, record, this.#offerOf(copy, life, true)),
    }));
    return { state: copy.state, offers };
  }

  #next(receiver: Receiver): Copy | undefined {
    if (receiver.queue.length === 0 || !this.#presence.isConfirmed) return undefined;
    const isWanted = this.#context.isDraining || receiver.isWorthTrying;
    return isWanted && receiver.checkReady() ? receiver.queue.pop() : undefined;
  }

  /**
   * Returns the receiver to which a copy should go, or undefined when it should stay.
   *
   * `isPacked` means that the copy is closed and its state serialized. During a handoff, pass the value from before the
   * handoff began, because the handoff itself packs the copy.
   */
  #route(copy: Copy, isPacked = copy.phase === 'packed'): Receiver | undefined {
    const { hosts, isDraining } = this.#context;
    if (copy.isStaying || (copy.isSuspended && copy.phase !== 'doubt')) return undefined;
    if (isDraining) return this.#successor(copy);
    if (copy.phase === 'doubt') return this.#receiverOf(copy.rival && hosts.view.host(copy.rival.name));
    const receiver =
      isPacked && this.#copies.isFailing ? this.#successor(copy) : this.#receiverOf(hosts.view.target(copy.id));
    // An open shard keeps serving calls, so it can wait for a receiver that is not ready. A packed (closed) shard would
    // be unavailable while it waits, so it stays here.
    if (!receiver || !isPacked || receiver.condition === CONDITION.good) return receiver;
    receiver.checkReady();
    return undefined;
  }

  /**
   * Picks a receiver among the hosts that have not refused this copy: by best CONDITION, then by rank for the shard.
   */
  #successor({ id, refusedBy }: Copy): Receiver | undefined {
    const { view } = this.#context.hosts;
    let best: Receiver | undefined;
    for (const host of view.ranking(id)) {
      const receiver = refusedBy.includes(host.name) ? undefined : this.#receiverOf(host);
      if (receiver?.condition === CONDITION.good) return receiver;
      if (receiver && (!best || receiver.condition < best.condition)) best = receiver;
    }
    return best;
  }

  #receiverOf(host: Host | undefined): Receiver | undefined {
    if (!host || host.name === this.#context.port.node) return undefined;
    if (this.#receivers.get(host.name)?.host.life !== host.life)
      this.#receivers.set(host.name, new Receiver(this.#context, host, this.#port.wake));
    return this.#receivers.get(host.name);
  }

  /**
   * Closes a copy and hands it to the receiver. If that fails, the copy stays here, either packed (closed, with its
   * state serialized) or in doubt (another host may have the shard).
   */
  async #give(copy: Copy, receiver: Receiver): Promise<void> {
    const context = this.#context;
    const copies = this.#copies;
    const wasPacked = copy.phase === 'packed';
    receiver.onStart();
    if (copy.phase === 'open') {
      const cancel = context.after(SLOW_CALLS_MS, () => {
        this.#window.grow();
        this.#port.wake(false);
      });
      await copies.finishCalls(copy).then(cancel);
    }
    const beganMs = context.clock.now();
    if (copy.activation) await copies.close(copy);
    const isAccepted = copies.has(copy) && this.#checkSize(copy) && (await this.#deliver(copy, receiver, wasPacked));
    copy.rival = undefined;
    receiver.onEnd(isAccepted);
    if (!isAccepted || !copies.has(copy)) return;
    if (!copy.isStateLost) context.counters.handedOver++;
    this.#window.onAccepted(context.clock.now() - beganMs, copy.state?.length ?? 0);
    copies.remove(copy);
    this.#port.onHandedOver(copy.id, receiver.host.name);
  }

  /** Offers a closed copy until the receiver accepts it or the handoff is abandoned. */
  async #deliver(copy: Copy, receiver: Receiver, wasPacked: boolean): Promise<boolean> {
    const context = this.#context;
    const copies = this.#copies;
    const { phase } = copy;
    const pause = context.backoff(OFFER_PAUSE);
    for (const beganMs = context.clock.now(); ; await pause()) {
      if (this.#presence.isHolding && !context.isStopped) continue;
      if (!copies.has(copy) || copy.phase !== phase || this.#route(copy, wasPacked) !== receiver) return false;
      copy.phase = 'offered';
      const outcome = await this.#offer(copy, receiver);
      if (outcome === 'accepted') return true;
      copy.phase = phase;
      if (outcome === undefined) copies.suspend(copy);
      // Do not retry the offer of a copy in doubt, which another host may have replaced. That host may be offering its
      // own copy to us right now, and we refuse its offer for as long as our retries keep our copy busy.
      else if (phase === 'doubt' && !context.isDraining) return false;
      else if (outcome === 'refused' && context.clock.now() - beganMs < REFUSALS_MS) continue;
      else if (phase === 'packed' || context.isDraining) this.#onTurnedDown(copy, receiver.host.name);
      return false;
    }
  }

  #onTurnedDown(copy: Copy, member: string): void {
    const context = this.#context;
    const { id } = copy;
    context.warn('HEARSAY_SHARD_FAULT', 'refused', `${JSON.stringify(member)} does not take shard ${id}`, {
      id,
      member,
    });
    copy.refusedBy = [...copy.refusedBy, member];
    const mustLeave = context.isDraining || this.#copies.isFailing;
    if (mustLeave && this.#successor(copy)?.condition === CONDITION.good) return;
    this.#copies.keep(copy, backoffMs(STAY, mustLeave ? 1 : ++copy.stays, context.prng.unit()));
  }

  /** Checks that the copy's state is small enough for a handoff. Returns false when the shard has to stay here. */
  #checkSize(copy: Copy): boolean {
    const context = this.#context;
    const length = copy.state?.length ?? 0;
    if (length <= SHARD_STATE_BYTES_MAX) return true;
    const mustLeave = context.isDraining || copy.phase === 'doubt';
    const result = mustLeave ? 'it moves without its state' : 'it stays on this host';
    const message = `lose returned ${length} bytes for shard ${copy.id}, and at most ${SHARD_STATE_BYTES_MAX} can move; ${result}`;
    context.counters.callbackFaults++;
    context.warn('HEARSAY_SHARD_FAULT', result, message, { id: copy.id });
    if (mustLeave) this.#copies.loseState(copy);
    else this.#copies.keep(copy, STAY.maxMs);
    return mustLeave;
  }

  #offerOf(copy: Copy, bootId: number, isDoubt: boolean): Offer {
    const { id, state, lineage, epoch } = copy;
    return {
      what: 'offer',
      serial: ++this.#serial,
      life: bootId,
      id,
      epoch: isDoubt ? epoch : [epoch[0], epoch[1] + 1],
      lineage,
      generation: this.#presence.generation,
      hasState: !!state,
      isDoubt,
      sinceCrashMs: this.#copies.sinceCrashMs(copy),
    };
  }

  /**
   * Offers a copy to the receiver. An offer that may have arrived but got no reply is repeated. Resolves with undefined
   * when we give up without a reply. It is then unknown whether the receiver has the shard, until a claim asks all
   * hosts for it (see Claims).
   */
  async #offer(copy: Copy, receiver: Receiver): Promise<OfferOutcome | undefined> {
    const context = this.#context;
    const { name, life: bootId } = receiver.host;
    const { state, isSuspended: isDoubt } = copy;
    const offer = this.#offerOf(copy, bootId, isDoubt);
    const sentMs = context.clock.now();
    const isGivenUp = (): boolean =>
      !receiver.isIn(context.hosts.view) ||
      !this.#copies.has(copy) ||
      copy.isSuspended !== isDoubt ||
      (context.isDraining && this.#isSkipped(copy, receiver, sentMs));
    const pause = context.backoff(OFFER_PAUSE);
    for (let mayHaveArrived = false; ; mayHaveArrived = true) {
      receiver.offeredBytes += state?.length ?? 0;
      const reply = await context.control(name, offer, isOfferReply, { state, isGivenUp });
      receiver.offeredBytes -= state?.length ?? 0;
      if ('record' in reply) {
        receiver.repliedMs = context.clock.now();
        this.#presence.learn(reply.fields?.generation ?? 0);
        if (reply.record.life === bootId && reply.fields) return reply.fields.verdict;
        return mayHaveArrived || reply.record.life === bootId ? undefined : 'refused';
      }
      if (!reply.isSent && !mayHaveArrived) return 'refused';
      await pause();
      if (isGivenUp()) return undefined;
    }
  }

  /** True when an offer should be abandoned: the receiver has been silent too long, and a better host is available. */
  #isSkipped(copy: Copy, receiver: Receiver, sentMs: number): boolean {
    receiver.checkReady();
    const silentMs = this.#context.clock.now() - Math.max(sentMs, receiver.repliedMs);
    if (silentMs < SILENCE_MS + receiver.offeredBytes / SLOW_BYTES_PER_MS) return false;
    return receiver.condition > (this.#successor(copy)?.condition ?? CONDITION.silent);
  }
}
