import type { BuiltInKind, BuiltInPort } from '../../../core/protocol/built-in.ts';
import type { Layer, MemberRef, ZoneView } from '../../../core/protocol/layer.ts';
import { HASH_START, hash32 } from '../../../core/util/hash.ts';
import { type AnyCommand, type Command, refuseCommand } from '../command.ts';
import {
  encodeHeartbeat,
  encodeLinkReports,
  encodeZoneState,
  HEARD_MAX,
  type Heartbeat,
  type LinkReports,
  parseZoneMessage,
  REPORTS_MAX,
  ZONE_MESSAGE,
  ZONE_MESSAGE_BYTES_MAX,
  type ZoneLinkReport,
  type ZoneState,
} from './message.ts';
import { ZoneLink } from './zone-link.ts';

/** Pause between two heartbeats to the same zone, ms. */
export const HEARTBEAT_MS = 1000;
/** The number of heartbeats sent at once after a second without contact, so that packet loss does not look like a cut. */
const REQUESTS_IN_DOUBT = 3;
/** A timer that is more than this many ms late indicates that our process was paused. */
const LATE_MS = 1000;
/** The members of a zone that nobody has reached for this long are declared dead, ms. */
export const FORGET_MS = 3_600_000;
/** When more zones than this are tracked, unreachable zones without living members are forgotten. */
export const ZONE_LINKS_MAX = 128;
/** During an outage, all members together ask the relays at most about this often per second whether it still lasts. */
const POLLS_PER_SECOND = 10;
/** Longer round trips are discarded, ms. */
const ROUND_TRIP_MAX_MS = 60_000;

/** The status of the link to another zone. This layer's command `lines` returns one for each zone. */
export interface ZoneLinkStatus {
  readonly zone: string;
  /** False when no relay of our zone can reach the other zone. */
  readonly isReachable: boolean;
  /** What the relays of our zone report about the link; undefined when none has answered yet. */
  readonly report: ZoneLinkReport | undefined;
}

export interface ZonesCommands {
  lines: { args: undefined; answer: readonly ZoneLinkStatus[] };
}

/**
 * Monitors the other zones (protocol §27). The relays of a zone, which are its three oldest members, exchange
 * heartbeats with the relays of other zones, and exchange member lists when the lists differ. All members of a zone are
 * told when another zone becomes unreachable ("lost"). Only members that have a zone run this layer.
 *
 * To get statistics about the other zones, a member asks the three relays of its own zone. It adds up their byte
 * counts, and takes the shortest round trip and the shortest lag that they report. A member that has just joined also
 * asks them once, to learn which zones are already lost.
 */
export const zones: BuiltInKind = {
  id: 6,
  name: 'zones',
  limits: { bodyBytes: ZONE_MESSAGE_BYTES_MAX, perSecond: 100, answers: 1 },
  keepsToZone: true,
  create: (port) => new ZoneWatch(port),
};

type Reports = ReadonlyMap<number, ZoneLinkReport>;

/**
 * Collects the zone link reports of our zone's relays. Each relay carries only part of a link's traffic, so all are
 * queried.
 */
class LinkInquiry {
  readonly #waiting: ((reports: Reports) => void)[] = [];
  readonly #silent = new Set<MemberRef>();
  #answers: Reports[] = [];
  /** The result of the last inquiry that got at least one answer. */
  #last: Reports = new Map();
  #startMs = 0;

  get isOpen(): boolean {
    return this.#waiting.length > 0;
  }

  /**
   * Starts an inquiry, or joins the one that is running. Returns the relays that must be asked now. `own` holds our own
   * reports if we are a relay.
   */
  start(
    nowMs: number,
    others: readonly MemberRef[],
    own: Reports | undefined,
    notify: (reports: Reports) => void,
  ): readonly MemberRef[] {
    this.#waiting.push(notify);
    if (this.#waiting.length > 1) return [];
    this.#startMs = nowMs;
    this.#answers = own === undefined ? [] : [own];
    for (const relay of others) this.#silent.add(relay);
    if (others.length === 0) this.#end();
    return others;
  }

  onAnswer(from: MemberRef, reports: Reports): void {
    if (!this.#silent.delete(from)) return;
    this.#answers.push(reports);
    if (this.#silent.size === 0) this.#end();
  }

  /** Ends the inquiry if it began at or before `beforeMs`. Relays that have not answered by now may have died. */
  giveUp(beforeMs: number): void {
    if (this.isOpen && this.#startMs <= beforeMs) this.#end();
  }

  #end(): void {
    this.#silent.clear();
    if (this.#answers.length > 0) this.#last = merged(this.#answers);
    for (const notify of this.#waiting.splice(0)) notify(this.#last);
  }
}

function merged(answers: readonly Reports[]): Reports {
  const all = new Map<number, ZoneLinkReport>();
  for (const [zone, one] of answers.flatMap((reports) => [...reports])) {
    const other = all.get(zone);
    all.set(zone, other === undefined ? one : both(one, other));
  }
  return all;
}

/**
 * Merges the reports of two relays. The relays forward updates to each other, so the lag is that of the most up-to-date
 * one.
 */
function both(a: ZoneLinkReport, b: ZoneLinkReport): ZoneLinkReport {
  const tripMs = Math.min(a.roundTripMs ?? Number.POSITIVE_INFINITY, b.roundTripMs ?? Number.POSITIVE_INFINITY);
  return {
    linkEpoch: Math.max(a.linkEpoch, b.linkEpoch),
    roundTripMs: tripMs === Number.POSITIVE_INFINITY ? undefined : tripMs,
    lagMs: Math.min(a.lagMs, b.lagMs),
    sent: a.sent + b.sent,
    received: a.received + b.received,
    sentPerSecond: a.sentPerSecond + b.sentPerSecond,
    receivedPerSecond: a.receivedPerSecond + b.receivedPerSecond,
  };
}

class ZoneWatch implements Layer {
  readonly #port: BuiltInPort;
  readonly #zones: ZoneView;
  /** The links by zone name. Our own zone has an entry too, for its other relays. */
  readonly #links = new Map<string, ZoneLink>();
  #wasRelay = false;
  #round = 0;
  readonly #inquiry = new LinkInquiry();
  #hasAsked = false;
  /**
   * When the next tick is due. Undefined when there is nothing to do: we are not a relay, track no zone, and await no
   * answer from the relays.
   */
  dueMs: number | undefined;

  constructor(port: BuiltInPort) {
    this.#port = port;
    this.#zones = port.zones as ZoneView;
    this.dueMs = Math.ceil(port.random() * HEARTBEAT_MS);
  }

  tick(nowMs: number): void {
    // A late timer means that our process was paused. Heartbeats from that time are lost or still in our socket, so
    // restart the silence timers rather than count the pause against the other zones.
    if (nowMs - (this.dueMs ?? nowMs) > LATE_MS) for (const link of this.#links.values()) link.onConfirmed(nowMs);
    this.dueMs = nowMs + HEARTBEAT_MS;
    this.#round++;
    this.#inquiry.giveUp(nowMs - HEARTBEAT_MS);
    const { own } = this.#zones;
    const rank = this.#rank;
    // Ask the relays once, because zones may have been lost before we joined.
    if (rank < 0 && !this.#hasAsked) this.#inquire(nowMs, () => {});
    if (rank < 0 && this.#links.size === 0) {
      if (!this.#inquiry.isOpen) this.dueMs = undefined;
      return;
    }
    const others = this.#zones.others();
    for (const [zone, { isLost, linkEpoch }] of this.#links) {
      // Only a relay measures links. Any other member remembers just their epochs, and needs no timer without one.
      if (rank < 0 && linkEpoch === 0) this.#links.delete(zone);
      // Stop tracking zones that have no members left. Keep an unreachable (lost) zone, though, so that the program is
      // told when it returns. That exception ends above ZONE_LINKS_MAX zones, because any member can invent zones.
      const isOver = !isLost || this.#links.size > ZONE_LINKS_MAX;
      if (zone === own || others.includes(zone) || !isOver) continue;
      this.#links.delete(zone);
      this.#zones.lost.delete(zone);
    }
    if (rank >= 0 && !this.#wasRelay) {
      // We have just become a relay. Restart the silence timers, because we have had no heartbeats so far. Exchange
      // member lists soon, because the previous relay may have died with unsent updates.
      for (const zone of [own, ...others]) {
        const link = this.#linkTo(nowMs, zone);
        link.onConfirmed(nowMs);
        link.exchangeSoon(nowMs);
      }
    }
    this.#wasRelay = rank >= 0;
    const isAnyLost = others.some((zone) => this.#zones.lost.has(zone));
    if (isAnyLost) this.#repairEpochs(nowMs);
    if (rank < 0) return;
    for (const relay of this.#zones.relays(own)) {
      if (relay === this.#port.self) continue;
      this.#send(nowMs, ZONE_MESSAGE.request, relay, nowMs);
      // A relay that has started during an outage must learn when the outage began.
      if (isAnyLost) this.#sendReports(nowMs, relay);
    }
    this.#exchangeIfDue(nowMs, own, rank);
    for (const zone of others) {
      const theirs = this.#zones.relays(zone);
      const link = this.#linkTo(nowMs, zone);
      const requests = link.isInDoubt(nowMs, HEARTBEAT_MS) ? REQUESTS_IN_DOUBT : 1;
      for (let i = 0; i < requests; i++)
        this.#send(nowMs, ZONE_MESSAGE.request, theirs[(rank + this.#round + i) % theirs.length] as MemberRef, nowMs);
      link.measure(nowMs, this.#zones.bytes(zone));
      this.#judge(nowMs, zone);
      this.#exchangeIfDue(nowMs, zone, rank);
    }
  }

  /** Schedules an immediate tick if the member changes have made us a relay. */
  membersChanged(nowMs: number): void {
    if (!this.#wasRelay && this.#rank >= 0) this.dueMs = nowMs;
    // A new relay asks at once for the lost zones, because the relay that it replaces may be about to leave.
    if (!this.#hasAsked && this.#rank >= 0 && this.#zones.relays(this.#zones.own).length > 1)
      this.#inquire(nowMs, () => {});
  }

  receive(nowMs: number, from: MemberRef, body: Uint8Array): void {
    const message = parseZoneMessage(body);
    const zone = this.#zones.zoneOf(from);
    if (message === undefined || zone === '') this.#port.refuse();
    else if (message.kind === ZONE_MESSAGE.ask) {
      if (zone === this.#zones.own) this.#sendReports(nowMs, from);
    } else if (message.kind === ZONE_MESSAGE.links) this.#receiveLinkReports(nowMs, from, zone, message);
    else if (message.kind === ZONE_MESSAGE.state) this.#receiveState(nowMs, zone, message);
    else this.#receiveHeartbeat(nowMs, from, zone, message);
  }

  command(nowMs: number, ...call: AnyCommand): void {
    const [name, , answer] = call as Command<ZonesCommands>;
    if (name !== 'lines') {
      refuseCommand(name, answer);
      return;
    }
    this.#inquire(nowMs, (reports) =>
      answer(
        this.#zones.others().map((zone): ZoneLinkStatus => {
          return { zone, isReachable: !this.#zones.lost.has(zone), report: reports.get(hashOf(zone)) };
        }),
      ),
    );
  }

  #inquire(nowMs: number, notify: (reports: LinkReports['reports']) => void): void {
    this.dueMs ??= nowMs + HEARTBEAT_MS;
    const relays = this.#zones.relays(this.#zones.own).filter((relay) => relay !== this.#port.self);
    this.#hasAsked ||= relays.length > 0;
    const own = this.#rank >= 0 ? this.#reports(nowMs) : undefined;
    for (const relay of this.#inquiry.start(nowMs, relays, own, notify))
      this.#port.send(relay, Uint8Array.of(ZONE_MESSAGE.ask), { isBare: true });
  }

  /** A member that is cut off or paused misses the gossip about the start of an outage, or about its end. */
  #repairEpochs(nowMs: number): void {
    const port = this.#port;
    if (this.#wasRelay) for (const member of port.sample(1)) this.#sendReports(nowMs, member);
    else if (port.random() * port.view.digest().count < POLLS_PER_SECOND) {
      const relays = this.#zones.relays(this.#zones.own);
      const relay = relays[this.#round % relays.length];
      if (relay) port.send(relay, Uint8Array.of(ZONE_MESSAGE.ask), { isBare: true });
    }
  }

  #sendReports(nowMs: number, to: MemberRef): void {
    this.#port.send(to, encodeLinkReports({ reports: this.#reports(nowMs) }), { isBare: true });
  }

  #receiveLinkReports(nowMs: number, from: MemberRef, zone: string, { reports }: LinkReports): void {
    // others() searches the whole member table, so call it only if a zone is lost here, or in a report (an odd epoch).
    const isAnyLost = this.#zones.lost.size > 0 || [...reports.values()].some(({ linkEpoch }) => linkEpoch % 2 === 1);
    for (const name of isAnyLost ? this.#zones.others() : []) {
      const report = reports.get(hashOf(name));
      if (!report || zone !== this.#zones.own) continue;
      const linkEpoch = report.linkEpoch % 2 === 1 ? report.linkEpoch : this.#links.get(name)?.epochOfReturn(report);
      if (linkEpoch === undefined) continue;
      this.#receiveState(nowMs, zone, { kind: ZONE_MESSAGE.state, linkEpoch, zone: name });
      this.#links.get(name)?.onReported(nowMs, report);
    }
    this.#inquiry.onAnswer(from, reports);
  }

  /** The state of our zone links, by the hash of the zone's name. */
  #reports(nowMs: number): Map<number, ZoneLinkReport> {
    const reports = new Map<number, ZoneLinkReport>();
    for (const zone of this.#zones.others().slice(0, REPORTS_MAX)) {
      const link = this.#links.get(zone);
      if (link !== undefined) reports.set(hashOf(zone), link.report(nowMs));
    }
    return reports;
  }

  #receiveState(nowMs: number, zone: string, message: ZoneState): void {
    if (zone !== this.#zones.own || this.#zones.relays(message.zone).length === 0) return;
    const link = this.#linkTo(nowMs, message.zone);
    const wasLost = link.isLost;
    // The link epoch counts the changes of a zone's reachability. Gossip it if it is new to us. If the received epoch
    // is outdated and we are a relay, gossip the current one, because the sender may be a new relay that lacks it.
    if (link.acceptEpoch(nowMs, message.linkEpoch) || (this.#wasRelay && message.linkEpoch < link.linkEpoch))
      this.#notify(message.zone, link, wasLost);
  }

  /** Our rank among the relays of our zone; -1 when we are not a relay. */
  get #rank(): number {
    return this.#zones.relays(this.#zones.own).indexOf(this.#port.self);
  }

  #receiveHeartbeat(nowMs: number, from: MemberRef, zone: string, { kind, sentMs, digest, heard }: Heartbeat): void {
    const link = this.#linkTo(nowMs, zone);
    const isAnswer = kind === ZONE_MESSAGE.answer;
    const isMutual = isAnswer || heard.includes(hashOf(this.#zones.own));
    link.onHeartbeat(nowMs, isAnswer, isMutual);
    if (kind === ZONE_MESSAGE.request) this.#send(nowMs, ZONE_MESSAGE.answer, from, sentMs);
    else {
      const tookMs = ((nowMs >>> 0) - sentMs) >>> 0;
      if (tookMs <= ROUND_TRIP_MAX_MS) link.roundTripMs = tookMs;
    }
    const [first, second] = this.#zones.digest();
    link.onCompared(nowMs, first === digest[0] && second === digest[1], from);
    for (const [name, other] of this.#links) {
      if (!(other === link ? isMutual : heard.includes(hashOf(name)))) continue;
      other.onConfirmed(nowMs);
      if (other.isLost) this.#linkEpoch(nowMs, name, other);
    }
    const rank = this.#rank;
    if (rank >= 0) this.#exchangeIfDue(nowMs, zone, rank);
  }

  /** Marks a silent zone as unreachable. After FORGET_MS in that state, declares the zone's members dead. */
  #judge(nowMs: number, zone: string): void {
    const link = this.#linkTo(nowMs, zone);
    if (!link.isLost && link.isSilent(nowMs)) this.#linkEpoch(nowMs, zone, link);
    else if (link.isLost && nowMs - link.lostMs >= FORGET_MS) this.#zones.forget(zone);
  }

  /** Toggles a zone between reachable and unreachable by incrementing its link epoch, and announces the change. */
  #linkEpoch(nowMs: number, zone: string, link: ZoneLink): void {
    const wasLost = link.isLost;
    link.setEpoch(nowMs, link.linkEpoch + 1);
    this.#notify(zone, link, wasLost);
  }

  /** Notifies the program and our zone of a new link epoch. */
  #notify(zone: string, { isLost, linkEpoch }: ZoneLink, wasLost: boolean): void {
    this.#port.gossip(encodeZoneState({ linkEpoch, zone }));
    if (isLost) this.#zones.lost.add(zone);
    else this.#zones.lost.delete(zone);
    if (isLost !== wasLost) this.#port.report({ type: 'zone', zone, isLost });
  }

  #exchangeIfDue(nowMs: number, zone: string, rank: number): void {
    const partner = this.#linkTo(nowMs, zone).dueExchange(nowMs, rank);
    if (partner) this.#zones.exchange(partner);
  }

  #send(nowMs: number, kind: Heartbeat['kind'], to: MemberRef, sentMs: number): void {
    const theirs = this.#zones.zoneOf(to);
    const heard = this.#links.get(theirs)?.isReceived(nowMs) ? [hashOf(theirs)] : [];
    for (const [zone, link] of this.#links)
      if (zone !== theirs && link.isHeard(nowMs) && heard.length < HEARD_MAX) heard.push(hashOf(zone));
    this.#port.send(to, encodeHeartbeat({ kind, sentMs: sentMs >>> 0, digest: this.#zones.digest(), heard }), {
      isBare: true,
    });
  }

  #linkTo(nowMs: number, zone: string): ZoneLink {
    let link = this.#links.get(zone);
    if (link === undefined) {
      link = new ZoneLink(nowMs);
      this.#links.set(zone, link);
      this.dueMs ??= nowMs + HEARTBEAT_MS;
    }
    return link;
  }
}

function hashOf(zone: string): number {
  return hash32(HASH_START, zone) >>> 0;
}
