import { QUORUM_LEASE_MS, type Quorum, RENEW_MS } from '../../core/calls/lease-port.ts';
import { type Contacts, type Holder, NOBODY } from './contacts.ts';
import type { Context } from './context.ts';

/**
 * A host whose timers fire this late, ms, was blocked for so long that it may have been declared dead. It gets a grace
 * period of the same length to renew its lease.
 */
const BLOCKED_MS = 600;

const lengthOf = (needed: number): number => (needed === 0 ? BLOCKED_MS : QUORUM_LEASE_MS);

/**
 * Proof that a host can reach a quorum. The member list cannot prove that: a member that is cut off takes seconds to
 * suspect all others, but they declare it dead within one second. When no quorum is configured, the lease needs no
 * confirmation from others, and lapses only while the host is blocked or paused.
 */
export class Lease implements Holder {
  /** Called once per lapse of the lease, before the lease becomes valid again. `renewedMs` is its last renewal. */
  onLapse: ((renewedMs: number) => void) | undefined;
  readonly #context: Context;
  readonly #contacts: Contacts;
  readonly #quorum: () => number;
  readonly #onTick: () => void;
  #untilMs = Number.NEGATIVE_INFINITY;
  #graceUntilMs = Number.NEGATIVE_INFINITY;
  #tickedMs: number;
  #wasValid = false;
  #isHeld = false;
  /** The value of `needed` at the last extension. */
  #extendedWith = 0;
  /** The cached result of quorums(), and the inputs from which it was computed. */
  #known: { readonly view: unknown; readonly key: string; readonly quorums: readonly Quorum[] } | undefined;

  constructor(context: Context, contacts: Contacts, quorum: () => number, onTick: () => void) {
    this.#context = context;
    this.#contacts = contacts;
    this.#quorum = quorum;
    this.#onTick = onTick;
    this.#tickedMs = context.clock.now();
    contacts.add(this);
  }

  /** Number of other hosts that must confirm. */
  get needed(): number {
    return this.#quorum() - 1;
  }

  get isValid(): boolean {
    const nowMs = this.#context.clock.now();
    if (nowMs >= this.#untilMs) this.#extend();
    return nowMs < this.#untilMs;
  }

  /** True when the lease is lost, so that the host must close its shards. */
  get isLost(): boolean {
    if (this.isValid) return false;
    const nowMs = this.#context.clock.now();
    if (this.#wasValid && nowMs - this.#tickedMs >= BLOCKED_MS) this.#graceUntilMs = nowMs + BLOCKED_MS;
    this.#wasValid = false;
    return nowMs >= this.#graceUntilMs;
  }

  /**
   * The latest time at which a host in an unreachable zone may have renewed its lease through us. Such a host is not
   * declared dead, so our engine confirms its lease probes for as long as the two hosts can reach each other.
   *
   * To learn when that ended, we probe the host ourselves every RENEW_MS. If it confirmed our probe from time T but not
   * the next one, the contact was lost by T + RENEW_MS.
   */
  get lostZoneContactMs(): number {
    return RENEW_MS + Math.max(...this.#inLostZones.map((name) => this.#contacts.confirmedMs(name)));
  }

  get #inLostZones(): string[] {
    const { hosts, port } = this.#context;
    const away = this.needed === 0 ? [] : hosts.departures.filter(({ hasEnded }) => !hasEnded);
    return away.map(({ host }) => host.name).filter((name) => port.absence(name) === 'zoneLost');
  }

  /** Extends the lease from the latest confirmations, and tells the engine which hosts to probe from now on. */
  renew(): void {
    this.#extend();
    this.#contacts.update();
  }

  quorums(): readonly Quorum[] {
    const { needed } = this;
    if (needed === 0) return NOBODY;
    const { view } = this.#context.hosts;
    const inLostZones = this.#inLostZones;
    const key = JSON.stringify([needed, inLostZones]);
    if (this.#known?.view !== view || this.#known.key !== key) {
      const each = inLostZones.map((name) => ({ members: [name], needed: 1 }));
      this.#known = { view, key, quorums: [{ members: this.#others, needed }, ...each] };
    }
    return this.#known.quorums;
  }

  tick(): number {
    this.#extend();
    this.#wasValid = !this.isLost && this.isValid;
    this.#tickedMs = this.#context.clock.now();
    this.#onTick();
    return this.#untilMs;
  }

  /**
   * Extends the lease from the confirmations that the engine has collected. If the lease ran out since the previous
   * call, that counts as a lapse even when the confirmations are fresh. The engine keeps probing while the program is
   * blocked, but a blocked or paused program must lose its right to answer calls.
   */
  #extend(): void {
    const nowMs = this.#context.clock.now();
    const { needed } = this;
    if (this.#isHeld && nowMs >= this.#untilMs) this.onLapse?.(this.#untilMs - lengthOf(this.#extendedWith));
    // When a join makes confirmations necessary, the first ones need time to arrive.
    const isUnconfirmed = needed === 0 || (this.#isHeld && nowMs < this.#untilMs && this.#extendedWith === 0);
    this.#untilMs = Math.max(this.#untilMs, (isUnconfirmed ? nowMs : this.#confirmedMs) + lengthOf(needed));
    this.#extendedWith = needed;
    this.#isHeld = nowMs < this.#untilMs;
  }

  get #others(): string[] {
    const { hosts, port } = this.#context;
    return hosts.view.hosts.map(({ name }) => name).filter((name) => name !== port.node);
  }

  /**
   * The time from which the lease counts. For each other host, take the time at which we sent the last probe that it
   * confirmed. The lease needs `needed` hosts, so it counts from the oldest of the `needed` most recent times.
   */
  get #confirmedMs(): number {
    const latestFirst = this.#others.map((name) => this.#contacts.confirmedMs(name)).sort((a, b) => b - a || 0);
    return latestFirst[this.needed - 1] ?? Number.NEGATIVE_INFINITY;
  }
}
