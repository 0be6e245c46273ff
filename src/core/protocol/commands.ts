import type { Address } from '../util/address.ts';
import { assert } from '../util/assert.ts';
import { bytesEqual, bytesOf } from '../util/bytes.ts';
import { HearsayError } from '../util/errors.ts';
import { MESSAGE, META_BYTES_MAX, STATUS } from '../wire/constants.ts';
import { offersRoom } from '../wire/offers.ts';
import type { RoundRobin } from './detector/round-robin.ts';
import type { LayerStep, Layers } from './layer-runner/layers.ts';
import { type Cause, causeOf } from './membership/cause.ts';
import type { Membership } from './membership/membership.ts';
import type { DirectUpdates } from './packets/direct-updates.ts';
import { type Outbox, SEND } from './packets/outbox.ts';
import type { Unicast } from './packets/unicast.ts';
import type { NameClaim } from './probe/name-claim.ts';
import type { Pings } from './probe/pings.ts';
import type { PushPull } from './sync/push-pull.ts';
import type { Context } from './table/context.ts';
import { markLeaving } from './table/table-fields.ts';

export interface CommandParts {
  readonly context: Context;
  readonly membership: Membership;
  readonly nameClaim: NameClaim;
  readonly direct: DirectUpdates;
  readonly outbox: Outbox;
  readonly roundRobin: RoundRobin;
  readonly pushPull: PushPull;
  readonly pings: Pings;
  readonly unicast: Unicast;
  readonly layers: Layers;
}

/**
 * The commands of a program to the engine (protocol §15). Each command except broadcast() returns a request
 * id. A 'done' event with this id follows, possibly in the same turn.
 */
export class Commands {
  readonly #parts: CommandParts;
  readonly #context: Context;
  /** What to do when a broadcast is finished, by its token. */
  readonly #awaited = new Map<number, () => void>();
  #lastRequest = 0;
  #lastToken = 0;
  #hasLeft = false;

  constructor(parts: CommandParts) {
    this.#parts = parts;
    this.#context = parts.context;
  }

  join(nowMs: number, addresses: readonly Address[]): number {
    const request = ++this.#lastRequest;
    let pending = addresses.length;
    let joined = 0;
    const problems: string[] = [];
    const finish = (): void => this.#done(request, joined > 0, joined > 0 ? String(joined) : problems.join('; '));
    if (pending === 0) {
      problems.push('no address given');
      finish();
    }
    for (const address of addresses) {
      this.#parts.pushPull.exchange(nowMs, { ip: address.ip.slice(), port: address.port }, true, (atMs, error) => {
        if (error === undefined) joined++;
        else problems.push(error);
        if (--pending > 0) return;
        if (joined > 0) this.#parts.pushPull.onJoined(atMs);
        this.#parts.nameClaim.whenDecided(atMs, finish);
      });
    }
    return request;
  }

  leave(nowMs: number): number {
    const request = ++this.#lastRequest;
    const { kernels, members } = this.#context;
    if (this.#hasLeft) {
      this.#done(request, true, 'had left before');
      return request;
    }
    this.#hasLeft = true;
    markLeaving(kernels.table);
    if (!this.#parts.nameClaim.isOurs) {
      // The other members know a different process under our name. A leave message would remove that process, so send
      // none.
      this.#done(request, true, 'the others do not know this node');
      return request;
    }
    const slot = members.selfSlot;
    this.#announced(request, (cause) =>
      this.#parts.membership.accuse(nowMs, slot, MESSAGE.dead, members.incarnation(slot), cause),
    );
    this.#parts.direct.sayGoodbye(nowMs, members.incarnation(slot));
    return request;
  }

  setMeta(nowMs: number, meta: Uint8Array): number {
    if (meta.length > META_BYTES_MAX) {
      throw new HearsayError(
        'ERR_META_TOO_LARGE',
        `meta: expected at most ${META_BYTES_MAX} bytes, got ${meta.length}`,
      );
    }
    const request = ++this.#lastRequest;
    if (this.#hasLeft) {
      this.#done(request, false, 'this node has left');
      return request;
    }
    this.#context.self.meta = meta.slice();
    this.#announced(request, (cause) => this.#parts.membership.announce(nowMs, cause));
    return request;
  }

  setOffers(nowMs: number, offers: Uint8Array): void {
    const { joinBurst, self } = this.#context;
    const { direct, membership, roundRobin } = this.#parts;
    assert(offers.length <= offersRoom(self.name.length), 'the offers fit the row');
    if (this.#hasLeft || bytesEqual(offers, self.offers)) return;
    self.offers = offers.slice();
    const seed = joinBurst.awaitedSlot(nowMs);
    joinBurst.hasWithheld ||= seed >= 0;
    membership.announce(nowMs, causeOf({ isWithheld: seed >= 0 }));
    // Until a join list has announced us, only our seed needs the update. Afterwards our predecessor gets it first,
    // because the others would ignore its accusation of an earlier incarnation.
    const first = seed >= 0 ? seed : roundRobin.ring.predecessor;
    if (first >= 0) direct.sendAlive(first);
  }

  setStalled(nowMs: number, stalled: boolean): void {
    const { config, self } = this.#context;
    if (!config.extensions || self.isStalled === stalled) return;
    self.setStalled(stalled);
    this.#announceExt(nowMs);
    this.#parts.layers.noteOwnStall();
  }

  setReplicates(nowMs: number, replicates: boolean): void {
    const { config, self } = this.#context;
    if (!config.extensions || self.replicates === replicates) return;
    self.setReplicates(replicates);
    this.#announceExt(nowMs);
  }

  #announceExt(nowMs: number): void {
    this.#context.kernels.table.setOwnExt(this.#context.self.ext, nowMs);
    if (!this.#hasLeft) this.#parts.membership.announceExt(nowMs);
  }

  send(nowMs: number, to: string | Address, payload: Uint8Array, reliable: boolean): number {
    const slot = typeof to === 'string' ? this.#known(to) : -1;
    const address = typeof to === 'string' ? this.#context.members.address(slot) : { ip: to.ip.slice(), port: to.port };
    const request = this.#lastRequest + 1;
    const letter = this.#parts.layers.wrap(nowMs, slot, payload);
    // `letter` is the payload in a layer's envelope. If the envelope makes it too long and encryption is off, send the
    // bare payload instead. That is safe, because the envelope protects against replays only when encryption is on.
    const isPlain = !this.#context.config.keyring?.size && (letter?.length ?? 0) > this.#parts.unicast.limit(reliable);
    const wrapped = isPlain ? undefined : letter;
    const type = wrapped ? MESSAGE.layer : MESSAGE.user;
    const wrapping = wrapped ? wrapped.length - payload.length : 0;
    const finish = (problem: string | undefined): void => this.#done(request, problem === undefined, problem ?? 'sent');
    const done = (problem: string | undefined): void => {
      if (problem === undefined && wrapped && reliable)
        this.#parts.layers.written(this.#context.timers.nowMs, slot, () => finish(undefined));
      else finish(problem);
    };
    this.#parts.unicast.send(nowMs, type, address, slot, wrapped ?? payload, {
      isReliable: reliable,
      isRefusable: true,
      done,
      wrapping,
    });
    this.#lastRequest = request;
    return request;
  }

  layer(nowMs: number, layer: string, step: LayerStep): number {
    const request = this.#lastRequest + 1;
    this.#parts.layers.command(nowMs, layer, step, (value) => {
      const problem = value instanceof Error ? value.message : undefined;
      this.#context.emit({
        type: 'done',
        request,
        ok: problem === undefined,
        detail: problem ?? (typeof value === 'number' ? String(value) : ''),
        value: problem === undefined ? value : undefined,
      });
    });
    this.#lastRequest = request;
    return request;
  }

  ping(nowMs: number, name: string, at?: Address): number {
    const slot = at === undefined ? this.#known(name) : -1;
    const request = ++this.#lastRequest;
    const { config, members } = this.#context;
    const { layers, outbox, pings } = this.#parts;
    const { stopwatch } = config;
    const generation = slot < 0 ? 0 : members.generation(slot);
    const sentUs = stopwatch?.nowUs() ?? 1000 * nowMs;
    const flags = slot < 0 ? 0 : SEND.piggyback | (outbox.flagsOf(slot) & SEND.extended);
    const bytes = slot < 0 ? bytesOf(name) : members.nameBytes(slot);
    pings.send(nowMs, bytes, at ?? members.address(slot), flags, (atMs, payload) => {
      this.#done(request, payload !== undefined, payload === undefined ? 'no answer' : String(atMs - nowMs));
      if (payload !== undefined && slot >= 0 && members.generation(slot) === generation)
        layers.acked(atMs, slot, (stopwatch?.nowUs() ?? 1000 * atMs) - sentUs, payload);
    });
    return request;
  }

  probe(name: string): number {
    const slot = this.#known(name);
    const request = ++this.#lastRequest;
    if (this.#context.members.isSelf(slot) || this.#context.members.status(slot) > STATUS.suspect) {
      this.#done(request, false, 'only other members that are alive or suspect are probed');
    } else this.#parts.roundRobin.probe(slot, request);
    return request;
  }

  exchange(nowMs: number, name: string): number {
    const slot = this.#known(name);
    const request = ++this.#lastRequest;
    if (this.#context.members.isSelf(slot)) this.#done(request, false, 'state is exchanged with other members');
    else
      this.#parts.pushPull.exchangeWith(nowMs, slot, (_, error) =>
        this.#done(request, error === undefined, error ?? 'exchanged'),
      );
    return request;
  }

  /** Called when a broadcast with a token has been sent often enough, or a newer update has replaced it. */
  onFinished(token: number): void {
    const done = this.#awaited.get(token);
    this.#awaited.delete(token);
    done?.();
  }

  /** Finishes the pending broadcasts when the last other member has gone, because nobody is left to receive them. */
  onMemberChange(): void {
    if (this.#awaited.size === 0 || this.#context.members.hasTargets) return;
    for (const token of [...this.#awaited.keys()]) this.onFinished(token);
  }

  /** Returns a token for a broadcast. `done` is called when this broadcast is finished. */
  tokenFor(done: () => void): number {
    const token = ++this.#lastToken;
    this.#awaited.set(token, done);
    return token;
  }

  /**
   * Runs `step`, which broadcasts an update about this node. The request is done when that broadcast is finished, or at
   * once when there are no other members.
   */
  #announced(request: number, step: (cause: Cause) => void): void {
    const token = this.tokenFor(() => this.#done(request, true, 'told'));
    step(causeOf({ token }));
    if (this.#context.members.hasTargets) return;
    this.#awaited.delete(token);
    this.#done(request, true, 'nobody else is there');
  }

  #known(name: string): number {
    const slot = this.#context.members.find(bytesOf(name));
    if (slot < 0 || !this.#context.members.hasAddress(slot)) {
      throw new HearsayError('ERR_MEMBER_UNKNOWN', `no member is named ${JSON.stringify(name)}`);
    }
    return slot;
  }

  #done(request: number, ok: boolean, detail: string): void {
    this.#context.emit({ type: 'done', request, ok, detail });
  }
}
