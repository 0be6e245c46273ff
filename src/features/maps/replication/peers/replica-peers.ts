import { bytesOf } from '../../../../core/util/bytes.ts';
import type { Prng } from '../../../../core/util/prng.ts';
import { ringDistance, ringPosition } from '../../../../core/util/ring.ts';
import { isReachable, type Peer } from './peers.ts';

/**
 * How long we believe a member's answer "I do not have this map", ms. This applies to members that are only presumed to
 * have the map. Afterwards such a member is presumed to have it again.
 */
const REFUSAL_MS = 60_000;

/**
 * Returns when `peer` opened the map, according to its announcement. Returns Infinity if the peer does not have the
 * map, and undefined if it has not announced its maps.
 */
export type Announced = (peer: Peer) => number | undefined;

/** Names of members. Adding, removing and drawing one take constant time. */
export class PeerSet {
  readonly #names: string[] = [];
  readonly #places = new Map<string, number>();
  /** The names before this index have already been drawn in the current round of draw(). */
  #drawn = 0;

  /** The names, in no special order. The array changes with the set. */
  get names(): readonly string[] {
    return this.#names;
  }

  get size(): number {
    return this.#names.length;
  }

  has(name: string): boolean {
    return this.#places.has(name);
  }

  /** Adds a name, which must not be in the set yet. */
  add(name: string): void {
    this.#places.set(name, this.#names.push(name) - 1);
  }

  delete(name: string): boolean {
    let place = this.#places.get(name);
    if (place === undefined) return false;
    if (place < this.#drawn) place = this.#swap(place, --this.#drawn);
    this.#swap(place, this.#names.length - 1);
    this.#names.pop();
    return this.#places.delete(name);
  }

  /**
   * Returns the next few names in a random order. Each name is drawn once per round, as with SWIM's probes, so that
   * nobody is left out by chance. A new name takes part in the running round.
   */
  draw(prng: Prng, count: number): string[] {
    const names = this.#names;
    const chosen: string[] = [];
    while (chosen.length < Math.min(count, names.length)) {
      if (this.#drawn === names.length) this.#drawn = 0;
      const name = names[this.#swap(this.#drawn + prng.below(names.length - this.#drawn), this.#drawn++)] as string;
      if (!chosen.includes(name)) chosen.push(name);
    }
    return chosen;
  }

  /** Swaps two names, and returns `to`. */
  #swap(from: number, to: number): number {
    const names = this.#names;
    const [moved, other] = [names[from] as string, names[to] as string];
    names[to] = moved;
    names[from] = other;
    this.#places.set(moved, to);
    this.#places.set(other, from);
    return to;
  }
}

/**
 * The live members that share one map with this node, by zone. They are known from their announcements (MapDirectory),
 * or from a message about the map, which may arrive before its sender's announcement.
 *
 * Until we have fetched the directory, every member with some map is presumed to have this one, unless it refuses a
 * message about it.
 */
export class ReplicaPeers {
  /** The peers in our zone, and those without a zone. */
  readonly near = new PeerSet();
  /** The peers in other zones, by zone. */
  readonly remoteZones = new Map<string, PeerSet>();
  readonly #peers: ReadonlyMap<string, Peer>;
  readonly #isLocal: boolean;
  readonly #announced: Announced;
  /** Members that have sent a message about the map, although their last announcement does not list it. */
  readonly #shown = new Set<string>();
  /**
   * Members that have not announced their maps, but have answered that they lack this map. The value is the time until
   * which we believe that answer. The earliest time comes first.
   */
  readonly #refusedUntil = new Map<string, number>();
  /**
   * The peers in `near` that need repeated gossip. They do not share our heartbeat ring, whose checksums would reveal a
   * missed record (see Peer.isRepaired).
   */
  readonly #unrepaired = new Set<string>();
  #names: readonly string[] | undefined;

  /**
   * `peers` is the node's table of all peers, with or without this map. `isLocal` is true when the map is limited to
   * our zone.
   */
  constructor(peers: ReadonlyMap<string, Peer>, isLocal: boolean, announced: Announced) {
    this.#peers = peers;
    this.#isLocal = isLocal;
    this.#announced = announced;
  }

  get size(): number {
    let { size } = this.near;
    for (const set of this.remoteZones.values()) size += set.size;
    return size;
  }

  /** The names of all these peers. The same array is returned until something changes. */
  get names(): readonly string[] {
    this.#names ??= this.near.names.concat(...Array.from(this.remoteZones.values(), ({ names }) => names));
    return this.#names;
  }

  /** The peers in our zone, or all peers when our zone has none. */
  get nearest(): readonly string[] {
    return this.near.size > 0 ? this.near.names : this.names;
  }

  /** True when every peer in `near` notices and repairs missed records through heartbeats (see Peer.isRepaired). */
  get areRepaired(): boolean {
    return this.#unrepaired.size === 0;
  }

  /** The peer in `near` that comes next after `name` on the hash ring. */
  after(name: string): string | undefined {
    const position = ringPosition(bytesOf(name));
    let next: string | undefined;
    let least = Number.POSITIVE_INFINITY;
    for (const other of this.near.names) {
      const distance = ringDistance(position, ringPosition(bytesOf(other)));
      if (distance < least) [next, least] = [other, distance];
    }
    return next;
  }

  /**
   * The peers that may have opened the map first. Without an announcement we know only when a process started, and the
   * oldest process may have opened the map just now. So the peer that we have known longest is a candidate too.
   */
  oldest(): { readonly name: string; readonly openedMs: number }[] {
    const all = this.names.map((name) => ({ name, openedMs: this.#openedMs(name) }));
    return all[0] ? [all.reduce((a, b) => (b.openedMs < a.openedMs ? b : a)), all[0]] : [];
  }

  /** The `nearest` peers, beginning with those that have had the map longest. */
  byAge(): string[] {
    return [...this.nearest].sort((a, b) => this.#openedMs(a) - this.#openedMs(b) || 0);
  }

  #openedMs(name: string): number {
    const peer = this.#peers.get(name) as Peer;
    return this.#announced(peer) ?? peer.startedMs ?? 0;
  }

  /**
   * The live members that have maps, but not this one. If a member of our zone has this map, only members of our zone
   * are returned.
   */
  others(): string[] {
    const isNear = this.near.size > 0;
    return [...this.#peers.keys()].filter(
      (name) => this.mayShare(name) && !this.has(name) && !(isNear && this.isRemote(name)),
    );
  }

  /** The peers that count only because of their messages, against the directory. */
  unannounced(): string[] {
    return [...this.#shown].filter(
      (name) => this.has(name) && this.#announced(this.#peers.get(name) as Peer) === Number.POSITIVE_INFINITY,
    );
  }

  /** True for a live member that has this map, or that may have just opened it without our knowing yet. */
  mayShare(name: string): boolean {
    return isReachable(this.#peers.get(name)) && !this.isUnknown(name);
  }

  /** True for a member of a lost zone, unless this map ignores it. */
  isCutOff(name: string): boolean {
    return this.#peers.get(name)?.isCutOff === true && !this.isUnknown(name);
  }

  /** The members of lost zones that have started last, with or without this map. */
  newestCutOff(count: number): string[] {
    return [...this.#peers.values()]
      .filter(({ name }) => this.isCutOff(name))
      .sort((a, b) => (b.startedMs ?? 0) - (a.startedMs ?? 0))
      .slice(0, count)
      .map(({ name }) => name);
  }

  isRemote(name: string): boolean {
    return this.#peers.get(name)?.zone !== undefined;
  }

  has(name: string): boolean {
    return this.#setOf(this.#peers.get(name))?.has(name) === true;
  }

  /** True when this map ignores the member, because the map is limited to our zone and the member is in another. */
  isUnknown(name: string): boolean {
    return this.#isLocal && this.isRemote(name);
  }

  /**
   * Call this when a peer or its announcement has changed. `before` is the peer's previous state. Returns true when the
   * peer shared the map before the change.
   */
  update(name: string, before: Peer | undefined): boolean {
    const peer = this.#peers.get(name);
    const isSameProcess = before?.isLive === true && peer?.isLive === true && peer.startedMs === before.startedMs;
    if (!isSameProcess || peer === before) {
      this.#shown.delete(name);
      this.#refusedUntil.delete(name);
    }
    const isSame = isSameProcess && peer.zone === before.zone && peer.isRepaired === before.isRepaired;
    if (isSame && !peer.isCutOff && this.has(name) && this.#hasMap(peer)) return true;
    const did = this.#remove(name, before);
    this.#add(name);
    return did;
  }

  /**
   * Notes that a member has sent a message about the map. Returns true when it did not count as a replica peer before.
   */
  noteMessage(name: string): boolean {
    if (!this.mayShare(name)) return false;
    // This proof also counts for a presumed peer, because the directory that we fetch may lack its announcement.
    if (!Number.isFinite(this.#announced(this.#peers.get(name) as Peer))) this.#shown.add(name);
    if (this.has(name)) return false;
    this.#refusedUntil.delete(name);
    this.#add(name);
    return true;
  }

  /**
   * Notes that a member has said that it does not have the map. This refusal may be older than the member's
   * announcement, so it never overrides an announcement. Returns true when the member no longer counts as a replica
   * peer.
   */
  noteRefusal(nowMs: number, name: string): boolean {
    const peer = this.#peers.get(name);
    if (!peer) return false;
    this.#shown.delete(name);
    this.#refusedUntil.delete(name);
    if (this.#announced(peer) === undefined) this.#refusedUntil.set(name, nowMs + REFUSAL_MS);
    return !this.#hasMap(peer) && this.#remove(name, peer);
  }

  clear(): void {
    for (const name of this.names) this.#remove(name, this.#peers.get(name));
  }

  /** Expires old "I do not have this map" answers, so that their senders are again presumed to have the map. */
  retry(nowMs: number): void {
    for (const [name, untilMs] of this.#refusedUntil) {
      if (untilMs > nowMs) return;
      this.#refusedUntil.delete(name);
      this.#add(name);
    }
  }

  #hasMap(peer: Peer): boolean {
    const openedMs = this.#announced(peer);
    if (openedMs === undefined) return !this.#refusedUntil.has(peer.name);
    return Number.isFinite(openedMs) || this.#shown.has(peer.name);
  }

  #add(name: string): void {
    const peer = this.#peers.get(name);
    if (!peer || !this.mayShare(name) || !this.#hasMap(peer)) return;
    const set = this.#setOf(peer) ?? new PeerSet();
    if (set.has(name)) return;
    if (peer.zone !== undefined) this.remoteZones.set(peer.zone, set);
    else if (!peer.isRepaired) this.#unrepaired.add(name);
    set.add(name);
    this.#names = undefined;
  }

  #remove(name: string, peer: Peer | undefined): boolean {
    const set = this.#setOf(peer);
    if (!set?.delete(name)) return false;
    this.#unrepaired.delete(name);
    if (set.size === 0 && peer?.zone !== undefined) this.remoteZones.delete(peer.zone);
    this.#names = undefined;
    return true;
  }

  #setOf(peer: Peer | undefined): PeerSet | undefined {
    return peer?.zone === undefined ? this.near : this.remoteZones.get(peer.zone);
  }
}

/** True when `name` sorts before all others. This elects one member for a job without any message. */
export function isFirst(name: string, others: readonly string[]): boolean {
  return others.every((other) => other > name);
}
