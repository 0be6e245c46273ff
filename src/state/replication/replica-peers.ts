import { bytesOf } from '../../util/bytes.ts';
import { ringDistance, ringPosition } from '../../util/ring.ts';
import { PeerSet } from './peer-set.ts';
import type { Peer } from './peers.ts';

/** A member that does not have the map is asked again at the first membership change after this time, ms. */
const UNKNOWN_MS = 60_000;

/** The live members that may share one map with this node, by zone. */
export class ReplicaPeers {
  /** Those of our zone, and those without one. */
  readonly near = new PeerSet();
  /** The other zones that have any. */
  readonly remoteZones = new Map<string, PeerSet>();
  readonly #peers: ReadonlyMap<string, Peer>;
  readonly #isLocal: boolean;
  /** Members that have said that they do not have the map, the earliest first. */
  readonly #unknownUntil = new Map<string, number>();
  /** The near ones that depend on gossip. */
  readonly #unrepaired = new Set<string>();
  #names: readonly string[] | undefined;

  /** `peers` are those of the node. `isLocal`: only the members of one zone share the map. */
  constructor(peers: ReadonlyMap<string, Peer>, isLocal: boolean) {
    this.#peers = peers;
    this.#isLocal = isLocal;
  }

  get size(): number {
    let { size } = this.near;
    for (const set of this.remoteZones.values()) size += set.size;
    return size;
  }

  /** The same array until something changes. */
  get names(): readonly string[] {
    this.#names ??= [this.near, ...this.remoteZones.values()].flatMap(({ names }) => names);
    return this.#names;
  }

  /** Those of our zone, or all when it has none. */
  get nearest(): readonly string[] {
    return this.near.size > 0 ? this.near.names : this.names;
  }

  /** True when no near member depends on gossip. */
  get areRepaired(): boolean {
    return this.#unrepaired.size === 0;
  }

  /** The near member that follows this one on the ring. */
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

  isRemote(name: string): boolean {
    return this.#peers.get(name)?.zone !== undefined;
  }

  has(name: string): boolean {
    return this.#setOf(this.#peers.get(name))?.has(name) === true;
  }

  /** True for a member of another zone, when the map is local. */
  isUnknown(name: string): boolean {
    return this.#isLocal && this.isRemote(name);
  }

  /** A peer has changed, and was `before`. Returns true when it shared the map then. */
  update(name: string, before: Peer | undefined): boolean {
    const peer = this.#peers.get(name);
    const isSame = peer?.zone === before?.zone && peer?.isRepaired === before?.isRepaired;
    if (before?.isLive && peer?.isLive && isSame && this.has(name)) return true;
    const did = this.#remove(name, before);
    this.#add(name);
    return did;
  }

  /** A member has said that it does not have the map. Returns true when it counted as a replica peer. */
  exclude(nowMs: number, name: string): boolean {
    this.#unknownUntil.delete(name);
    this.#unknownUntil.set(name, nowMs + UNKNOWN_MS);
    return this.#remove(name, this.#peers.get(name));
  }

  /** A member has shown that it has the map. Returns true when it was excluded. */
  include(name: string): boolean {
    if (!this.#unknownUntil.delete(name)) return false;
    this.#add(name);
    return true;
  }

  /** Tries again those that did not have the map a while ago. */
  retry(nowMs: number): void {
    for (const [name, untilMs] of this.#unknownUntil) {
      if (untilMs > nowMs) return;
      this.include(name);
    }
  }

  #add(name: string): void {
    const peer = this.#peers.get(name);
    if (!peer?.isLive || this.#unknownUntil.has(name) || this.isUnknown(name)) return;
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
