import type { MemberRef, ZoneView } from '../../../core/protocol/layer.ts';
import type { ZoneLinkReport } from './message.ts';

/** A zone is silent when nobody has heard from it for this long, ms. */
const SILENT_MS = 3000;
/** The relays notice an outage within this time, ms. */
const NOTICED_MS = 3 * SILENT_MS;
/** If the member lists of two zones differ for less than this time, we assume that an update is still in flight, ms. */
const DIFFERENCE_MS = 1000;
/** How long exchangeSoon() stays in effect, ms. */
const EXCHANGE_SOON_MS = 5000;
/**
 * Pause between two exchanges of member lists with one zone, if the lists still differ after the first exchange, ms.
 */
const EXCHANGE_MS = 10_000;
/**
 * The largest accepted increase of `linkEpoch`, the counter of reachability changes. Without a limit, a forged value
 * could be so high that no later one could supersede it.
 */
const LEAP_MAX = 16;
/**
 * An epoch up to this value is accepted in one step, whatever LEAP_MAX says. A new member starts at epoch 0, and would
 * otherwise catch up in many steps and gossip each of them. With an outage every five minutes, a link takes five years
 * to get here.
 */
const PLAUSIBLE_EPOCH_MAX = 2 ** 20;

/** Byte rates are averaged over this many seconds. */
const RATE_S = 10;

type Bytes = ReturnType<ZoneView['bytes']>;

/** What a member knows about the link to another zone, or about the other relays of its own zone. */
export class ZoneLink {
  /** The last round trip, ms; undefined before the first one. */
  roundTripMs: number | undefined;
  /** When a heartbeat of the zone last arrived, and when the last one did that answered ours. */
  #receivedMs = Number.NEGATIVE_INFINITY;
  #answeredMs = Number.NEGATIVE_INFINITY;
  /** When we last knew that packets pass in both directions. `#confirmedMs` is when another relay last said so. */
  #heardMs = Number.NEGATIVE_INFINITY;
  #confirmedMs: number;
  /**
   * A counter that is incremented whenever reachability changes. An odd value means that the zone cannot be reached.
   */
  linkEpoch = 0;
  /** Since when the zone has been unreachable. */
  lostMs = 0;
  /**
   * The time since which our member list has differed from the zone's; undefined while they are equal. `#partner` is
   * the member of that zone whose list differed.
   */
  #differsMs: number | undefined;
  #partner: MemberRef | undefined;
  /** When our member list last equalled that of the zone. */
  #equalMs: number;
  /** The byte counters of the last few seconds, the latest last. */
  readonly #measured: (Bytes & { readonly atMs: number })[] = [];
  #exchangedMs = Number.NEGATIVE_INFINITY;
  /** Until this time, the first relay exchanges differing member lists without a wait. See exchangeSoon(). */
  #hurriedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(nowMs: number) {
    this.#confirmedMs = nowMs;
    this.#equalMs = nowMs;
  }

  get isLost(): boolean {
    return this.linkEpoch % 2 === 1;
  }

  /**
   * Notes a heartbeat of the zone. `isMutual`: its sender receives our heartbeats. If it does not, its earlier requests
   * prove nothing either, because it goes on saying so for SILENT_MS after the last one.
   */
  onHeartbeat(nowMs: number, isAnswer: boolean, isMutual: boolean): void {
    this.#receivedMs = nowMs;
    if (isAnswer) this.#answeredMs = nowMs;
    this.#heardMs = isMutual ? nowMs : this.#answeredMs;
  }

  /** True when a heartbeat of the zone has arrived in the last seconds. */
  isReceived(nowMs: number): boolean {
    return nowMs - this.#receivedMs <= SILENT_MS;
  }

  /** True when we have been in contact with the zone, in both directions, in the last seconds. */
  isHeard(nowMs: number): boolean {
    return nowMs - this.#heardMs <= SILENT_MS;
  }

  /** True when the zone counts as reachable, but our last contact with it is more than `ms` ago. */
  isInDoubt(nowMs: number, ms: number): boolean {
    return !this.isLost && nowMs - this.#heardMs > ms;
  }

  /** True when neither we nor any other relay has heard from the zone for SILENT_MS. */
  isSilent(nowMs: number): boolean {
    return !this.isHeard(nowMs) && nowMs - this.#confirmedMs > SILENT_MS;
  }

  /** Notes that another relay says that it hears from this zone. */
  onConfirmed(nowMs: number): void {
    this.#confirmedMs = nowMs;
  }

  /** Records whether our member list equals that of `member`, who belongs to the other zone. */
  onCompared(nowMs: number, isEqual: boolean, member: MemberRef): void {
    this.#differsMs = isEqual ? undefined : (this.#differsMs ?? nowMs);
    this.#partner = isEqual ? undefined : member;
    if (isEqual) this.#equalMs = nowMs;
  }

  /** Samples the link's cumulative byte counters, from which report() computes rates. Call this once a second. */
  measure(atMs: number, { sent, received }: Bytes): void {
    this.#measured.push({ atMs, sent, received });
    if (this.#measured.length > RATE_S + 1) this.#measured.shift();
  }

  report(nowMs: number): ZoneLinkReport {
    const isEqual = this.#differsMs === undefined && this.isHeard(nowMs);
    const nothing = { atMs: nowMs, sent: 0, received: 0 };
    const { [0]: first = nothing, length } = this.#measured;
    const { atMs, sent, received } = this.#measured[length - 1] ?? nothing;
    const inSecond = (bytes: number): number =>
      Math.round((1000 * Math.max(0, bytes)) / Math.max(1, atMs - first.atMs));
    return {
      linkEpoch: this.linkEpoch,
      roundTripMs: this.roundTripMs,
      lagMs: isEqual ? 0 : nowMs - this.#equalMs,
      sent,
      received,
      sentPerSecond: inSecond(sent - first.sent),
      receivedPerSecond: inSecond(received - first.received),
    };
  }

  /**
   * Returns the member with which to exchange member lists now, if any. `rank` is our position among our zone's relays.
   * Each rank waits longer than the one before, so usually only the first relay has to do the exchange. Only
   * the first one hurries, because the deaths that it learns are checked for over a second before the lists are equal.
   */
  dueExchange(nowMs: number, rank: number): MemberRef | undefined {
    if (this.#differsMs === undefined) return undefined;
    const waitedMs = nowMs - this.#differsMs;
    const isDue = waitedMs >= DIFFERENCE_MS * (1 + rank) && nowMs - this.#exchangedMs >= EXCHANGE_MS;
    if (!isDue && !(rank === 0 && nowMs < this.#hurriedUntilMs)) return undefined;
    this.#hurriedUntilMs = Number.NEGATIVE_INFINITY;
    this.#exchangedMs = nowMs;
    return this.#partner;
  }

  /** Makes the next exchange of lists happen sooner. Call it when an update has probably been lost. */
  exchangeSoon(nowMs: number): void {
    this.#hurriedUntilMs = nowMs + EXCHANGE_SOON_MS;
  }

  /** Applies a link epoch received from a member of our zone. Returns false when it is not new. */
  acceptEpoch(nowMs: number, linkEpoch: number): boolean {
    if (linkEpoch <= this.linkEpoch) return false;
    const limit = Math.max(this.linkEpoch, PLAUSIBLE_EPOCH_MAX) + LEAP_MAX;
    // An epoch that is cut to the limit keeps its parity, which says whether the zone is reachable.
    this.setEpoch(nowMs, linkEpoch <= limit ? linkEpoch : limit - ((linkEpoch - limit) % 2));
    return true;
  }

  /**
   * Takes a relay's report that the zone is reachable, and returns the epoch that ends our outage, if any. A lower
   * epoch than ours counts only if that relay hears the zone: the outage was then ours, on one side of a partition.
   */
  epochOfReturn({ linkEpoch, lagMs, roundTripMs }: ZoneLinkReport): number | undefined {
    if (!this.isLost) return undefined;
    if (linkEpoch > this.linkEpoch) return linkEpoch;
    return lagMs === 0 && roundTripMs !== undefined ? this.linkEpoch + 1 : undefined;
  }

  /** Adopts the start of an outage from a relay's report, because the outage may be older than this process. */
  onReported(nowMs: number, { linkEpoch, lagMs }: ZoneLinkReport): void {
    if (!this.isLost || linkEpoch !== this.linkEpoch) return;
    this.#equalMs = Math.min(this.#equalMs, nowMs - lagMs);
    this.lostMs = Math.min(this.lostMs, this.#equalMs + NOTICED_MS);
  }

  setEpoch(nowMs: number, linkEpoch: number): void {
    this.lostMs = nowMs;
    // The lag of a lost zone tells other relays the age of the outage, so it must not include an earlier difference.
    if (linkEpoch % 2 === 1) this.#equalMs = Math.max(this.#equalMs, nowMs - NOTICED_MS);
    // Some relay hears the zone. Our own silence dates from the outage, and must not lose the zone again.
    else this.onConfirmed(nowMs);
    this.linkEpoch = linkEpoch;
    // Exchange member lists soon, because many updates were probably missed while the zone was unreachable.
    this.exchangeSoon(nowMs);
  }
}
