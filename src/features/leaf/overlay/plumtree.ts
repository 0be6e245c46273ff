import type { MemberRef } from '../../../core/protocol/layer.ts';
import { FixedWindow } from '../../../core/util/rate-limit.ts';

/** A broadcast on its way. */
export interface Payload {
  readonly id: string;
  /** The number of hops that the broadcast took to arrive here. */
  readonly hops: number;
  /** Time since its origin sent it, excluding network transit, ms. */
  readonly ageMs: number;
  readonly origin: string;
  readonly data: Uint8Array;
}

export type Announcement = Pick<Payload, 'id' | 'hops' | 'ageMs'>;

/** The messages that neighbours exchange to spread broadcasts. */
export type TreeMessage =
  | ({ readonly kind: 'payload' } & Payload)
  /** We have these messages. */
  | { readonly kind: 'have'; readonly messages: readonly Announcement[] }
  /**
   * Asks the receiver to send us payloads from now on, and the message `id` at once. If `id` is '', no message is
   * requested.
   */
  | { readonly kind: 'graft'; readonly id: string }
  /** Send me only announcements from now on. */
  | { readonly kind: 'prune' };

export interface TreePort {
  send(to: MemberRef, message: TreeMessage): void;
  /** Called with each new broadcast from another member. */
  deliver(nowMs: number, payload: Payload): void;
  /** Counts a message that breaks the rules. */
  refuse(): void;
}

export interface TreeSettings {
  /** How long an announcement waits for further ones, so that they share a packet, ms. */
  readonly announceMs: number;
  /**
   * The threshold for shortening the tree, in hops. If a neighbour announces a message with at least this many fewer
   * hops than the payload took, that neighbour replaces the payload's sender in the tree.
   */
  readonly shorterBy: number;
}

export const TREE_SETTINGS: TreeSettings = { announceMs: 20, shorterBy: 3 };

/** The maximum age of an accepted message, ms. We remember ids for longer, so no message arrives twice. */
export const MESSAGE_AGE_MS_MAX = 30_000;
const ID_AGE_MS_MAX = 2 * MESSAGE_AGE_MS_MAX;
export const IDS_MAX = 20_000;
/** The maximum total size of the payloads that we cache in case a neighbour requests them, bytes. */
export const KEPT_BYTES_MAX = 4 * 1048576;
/** The maximum number of announced messages that we track as missing. */
export const MISSING_MAX = 1024;
/** The maximum number of announcements in one message. */
export const ANNOUNCED_MAX = 64;
/** How many times we ask each member that has announced a message. */
const ASKED_EACH = 2;
/** The maximum number of payload requests per second between two neighbours, in each direction. */
export const GRAFTS_PER_SECOND = 50;

interface Link {
  readonly member: MemberRef;
  /** True when this neighbour gets payloads. The others get only announcements. */
  isEager: boolean;
  /** Rate limits on payload requests: `grafts` for those from this neighbour, `asked` for those that we send to it. */
  readonly grafts: FixedWindow;
  readonly asked: FixedWindow;
}

/** A broadcast that we cache in case a neighbour requests it. */
interface Kept extends Payload {
  /** When its origin sent it, on our clock. */
  readonly sentMs: number;
  /** Names of the neighbours that already have this broadcast or know of it, and so need no announcement. */
  readonly announced: string[];
}

interface Missing {
  readonly announcedMs: number;
  dueMs: number;
  /** The members that have announced the message. The next one to ask comes first. */
  announcers: { readonly name: string; readonly hops: number }[];
  /** Names of the members from which we have requested the message, one entry per request. */
  readonly asked: string[];
}

const SAMPLES = 32;
/** The initial estimate, before any sample, ms. */
const FIRST_MS = 333;
const MARGIN = 1.5;
const WAIT_MS_MIN = 20;
const WAIT_MS_MAX = 3000;

/**
 * Estimates how long after its first announcement a message arrives. If a member waited for less than that time, it
 * would request messages that are still in flight, and would get them twice.
 */
class OverlayLateness {
  readonly #samples = new Float64Array(SAMPLES).fill(FIRST_MS);
  #next = 0;
  /** How long to wait for an announced message, ms. */
  waitMs = MARGIN * FIRST_MS;

  /** How long to wait for a requested message before asking the next peer that has announced it, ms. */
  get againMs(): number {
    return this.waitMs / 4;
  }

  add(ms: number): void {
    this.#samples[this.#next] = ms;
    this.#next = (this.#next + 1) % SAMPLES;
    this.waitMs = Math.min(WAIT_MS_MAX, Math.max(WAIT_MS_MIN, MARGIN * Math.max(...this.#samples)));
  }
}

/**
 * Spreads broadcasts among neighbours (Plumtree: Leitão, Pereira, Rodrigues 2007). The eager links form a spanning tree
 * and carry the payloads. The other, lazy links carry only announcements. If an announced message does not arrive, the
 * member requests it from the announcer (a graft), which makes that link eager. So the tree builds and repairs itself.
 */
export class Plumtree {
  readonly #port: TreePort;
  readonly #settings: TreeSettings;
  readonly #links = new Map<string, Link>();
  /** The time at which each known message was sent, by id. As in #kept, the oldest entry comes first. */
  readonly #ids = new Map<string, number>();
  readonly #kept = new Map<string, Kept>();
  #keptBytes = 0;
  readonly #missing = new Map<string, Missing>();
  readonly #lateness = new OverlayLateness();
  /** Messages to announce. */
  #recent: Kept[] = [];
  #announceAtMs = Number.POSITIVE_INFINITY;
  /** No request for a message in #missing is due before this time. */
  #missingAtMs = Number.POSITIVE_INFINITY;
  /** True when we have lost a neighbour that was linked to us in the tree. */
  #hasGap = false;
  /** When we got our first neighbour. Announcements of broadcasts that were sent earlier are ignored. */
  #startedMs: number | undefined;

  constructor(port: TreePort, settings: TreeSettings = TREE_SETTINGS) {
    this.#port = port;
    this.#settings = settings;
  }

  get dueMs(): number {
    return Math.min(this.#announceAtMs, this.#missingAtMs);
  }

  /** True when we send payloads to this neighbour. */
  isEager({ name }: MemberRef): boolean {
    return this.#links.get(name)?.isEager === true;
  }

  /** Adds a new neighbour. It may have missed the messages that we have, so we announce them. */
  up(nowMs: number, member: MemberRef): void {
    this.#startedMs ??= nowMs;
    // All links start eager (carrying payloads), and the first broadcast prunes them to a tree. So if any link is lazy,
    // the tree exists. A new link then starts lazy, and joins the tree only to replace a lost tree link (#hasGap).
    const hasTree = [...this.#links.values()].some(({ isEager }) => !isEager);
    const [grafts, asked] = [new FixedWindow(GRAFTS_PER_SECOND), new FixedWindow(GRAFTS_PER_SECOND)];
    const link = { member, isEager: !hasTree, grafts, asked };
    this.#links.set(member.name, link);
    if (hasTree && this.#hasGap) this.#graft(link, '');
    this.#hasGap = false;
    this.#forgetOld(nowMs);
    this.#sendAnnouncement(nowMs, link, [...this.#kept.values()].slice(-ANNOUNCED_MAX));
  }

  down({ name }: MemberRef): void {
    if (this.#links.get(name)?.isEager) this.#hasGap = true;
    this.#links.delete(name);
  }

  broadcast(nowMs: number, id: string, origin: string, data: Uint8Array): void {
    this.#spread(nowMs, { id, hops: 0, ageMs: 0, origin, data }, []);
  }

  receive(nowMs: number, from: MemberRef, message: TreeMessage): void {
    const link = this.#links.get(from.name);
    if (message.kind === 'payload') this.#onPayload(nowMs, link, from, message);
    else if (link === undefined) this.#port.refuse();
    else if (message.kind === 'have') this.#onHave(nowMs, link, message.messages);
    else if (message.kind === 'graft') this.#onGraft(nowMs, link, message.id);
    else link.isEager = false;
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#announceAtMs) this.#announce(nowMs);
    if (nowMs >= this.#missingAtMs) this.#askForMissing(nowMs);
  }

  #onPayload(nowMs: number, link: Link | undefined, from: MemberRef, payload: Payload): void {
    if (payload.ageMs > MESSAGE_AGE_MS_MAX) {
      this.#port.refuse();
      return;
    }
    if (this.#ids.has(payload.id)) {
      if (link) this.#prune(link);
      return;
    }
    const missing = this.#missing.get(payload.id);
    this.#missing.delete(payload.id);
    this.#port.deliver(nowMs, payload);
    if (link) {
      link.isEager = true;
      if (missing) {
        // Measure how long after its announcement the payload arrived. Skip a payload that we requested from this
        // sender, because its timing does not show when it would have arrived unrequested.
        if (!missing.asked.includes(from.name)) this.#lateness.add(nowMs - missing.announcedMs);
        // #shorten() prunes this link and uses an announcer's link instead. Skip that if we have already requested the
        // message from an announcer. The requested copy would arrive as a duplicate and make us prune the announcer's
        // link too, so we would lose both links.
        if (missing.asked.length === 0) this.#shorten(link, payload.hops, missing);
      }
    }
    const announcers = missing?.announcers ?? [];
    this.#spread(nowMs, payload, [from.name, ...announcers.map(({ name }) => name)]);
  }

  #onHave(nowMs: number, { member }: Link, messages: readonly Announcement[]): void {
    if (messages.length > ANNOUNCED_MAX) {
      this.#port.refuse();
      return;
    }
    for (const { id, hops, ageMs } of messages) {
      const isOld = ageMs > MESSAGE_AGE_MS_MAX || nowMs - ageMs < (this.#startedMs ?? nowMs);
      if (isOld || this.#ids.has(id)) continue;
      const announcer = { name: member.name, hops };
      const missing = this.#missing.get(id);
      if (missing) {
        if (!missing.announcers.some(({ name }) => name === member.name)) missing.announcers.push(announcer);
      } else if (this.#missing.size >= MISSING_MAX) this.#port.refuse();
      else {
        const dueMs = nowMs + this.#lateness.waitMs;
        this.#missing.set(id, { announcedMs: nowMs, dueMs, announcers: [announcer], asked: [] });
        this.#missingAtMs = Math.min(this.#missingAtMs, dueMs);
      }
    }
  }

  #onGraft(nowMs: number, link: Link, id: string): void {
    if (!link.grafts.spend(nowMs)) {
      this.#port.refuse();
      return;
    }
    link.isEager = true;
    const kept = this.#kept.get(id);
    if (kept) this.#push(nowMs, link, kept);
  }

  /** Passes a new message on to all neighbours but those that have it. */
  #spread(nowMs: number, payload: Payload, announced: string[]): void {
    const { id, hops, ageMs, origin, data } = payload;
    const kept: Kept = { id, hops, ageMs, origin, data, sentMs: nowMs - ageMs, announced };
    this.#ids.set(id, kept.sentMs);
    this.#kept.set(id, kept);
    this.#keptBytes += data.length;
    this.#forgetOld(nowMs);
    for (const link of this.#links.values())
      if (link.isEager && !announced.includes(link.member.name)) this.#push(nowMs, link, kept);
    this.#recent.push(kept);
    if (this.#recent.length >= ANNOUNCED_MAX) this.#announce(nowMs);
    else this.#announceAtMs = Math.min(this.#announceAtMs, nowMs + this.#settings.announceMs);
  }

  #push(nowMs: number, { member }: Link, { id, hops, origin, data, sentMs, announced }: Kept): void {
    announced.push(member.name);
    this.#port.send(member, { kind: 'payload', id, hops: hops + 1, ageMs: nowMs - sentMs, origin, data });
  }

  #announce(nowMs: number): void {
    this.#announceAtMs = Number.POSITIVE_INFINITY;
    const recent = this.#recent;
    this.#recent = [];
    for (const link of this.#links.values()) this.#sendAnnouncement(nowMs, link, recent);
  }

  /** Announces the `kept` messages to a neighbour, except those that it is already known to have heard of. */
  #sendAnnouncement(nowMs: number, { member }: Link, kept: readonly Kept[]): void {
    const untold = kept.filter(({ announced }) => !announced.includes(member.name));
    if (untold.length === 0) return;
    for (const { announced } of untold) announced.push(member.name);
    const messages = untold.map(({ id, hops, sentMs }) => ({ id, hops: hops + 1, ageMs: nowMs - sentMs }));
    this.#port.send(member, { kind: 'have', messages });
  }

  /** Requests the messages that should have arrived by now, from a different announcer each time. */
  #askForMissing(nowMs: number): void {
    this.#missingAtMs = Number.POSITIVE_INFINITY;
    for (const [id, missing] of this.#missing) {
      if (nowMs >= missing.dueMs && !this.#askFor(nowMs, id, missing)) this.#missing.delete(id);
      else this.#missingAtMs = Math.min(this.#missingAtMs, missing.dueMs);
    }
  }

  /** Requests a missing message from its next announcer. Returns false when no announcer is left to ask. */
  #askFor(nowMs: number, id: string, missing: Missing): boolean {
    missing.announcers = missing.announcers.filter(({ name }) => this.#links.has(name));
    const [next, ...others] = missing.announcers;
    if (next === undefined || missing.asked.length >= ASKED_EACH * missing.announcers.length) return false;
    missing.announcers = [...others, next];
    missing.dueMs = nowMs + this.#lateness.againMs;
    const link = this.#links.get(next.name) as Link;
    if (!link.asked.spend(nowMs)) return true;
    missing.asked.push(next.name);
    this.#graft(link, id);
    return true;
  }

  /**
   * Shortens the tree: if a neighbour announced the message with at least `shorterBy` fewer hops than the payload took,
   * that neighbour replaces the payload's sender in the tree.
   */
  #shorten(sender: Link, hops: number, { announcers }: Missing): void {
    const better = announcers.find((each) => hops - each.hops >= this.#settings.shorterBy);
    const link = better && this.#links.get(better.name);
    if (link === undefined || link === sender) return;
    this.#graft(link, '');
    this.#prune(sender);
  }

  #graft(link: Link, id: string): void {
    link.isEager = true;
    this.#port.send(link.member, { kind: 'graft', id });
  }

  #prune(link: Link): void {
    link.isEager = false;
    this.#port.send(link.member, { kind: 'prune' });
  }

  #forgetOld(nowMs: number): void {
    for (const [id, { sentMs, data }] of this.#kept) {
      if (nowMs - sentMs <= MESSAGE_AGE_MS_MAX && this.#keptBytes <= KEPT_BYTES_MAX) break;
      this.#kept.delete(id);
      this.#keptBytes -= data.length;
    }
    for (const [id, sentMs] of this.#ids) {
      if (nowMs - sentMs <= ID_AGE_MS_MAX && this.#ids.size <= IDS_MAX) break;
      this.#ids.delete(id);
    }
  }
}
