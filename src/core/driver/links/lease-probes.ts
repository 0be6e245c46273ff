import { NO_BYTES } from '../../calls/frames.ts';
import { Confirmation, type LeaseRequest, QUORUM_LEASE_MS, type Quorum, RENEW_MS } from '../../calls/lease-port.ts';
import { SERVICE } from '../../calls/request.ts';
import type { GossipEngine } from '../../protocol/engine.ts';
import type { LeaseOffload } from '../../transport/lease-offload.ts';
import { Backoff } from '../../util/backoff.ts';
import { Prng } from '../../util/prng.ts';
import { LINK } from '../../wire/link.ts';
import { EngineCalls } from './engine-calls.ts';
import type { LinkWorld } from './peer-links.ts';

/**
 * To renew a lease, we first probe only as many members as the quorum needs. If one of them does not confirm within
 * this many ms, for example because it has crashed, we probe all members. Half of the lease's duration is still left at
 * that point.
 */
const RETRY_MS = 200;
/** Tolerance for timers that fire early, ms: a renewal counts as due this long before its time. */
const EARLY_MS = 2;
/** A member that has not confirmed a ping is probed on its link for this long. It may lack the addon. */
const PING_AGAIN = { firstMs: 4000, maxMs: 600_000 };

interface Contact {
  readonly published: Confirmation;
  /** When the latest confirmed probe was sent, by the engine's clock. */
  confirmedMs: number;
  isProbing: boolean;
  readonly backoff: Backoff;
  pingsFromMs: number;
}

/**
 * Renews the leases for all shard sets of this host, by probing other members. A probe is an empty record, which the
 * other engine confirms unless it has declared this member dead. Probes have links of their own, so that they never
 * queue behind data. While all goes well, the LeaseOffload takes over, and no JavaScript runs on either engine.
 *
 * The links close meanwhile, and TCP repeats a lost SYN too late for a lease. So pings accompany urgent probes.
 */
export class LeaseProbes {
  readonly #world: LinkWorld;
  readonly #engine: GossipEngine;
  readonly #offload: LeaseOffload | undefined;
  readonly #prng: Prng;
  readonly #ends: EngineCalls;
  #contacts = new Map<string, Contact>();
  #quorums: readonly Quorum[] = [];
  /**
   * The program's clock minus the engine's clock, estimated from the timestamps of LeaseRequests. A request that
   * arrives late makes the estimate too small. That is safe, because the program then only sees its lease expire
   * earlier.
   */
  #offsetMs = Number.NEGATIVE_INFINITY;
  #cancelTimer: (() => void) | undefined;
  /** The members that the offload pings. */
  readonly #pinged: Contact[] = [];
  /** True while the pings alone renew the lease, and no timer runs. */
  #isOffloaded = false;

  constructor(engine: GossipEngine, world: LinkWorld, offload?: LeaseOffload) {
    this.#engine = engine;
    this.#offload = offload;
    // A new process must not repeat the sequence numbers of its predecessor, whose confirmations could be replayed.
    this.#prng = new Prng((engine.config.rngSeed ^ engine.config.startedMs) >>> 0);
    this.#world = world;
    this.#ends = new EngineCalls(engine, world, LINK.layers, () => {});
  }

  renew({ nowMs, quorums, added }: LeaseRequest): void {
    this.#endPings();
    this.#offsetMs = Math.max(this.#offsetMs, nowMs - this.#world.now());
    const contacts = new Map<string, Contact>();
    for (const [member, memory] of added) {
      const published = new Confirmation(memory);
      contacts.set(member, {
        published,
        confirmedMs: Number.NEGATIVE_INFINITY,
        isProbing: false,
        backoff: new Backoff(PING_AGAIN, () => this.#prng.unit()),
        pingsFromMs: 0,
      });
    }
    for (const member of quorums.flatMap(({ members }) => members))
      if (!contacts.has(member)) contacts.set(member, this.#contacts.get(member) as Contact);
    this.#contacts = contacts;
    this.#quorums = quorums;
    this.#plan(true);
  }

  stop(): void {
    this.#endPings();
    this.#quorums = [];
    this.#cancelTimer?.();
    this.#ends.stop();
  }

  /** Sets the timer for the next renewal. With `mayProbe` it sends the probes that are due. */
  #plan(mayProbe: boolean): void {
    const nowMs = this.#world.now();
    const confirmedMs = (member: string): number => (this.#contacts.get(member) as Contact).confirmedMs;
    let dueMs = Number.POSITIVE_INFINITY;
    let isRenewed = true;
    const confirming = new Set<string>();
    const urgent = new Set<string>();
    if (mayProbe) this.#endPings();
    for (const { members, needed } of this.#quorums.filter((one) => one.members.length >= one.needed)) {
      const latestFirst = [...members].sort((a, b) => confirmedMs(b) - confirmedMs(a) || 0);
      const sinceMs = confirmedMs(latestFirst[needed - 1] as string);
      const renewMs = sinceMs + RENEW_MS;
      for (const member of latestFirst.slice(0, needed)) confirming.add(member);
      if (nowMs < renewMs - EARLY_MS) {
        dueMs = Math.min(dueMs, renewMs);
        continue;
      }
      if (!mayProbe) return;
      isRenewed = false;
      const isUrgent = nowMs >= renewMs + RETRY_MS - 2 * EARLY_MS;
      for (const member of isUrgent ? latestFirst : latestFirst.slice(0, needed)) this.#probe(member, nowMs);
      if (isUrgent && nowMs < sinceMs + QUORUM_LEASE_MS) for (const member of members) urgent.add(member);
      dueMs = Math.min(dueMs, (isUrgent ? nowMs : renewMs) + RETRY_MS);
    }
    this.#cancelTimer?.();
    this.#endPings();
    if (!Number.isFinite(dueMs) || (isRenewed && this.#startOffload([...confirming], dueMs))) return;
    this.#startPings([...urgent], nowMs);
    this.#cancelTimer = this.#world.after(dueMs - nowMs, () => this.#plan(true));
  }

  /** Returns false unless the offload can ping all of these members. */
  #startOffload(members: readonly string[], firstMs: number): boolean {
    const takesPings = (member: string): boolean =>
      firstMs >= (this.#contacts.get(member) as Contact).pingsFromMs && this.#engine.leasePing(member) !== undefined;
    this.#isOffloaded = this.#offload !== undefined && members.every(takesPings);
    if (this.#isOffloaded) this.#startPings(members, firstMs);
    return this.#isOffloaded;
  }

  #startPings(members: readonly string[], firstMs: number): void {
    for (const member of this.#offload ? members : []) {
      const [ping, contact] = [this.#engine.leasePing(member), this.#contacts.get(member) as Contact];
      if (!ping) continue;
      this.#offload?.addLeasePing(ping.to.ip, ping.to.port, ping.start, new Uint8Array(contact.published.memory));
      this.#pinged.push(contact);
    }
    // A Confirmation holds its time plus one.
    if (this.#pinged.length > 0)
      this.#offload?.startLeasePings(firstMs, RENEW_MS, this.#offsetMs + 1, this.#prng.next());
  }

  #endPings(): void {
    if (this.#pinged.length === 0) return;
    const nowMs = this.#world.now();
    this.#offload?.stopLeasePings();
    for (const contact of this.#pinged.splice(0)) {
      const confirmedMs = contact.published.sentMs - this.#offsetMs;
      if (confirmedMs > contact.confirmedMs) {
        contact.backoff.reset();
        contact.pingsFromMs = 0;
      }
      contact.confirmedMs = confirmedMs;
      if (this.#isOffloaded && nowMs - confirmedMs > RENEW_MS) contact.pingsFromMs = nowMs + contact.backoff.next();
    }
    this.#isOffloaded = false;
  }

  #probe(member: string, sentMs: number): void {
    const contact = this.#contacts.get(member) as Contact;
    if (contact.isProbing || sentMs - contact.confirmedMs < RETRY_MS) return;
    contact.isProbing = true;
    const { calls } = this.#ends;
    const request = calls.request(member, SERVICE.probes, NO_BYTES, (outcome) => {
      cancel();
      contact.isProbing = false;
      if (!(outcome instanceof Uint8Array) || this.#isOffloaded) return;
      // A later ping may have overtaken this probe.
      if (sentMs + this.#offsetMs < contact.published.sentMs) return;
      contact.confirmedMs = sentMs;
      contact.published.sentMs = sentMs + this.#offsetMs;
      // If this confirmation has renewed the lease, the pending retry timer is no longer needed. Replanning replaces it
      // with the timer for the next renewal, which saves a wake-up.
      this.#plan(false);
    });
    const cancel = this.#world.after(QUORUM_LEASE_MS, () => {
      // Replace the link: after a partition, a new stream works sooner than one that is in TCP's retransmission
      // backoff.
      calls.replaceLink(member);
      request.cancel('timed out');
    });
  }
}
