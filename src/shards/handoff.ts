import type { Context } from './context.ts';
import { type Copies, Copy } from './copies.ts';
import { type Host, type HostRecord, STAGE } from './hosts.ts';
import { compareEpochs, isOfferReply, type Offer, type OfferReply, SHARD_STATE_BYTES_MAX } from './messages.ts';

/** Pause before an offer is repeated, ms. */
const OFFER_PAUSE_MS = 100;
/** A receiver is given up after this many failures of its `gain`, or after refusing for this long, ms. */
const FAILURES_MAX = 3;
const REFUSALS_MS = 3000;
/** Then the shard stays with its owner for this time, ms. */
const STAY_MS = 10_000;
/** The same for a state that is too large to travel. Each try calls `lose` and `gain`. */
const OVERSIZED_STAY_MS = 60_000;

type Verdict = OfferReply['verdict'];

/** Moves shards to other hosts, and takes those that other hosts offer. */
export class Handoffs {
  readonly #context: Context;
  readonly #copies: Copies;
  readonly #hasQuorum: () => boolean;
  /** The latest offer of each sender for each shard. A repeated offer gets the same verdict. */
  readonly #verdicts = new Map<
    string,
    { readonly life: number; readonly byId: Map<number, { serial: number; verdict: Promise<Verdict> }> }
  >();
  #serial = 0;

  constructor(context: Context, copies: Copies, hasQuorum: () => boolean) {
    this.#context = context;
    this.#copies = copies;
    this.#hasQuorum = hasQuorum;
  }

  /** Hands a copy over. If it is still here afterwards, it is packed or in doubt. */
  async give(copy: Copy): Promise<void> {
    const context = this.#context;
    const { clock, hosts, port } = context;
    if (copy.phase === 'open') await this.#copies.close(copy);
    const isDoubt = copy.phase === 'doubt';
    if (!this.#copies.has(copy) || !this.#checkSize(copy)) return;
    let beganMs = clock.now();
    let failures = 0;
    for (let rank = 0; this.#copies.has(copy) && (isDoubt ? !this.#hasQuorum() : !copy.isSuspended); ) {
      const receiver = hosts.view.choice(copy.id, rank);
      if (!receiver || receiver.name === port.node) return;
      copy.phase = 'offered';
      const verdict = await this.#offer(copy, receiver, isDoubt);
      if (verdict === 'accepted') {
        if (!copy.isStateLost) context.counters.handedOver++;
        this.#copies.remove(copy);
      }
      copy.phase = isDoubt || verdict === undefined ? 'doubt' : 'packed';
      if (verdict === 'accepted' || verdict === undefined) return;
      if (verdict === 'failed') failures++;
      if (failures >= FAILURES_MAX || clock.now() - beganMs >= REFUSALS_MS) {
        const message = `${JSON.stringify(receiver.name)} does not take shard ${copy.id}`;
        context.warn('HEARSAY_SHARD_FAULT', 'refused', message, { id: copy.id, member: receiver.name });
        if (!this.#isDraining) {
          copy.stayUntilMs = clock.now() + STAY_MS;
          return;
        }
        rank++;
        failures = 0;
        beganMs = clock.now();
      }
      await context.pause(OFFER_PAUSE_MS);
    }
  }

  /** Judges an offer of another host. */
  take(from: string, sender: HostRecord, offer: Offer, state: Uint8Array): Promise<Verdict> {
    const { hosts, record } = this.#context;
    if (offer.life !== record.life || sender.count !== record.count || offer.id >= Math.max(1, record.count))
      return Promise.resolve('refused');
    let known = this.#verdicts.get(from);
    if (known?.life !== sender.life) {
      for (const [name, { life }] of this.#verdicts) if (!hosts.remembers(name, life)) this.#verdicts.delete(name);
      known = { life: sender.life, byId: new Map() };
      this.#verdicts.set(from, known);
    }
    const last = known.byId.get(offer.id);
    // An older offer has come late, on a link that its sender has given up.
    if (last && offer.serial <= last.serial)
      return offer.serial === last.serial ? last.verdict : Promise.resolve('refused');
    const verdict = this.#judge(offer, offer.hasState ? state : undefined);
    known.byId.set(offer.id, { serial: offer.serial, verdict });
    return verdict;
  }

  get #isDraining(): boolean {
    return this.#context.record.stage === STAGE.draining;
  }

  /** Returns false when the shard stays here. */
  #checkSize(copy: Copy): boolean {
    const context = this.#context;
    const length = copy.state?.length ?? 0;
    if (length <= SHARD_STATE_BYTES_MAX) return true;
    const result = this.#isDraining ? 'it moves without its state' : 'it stays on this host';
    const message = `lose returned ${length} bytes for shard ${copy.id}, and at most ${SHARD_STATE_BYTES_MAX} can move; ${result}`;
    context.counters.callbackFaults++;
    context.warn('HEARSAY_SHARD_FAULT', result, message, { id: copy.id });
    if (this.#isDraining) this.#copies.noteStateLost(copy);
    else copy.stayUntilMs = context.clock.now() + OVERSIZED_STAY_MS;
    return this.#isDraining;
  }

  /**
   * An offer that may have arrived is repeated until that process replies. Resolves with undefined when the
   * process is gone or this host has lost its quorum, because then only a claim can tell who has the shard.
   */
  async #offer(copy: Copy, { name, life }: Host, isDoubt: boolean): Promise<Verdict | undefined> {
    const context = this.#context;
    const { id, state } = copy;
    const epoch = isDoubt ? copy.epoch : ([copy.epoch[0], copy.epoch[1] + 1] as const);
    const offer: Offer = { what: 'offer', serial: ++this.#serial, life, id, epoch, hasState: !!state, isDoubt };
    for (let mayHaveArrived = false; ; mayHaveArrived = true) {
      const reply = await context.control(name, offer, isOfferReply, state);
      if ('record' in reply) {
        if (reply.record.life === life && reply.fields) return reply.fields.verdict;
        return mayHaveArrived || reply.record.life === life ? undefined : 'refused';
      }
      if (!reply.isSent && !mayHaveArrived) return 'refused';
      await context.pause(OFFER_PAUSE_MS);
      const isGone = context.hosts.view.host(name)?.life !== life;
      if (isGone || !this.#copies.has(copy) || (copy.isSuspended && !isDoubt)) return undefined;
    }
  }

  async #judge({ id, epoch, isDoubt }: Offer, state: Uint8Array | undefined): Promise<Verdict> {
    const context = this.#context;
    const copies = this.#copies;
    if (this.#isDraining || context.isStopped || !(isDoubt || this.#hasQuorum())) return 'refused';
    const own = copies.get(id);
    if (own) {
      const isNewer = compareEpochs(epoch, own.epoch) > 0;
      const isReturning = own.phase === 'offered' && epoch[0] === own.epoch[0] && isNewer;
      if (own.isBusy && !isReturning) return 'refused';
      if (!isNewer) {
        if (!isDoubt) this.#noteConflict(id);
        return 'accepted';
      }
      if (own.phase === 'open') {
        if (!isDoubt) void this.#yield(own);
        return 'refused';
      }
    }
    // A state is a view of its message, which may share memory with many others.
    const copy = new Copy(id, epoch, isDoubt ? 'doubt' : 'opening', isDoubt ? state?.slice() : state);
    copies.put(copy);
    if (!isDoubt) {
      copy.isBusy = true;
      const isOpen = await copies.open(copy);
      copy.isBusy = false;
      if (!isOpen) {
        copies.remove(copy);
        return 'failed';
      }
    }
    context.counters.received++;
    return 'accepted';
  }

  /** Closes an open copy, because a newer one is offered. The sender repeats its offer. */
  async #yield(own: Copy): Promise<void> {
    own.isBusy = true;
    await this.#copies.close(own);
    this.#copies.remove(own);
    this.#noteConflict(own.id);
  }

  #noteConflict(id: number): void {
    this.#context.counters.dropped++;
    const message = `two hosts had shard ${id}, after a partition or a pause; the state of the older copy is discarded`;
    this.#context.warn('HEARSAY_SHARD_LOST', 'conflict', message, { id });
  }
}
