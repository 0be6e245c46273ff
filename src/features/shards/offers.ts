import type { Context } from './context.ts';
import { type Copies, Copy } from './copies.ts';
import { type HostRecord, SINGLETON } from './hosts.ts';
import { choose, extend, isUncalledOriginal, overlap, type Rival } from './lineage.ts';
import type { Offer, OfferOutcome } from './messages.ts';
import type { Presence } from './presence.ts';
import { isSameStorage } from './storage.ts';

/** What the class Offers needs from the shard host that owns it. */
export interface OfferPort {
  hasLease(): boolean;
  mayServe(): boolean;
}

/** Receives the copies that other hosts offer. This is the only place where two copies of a shard are reconciled. */
export class Offers {
  readonly #context: Context;
  readonly #copies: Copies;
  readonly #presence: Presence;
  readonly #port: OfferPort;
  /** The outcome of the latest offer, by sender and shard. A repeated offer gets the same outcome again. */
  readonly #outcomes = new Map<
    string,
    { readonly life: number; readonly byId: Map<number, { serial: number; outcome: Promise<OfferOutcome> }> }
  >();

  constructor(context: Context, copies: Copies, presence: Presence, port: OfferPort) {
    this.#context = context;
    this.#copies = copies;
    this.#presence = presence;
    this.#port = port;
  }

  take(from: string, sender: HostRecord, offer: Offer, state: Uint8Array): Promise<OfferOutcome> {
    const { hosts, record } = this.#context;
    if (offer.life !== record.life || sender.count !== record.count || offer.id >= Math.max(1, record.count))
      return Promise.resolve('refused');
    if (sender.excluded || !isSameStorage(sender.storage, record.storage)) return Promise.resolve('refused');
    let known = this.#outcomes.get(from);
    if (known?.life !== sender.life) {
      for (const [name, { life: bootId }] of this.#outcomes)
        if (hosts.hasEnded(name, bootId)) this.#outcomes.delete(name);
      known = { life: sender.life, byId: new Map() };
      this.#outcomes.set(from, known);
    }
    const last = known.byId.get(offer.id);
    // A repeated offer gets its earlier outcome. An older offer is refused: it has arrived late, on a link that its
    // sender has given up.
    if (last && offer.serial <= last.serial)
      return offer.serial === last.serial ? last.outcome : Promise.resolve('refused');
    // Copy the state, because it is a view that would keep a whole received buffer, with many other messages, alive.
    const outcome = this.#judge(sender, offer, offer.hasState ? state.slice() : undefined);
    known.byId.set(offer.id, { serial: offer.serial, outcome });
    return outcome;
  }

  async #judge(sender: HostRecord, offer: Offer, state: Uint8Array | undefined): Promise<OfferOutcome> {
    const context = this.#context;
    const copies = this.#copies;
    const presence = this.#presence;
    const { id, epoch, isDoubt, lineage, generation, sinceCrashMs = Number.POSITIVE_INFINITY } = offer;
    const crashedMs = context.clock.now() - sinceCrashMs;
    // An offer is late if its generation is older than the latest that we know of. Since then, the sender may have
    // given up on the offer, and resumed serving its copy of the shard through a newer claim (see Claims).
    const isLate = generation < presence.generation;
    presence.learn(Math.max(generation, epoch[0]));
    // A process that exits cannot repeat its offer, which may have waited here for the end of a blocked event loop.
    if (context.isDraining || context.isStopped || (presence.isHolding && !sender.ended)) return 'refused';
    if (!isDoubt && (isLate || !this.#port.mayServe())) return 'refused';
    const own = copies.get(id);
    if (own) {
      if (own.isBusy || (own.isSuspended && own.phase !== 'doubt')) return 'refused';
      own.crashedMs = Math.max(own.crashedMs, crashedMs);
      if (!(await copies.work(own, () => this.#reconcile(own, { epoch, lineage, isDoubt }, state)))) return 'refused';
    } else {
      const copy = new Copy(id, epoch, lineage, state);
      copy.crashedMs = crashedMs;
      copies.put(copy);
      if (isDoubt) copies.suspend(copy);
      else if (!(await copies.work(copy, () => copies.open(copy)))) {
        copies.remove(copy);
        return 'failed';
      }
    }
    context.counters.received++;
    return 'accepted';
  }

  /**
   * Reconciles the offered copy with this host's copy. Resolves with false when the local copy was removed meanwhile.
   */
  async #reconcile(own: Copy, offered: Rival, state: Uint8Array | undefined): Promise<boolean> {
    const copies = this.#copies;
    const { id, epoch, lineage, isSuspended } = own;
    const choice = choose({ epoch, lineage, isDoubt: isSuspended }, offered, this.#port.hasLease());
    const { keepsOwn } = choice;
    // Special case: the older copy (the original) has answered no call, but the newer copy has. The original then
    // loses, although it may hold state. Treat this as a conflict if there is a `merge` callback or the shard is a
    // singleton. Otherwise drop the original silently, because reporting it as lost would only be noise.
    const savesOriginal =
      (copies.canMerge || this.#context.record.count === SINGLETON) &&
      (isUncalledOriginal(lineage, offered.lineage) || isUncalledOriginal(offered.lineage, lineage));
    const isConflict = choice.isConflict || savesOriginal;
    if (isSuspended && !offered.isDoubt) own.revive(offered.epoch);
    // put() increments the shard's version. A host that is currently asking all hosts for their shards (see Claims)
    // then notices that the offered copy has moved here.
    copies.put(own);
    copies.distrust(own);
    if (!state) return true;
    if (own.phase === 'open' && (!keepsOwn || (isConflict && copies.canMerge))) await copies.close(own);
    if (!copies.has(own)) return false;
    const isOwnKept = keepsOwn && (own.phase === 'open' || own.state !== undefined);
    const [winner, loser] = isOwnKept ? [own.state, state] : [state, own.state];
    const hasCommonHistory = overlap(lineage, offered.lineage);
    const isMerging = isConflict && winner && loser;
    const discard = (part: Uint8Array): void => copies.reportLoss({ id, reason: 'conflict', state: part });
    const merged = isMerging ? await copies.merge(winner, loser, { id, hasCommonHistory, discard }) : undefined;
    if (!copies.has(own)) return false;
    own.state = merged ?? winner;
    own.isStateLost = false;
    own.lineage = isOwnKept ? extend(own.lineage, offered.lineage.answered) : extend(offered.lineage, lineage.answered);
    // Give the surviving copy the earlier `origin` (creation generation) of the two. A duplicate of the original that
    // arrives later then no longer looks older than the survivor, and so is not merged a second time.
    if (savesOriginal) own.lineage = { ...own.lineage, origin: Math.min(lineage.origin, offered.lineage.origin) };
    if (isConflict && loser && !merged) copies.reportLoss({ id, reason: 'conflict', state: loser });
    return true;
  }
}
