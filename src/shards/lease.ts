import { NO_BYTES } from '../calls/frames.ts';
import { SERVICE } from '../calls/request.ts';
import type { Context } from './context.ts';
import type { ShardsPort } from './port.ts';

/** A host may serve for this long after it has sent probes that a quorum has confirmed, ms. */
export const QUORUM_LEASE_MS = 1200;
/** A lease of this age is renewed with the hosts that answered last, and one of that age with all, ms. */
const RENEW_MS = 300;
const URGENT_MS = 500;
const TICK_MS = 200;
/**
 * A host whose timers were late by this much may have been declared dead, ms. It gets as long again to renew
 * its lease.
 */
const BLOCKED_MS = 600;

/**
 * When other members last confirmed a probe. Their engines answer, so a blocked program does not matter. A
 * member closes the links of one that it has declared dead, and so confirms nothing for it. All names share
 * one instance.
 */
export class Contacts {
  readonly #port: ShardsPort;
  /** When the latest confirmed probe was sent. */
  readonly #confirmedMs = new Map<string, number>();
  readonly #probing = new Set<string>();

  constructor(port: ShardsPort) {
    this.#port = port;
  }

  confirmedMs(member: string): number {
    return this.#confirmedMs.get(member) ?? Number.NEGATIVE_INFINITY;
  }

  probe(member: string): void {
    const { calls, clock } = this.#port;
    const sentMs = clock.now();
    if (this.#probing.has(member) || sentMs - this.confirmedMs(member) < TICK_MS) return;
    this.#probing.add(member);
    const request = calls.request(member, SERVICE.probes, NO_BYTES, (outcome) => {
      cancel();
      this.#probing.delete(member);
      if (outcome instanceof Uint8Array) this.#confirmedMs.set(member, sentMs);
    });
    const cancel = clock.after(QUORUM_LEASE_MS, () => {
      // After a partition, a new stream works sooner than one that TCP has backed off.
      calls.replaceLink(member);
      request.cancel('timed out');
    });
  }

  onMemberChange(member: string): void {
    if (this.#confirmedMs.has(member) && !this.#port.member(member)) this.#confirmedMs.delete(member);
  }
}

interface Confirmations {
  /** The other hosts, those with the latest confirmations first. */
  readonly others: readonly string[];
  /** The time that a quorum has confirmed. */
  readonly confirmedMs: number;
}

/**
 * Proof that a host is on the side of a quorum. The member list cannot give it: a member that is cut off
 * takes seconds to suspect all others, while they declare it dead within one. Without a quorum the lease
 * needs no confirmation, and lapses only for the time in which the host does not run.
 */
export class Lease {
  /** Number of other hosts that must confirm. */
  readonly needed: number;
  /** Called once for each time that it has run out, before it is valid again, with its last renewal. */
  onLapse: ((renewedMs: number) => void) | undefined;
  readonly #context: Context;
  readonly #contacts: Contacts;
  readonly #onTick: () => void;
  #untilMs = Number.NEGATIVE_INFINITY;
  #graceUntilMs = Number.NEGATIVE_INFINITY;
  #tickedMs: number;
  #wasValid = false;
  #isHeld = false;

  constructor(context: Context, contacts: Contacts, quorum: number, onTick: () => void) {
    this.#context = context;
    this.#contacts = contacts;
    this.needed = quorum - 1;
    this.#onTick = onTick;
    this.#tickedMs = context.clock.now();
    context.after(TICK_MS, () => this.#tick());
  }

  get isValid(): boolean {
    const nowMs = this.#context.clock.now();
    if (nowMs >= this.#untilMs) this.#extend();
    return nowMs < this.#untilMs;
  }

  /** The host must close its shards. */
  get isLost(): boolean {
    if (this.isValid) return false;
    const nowMs = this.#context.clock.now();
    if (this.#wasValid && nowMs - this.#tickedMs >= BLOCKED_MS) this.#graceUntilMs = nowMs + BLOCKED_MS;
    this.#wasValid = false;
    return nowMs >= this.#graceUntilMs;
  }

  /** When a host in a lost zone last confirmed a probe. If TCP still works, it has renewed its lease too. */
  get lostZoneContactMs(): number {
    return Math.max(...this.#inLostZones.map((name) => this.#contacts.confirmedMs(name)));
  }

  get #inLostZones(): string[] {
    const { hosts, port } = this.#context;
    const away = this.needed === 0 ? [] : hosts.departures.filter(({ hasEnded }) => !hasEnded);
    return away.map(({ host }) => host.name).filter((name) => port.absence(name) === 'zoneLost');
  }

  /** Sends the probes that are due. */
  renew(): void {
    const { others, confirmedMs } = this.#extend();
    const ageMs = this.#context.clock.now() - confirmedMs;
    if (ageMs < RENEW_MS || others.length < this.needed) return;
    // If one of these has crashed, all are asked in the next tick, with half of the lease left.
    for (const name of ageMs < URGENT_MS ? others.slice(0, this.needed) : others) this.#contacts.probe(name);
  }

  #extend(): Confirmations {
    const nowMs = this.#context.clock.now();
    const lengthMs = this.needed === 0 ? BLOCKED_MS : QUORUM_LEASE_MS;
    if (this.#isHeld && nowMs >= this.#untilMs) this.onLapse?.(this.#untilMs - lengthMs);
    const found = this.needed === 0 ? { others: [], confirmedMs: nowMs } : this.#confirmations();
    this.#untilMs = Math.max(this.#untilMs, found.confirmedMs + lengthMs);
    this.#isHeld = nowMs < this.#untilMs;
    return found;
  }

  #confirmations(): Confirmations {
    const { hosts, port } = this.#context;
    const contacts = this.#contacts;
    const others = hosts.view.hosts.map(({ name }) => name).filter((name) => name !== port.node);
    others.sort((a, b) => contacts.confirmedMs(b) - contacts.confirmedMs(a) || 0);
    const last = others[this.needed - 1];
    const confirmedMs = last === undefined ? Number.NEGATIVE_INFINITY : contacts.confirmedMs(last);
    return { others, confirmedMs };
  }

  #tick(): void {
    const context = this.#context;
    this.renew();
    for (const name of this.#inLostZones) this.#contacts.probe(name);
    this.#wasValid = !this.isLost && this.isValid;
    this.#tickedMs = context.clock.now();
    this.#onTick();
    const leftMs = Math.ceil(this.#untilMs - this.#tickedMs);
    context.after(leftMs > 0 ? Math.min(TICK_MS, leftMs) : TICK_MS, () => this.#tick());
  }
}
