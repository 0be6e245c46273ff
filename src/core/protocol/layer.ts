import type { Address } from '../util/address.ts';

/**
 * A layer is a protocol of its own that runs over the cluster: averaging, coordinates, requests and answers, or one
 * from a program. It runs in the engine's thread and is driven like the engine: no clock, no sockets, no Math.random
 * (docs/layers.md).
 *
 * Layers import only this file, built-in.ts, `wire` and `util`. The engine does not know any layer by name.
 */
export interface Layer {
  /**
   * Receives a message from a member that has this layer too. The layer may keep the bytes. With
   * `limits.takesStrangers` the sender may be unknown; then its name is ''.
   */
  receive?(nowMs: number, from: MemberRef, body: Uint8Array, isReliable: boolean): void;
  /** Called when a member has changed, at most once per member and turn. */
  memberChanged?(nowMs: number, member: MemberRef, change: MemberChange): void;
  /** Called when one or more members have changed, at most once per turn, so it costs little in a join burst. */
  membersChanged?(nowMs: number): void;
  /** Returns the bytes that this layer adds to our acks, at most limits.ackBytes. */
  ackPayload?(nowMs: number): Uint8Array | undefined;
  /**
   * The whole payload of our acks to a member that does not run hearsay. (Serf expects a coordinate there.)
   * The first layer that returns something is used.
   */
  plainAckPayload?(to: MemberRef): Uint8Array | undefined;
  /**
   * Called when a member has answered a probe. `payload` is what its ack contained for this layer; it may be empty.
   * With `isPlain` the member does not run hearsay, and `payload` is the whole payload of its ack.
   */
  acked?(nowMs: number, member: MemberRef, roundTripUs: number, payload: Uint8Array, isPlain: boolean): void;
  /**
   * While nothing happens, the fast profile skips most probes. Return true if this member should be probed anyway,
   * because the layer needs its ack.
   */
  wantsAck?(member: MemberRef): boolean;
  /**
   * Returns this layer's state, which the engine sends to a member after it has exchanged member lists with that
   * member. `isJoin` is true when we have just joined through that member.
   */
  localState?(isJoin: boolean): Uint8Array;
  /** Receives the state of another member. */
  mergeRemoteState?(nowMs: number, from: MemberRef, state: Uint8Array, isJoin: boolean): void;
  /**
   * Wraps a program's message from engine.send(), when the receiver has this layer. Only one layer may have
   * this method.
   */
  wrap?(nowMs: number, to: MemberRef, payload: Uint8Array): Uint8Array;
  /** Called when a message from wrap() was written to a stream. Calling `done` reports success to the program. */
  written?(nowMs: number, to: MemberRef, done: () => void): void;
  /**
   * Called when this member receives a broadcast for the first time, or sends one itself. `id` has eight characters,
   * one for each byte. The layer must not change the payload.
   */
  broadcastArrived?(nowMs: number, id: string, origin: string, payload: Uint8Array): void;
  /**
   * Handles a command from the program. Call `answer` once, now or later. An Error as answer makes the command fail.
   */
  command?(nowMs: number, name: string, args: unknown, answer: (value: unknown) => void): void;
  /**
   * @internal Called when a member's heartbeats carry a different checksum from the one given to setChecksum().
   * `member` is undefined when our checksum has changed and our ring neighbour has none with this id.
   */
  checksumDiffers?(id: number, member: MemberRef | undefined): void;
  /** When to call tick(); undefined = never. Read after each call into the layer. */
  readonly dueMs?: number | undefined;
  /** Called when `dueMs` is reached. */
  tick?(nowMs: number): void;
}

/** What happened to a member, as a layer is told. */
export type MemberChange = 'join' | 'update' | 'alive' | 'suspect' | 'dead' | 'leave' | 'stall' | 'resume';

/**
 * One process of a member. It is the same object until the member is forgotten or its process is replaced.
 */
export interface MemberRef {
  /** Name of the member. */
  readonly name: string;
  /** The address at which it is reached. */
  readonly address: Address;
}

/**
 * Limits on a layer's traffic. The engine checks each message against them before it calls the layer, and counts the
 * messages that it drops.
 */
export interface LayerLimits {
  /** Longest accepted body, in a packet and on a stream. */
  readonly bodyBytes: number;
  /** Maximum number of accepted messages per member and second. */
  readonly perSecond: number;
  /** Maximum number of messages that the layer may send while it handles one received message. */
  readonly answers: number;
  /**
   * Maximum number of bytes that this layer adds to an ack. The sum over all layers must not exceed ACK_BYTES_MAX.
   * Default 0.
   */
  readonly ackBytes?: number | undefined;
  /**
   * If true, the layer also receives messages from addresses that belong to no known member. This is useful because a
   * member that has just joined is known to only a few others. For the `perSecond` limit, all these addresses together
   * count as one member. Default false.
   */
  readonly takesStrangers?: boolean | undefined;
}

/** Describes and creates a layer. A module with a program's own layer exports this as its default. */
export interface LayerKind<Options = unknown> {
  /** Id on the wire: 0 to 15 are hearsay's own, 16 to 31 are for programs. */
  readonly id: number;
  /** Name in commands, events and statistics. */
  readonly name: string;
  /** Bounds on the layer's messages, which the engine enforces. */
  readonly limits: LayerLimits;
  /**
   * Members with this layer probe and gossip only inside their zone. Only hearsay's layer `zones` has this.
   */
  readonly keepsToZone?: boolean;
  /**
   * @internal Capability bits, such as MAPS_BIT, that a member with this layer also sets in its announced layer mask.
   */
  readonly abilities?: number;
  /** Creates the layer for one node. */
  create(port: LayerPort, options: Options): Layer;
}

/** A layer that an engine should run, with its options. */
export interface LayerSetup {
  /** The layer. */
  readonly kind: LayerKind<never>;
  /** Passed to its `create()`. */
  readonly options?: unknown;
}

/** Options of a layer's `send()`. */
export interface SendOptions {
  /**
   * If true, the message is sent over a stream: either it arrives, or `done` gets the reason for the failure. Default
   * false: it is sent in one packet, which may be lost.
   */
  readonly isReliable?: boolean | undefined;
  /**
   * True when compression would not make the message shorter, so that a stream carries it uncompressed. Default false.
   */
  readonly isDense?: boolean | undefined;
  /** @internal For a reliable message: the rest of its body, which is not copied. Do not change it afterwards. */
  readonly tail?: Uint8Array | undefined;
  /** @internal The receiver may refuse this reliable message. It then needs its own stream, to carry that answer. */
  readonly isRefusable?: boolean | undefined;
  /** @internal False lets the result of a reliable message come up to a second late. Default true. */
  readonly isAwaited?: boolean | undefined;
  /** Do not add membership updates to the packet. Default false. */
  readonly isBare?: boolean | undefined;
  /** Called with the result. `problem` is undefined when the message was written. */
  readonly done?: ((problem: string | undefined) => void) | undefined;
}

/** An update that this member has received recently. */
export interface RecentUpdate {
  /** What happened. */
  readonly kind: 'join' | 'update' | 'dead' | 'leave' | 'broadcast';
  /** The member that the update is about, or the sender of the broadcast. */
  readonly about: string;
  /** For a broadcast: an id that is the same at all members. For all other updates: ''. */
  readonly id: string;
  /** When it arrived, ms on the engine's clock. */
  readonly heardMs: number;
}

/** Two members compare their digests to find out whether they know the same living members. */
export interface MemberDigest {
  /** Number of living members, including suspected ones. */
  readonly count: number;
  /** Two u32 that depend on the names of these members, but not on their order. */
  readonly sums: readonly [number, number];
}

/**
 * The living members, including suspected ones, ordered by their positions on the hash ring. A position is a u32 that
 * depends only on the member's name and zone, so all members compute the same order. Members of one zone are
 * neighbours. An index is valid until the list changes, which never happens during a call into a layer.
 */
export interface Places {
  /** Number of members in the list. */
  readonly size: number;
  /** Index of the first member at or after this position. `size` if there is none. */
  firstAt(position: number): number;
  /** The position of the member at this index. */
  position(index: number): number;
  /** The position of the member with this name. */
  positionOf(name: string): number;
  /** The member at this index. */
  member(index: number): MemberRef;
  /** True when the member has been alive for so long that it knows all others and they know it. */
  isSettled(index: number): boolean;
  /** True when the member has this layer. */
  has(index: number): boolean;
}

/** What a member knows about all members and their recent changes. */
export interface LayerView {
  /** The members in the order of their positions on the hash ring. */
  readonly places: Places;
  /** The digest of the living members that we know. A second call within a second costs nothing. */
  digest(): MemberDigest;
  /**
   * Returns all values that digest() has had since `ms`, the latest first, or undefined if the member list has changed
   * too often. A member whose digest is among them is merely missing the latest updates.
   */
  digestsSince(ms: number): readonly MemberDigest[] | undefined;
  /** The last changes of members and the last broadcasts that we have received, the latest first. */
  news(): readonly RecentUpdate[];
  /** When a living member last joined, failed or left. */
  readonly membersChangedMs: number;
  /** How long an update usually takes to reach all members, in ms. */
  readonly newsMs: number;
  /**
   * How long to wait for a member's answer, in ms. It is based on our probes, and undefined before the first
   * one.
   */
  answerMs(): number | undefined;
  /** @internal The median round trip of our latest probes, in ms; 0 before the first one. */
  roundTripMs?(): number;
}

/** What a member with a zone knows about all zones. */
export interface ZoneView {
  /** The name of our zone; '' when our metadata no longer contains one. */
  readonly own: string;
  /** The names of the other zones with living members, at most 64. */
  others(): string[];
  /** The members that forward this zone's updates to other zones, oldest first. */
  relays(zone: string): MemberRef[];
  /** The name of a member's zone; '' if it has none. */
  zoneOf(member: MemberRef): string;
  /** The zones that no member of our zone reaches. The layer `zones` fills this set. */
  readonly lost: Set<string>;
  /** Bytes that this member has sent to another zone, and received from there. */
  bytes(zone: string): { readonly sent: number; readonly received: number };
  /**
   * Two u32 that depend on the names and incarnations of all living members, and on whether they are stalled. Two
   * members with the same list have the same digest.
   */
  digest(): readonly [number, number];
  /** Exchanges the lists of members with a member. */
  exchange(member: MemberRef): void;
  /** Declares all members of another zone dead, because nobody has reached it for very long. */
  forget(zone: string): void;
}

/** What the engine offers to a layer. */
export interface LayerPort {
  /** undefined when this member has no zone. */
  readonly zones: ZoneView | undefined;
  /** This member. */
  readonly self: MemberRef;
  /** The engine's gossip interval, ms. A layer can base the interval of its own rounds on it. */
  readonly gossipIntervalMs: number;
  /** A random number from 0 to below 1. The same seed gives the same numbers. */
  random(): number;
  /**
   * Sends a message to this layer on another member. If that member does not have the layer, the send fails, and
   * `options.done` gets the reason.
   */
  send(to: MemberRef, body: Uint8Array, options?: SendOptions): void;
  /**
   * Sends a message to random members with this layer, a few in each gossip interval. The message reaches all such
   * members if each receiver passes it on by calling gossip() itself. `done` is called when this member has sent it
   * often enough.
   *
   * With `isPlain`, it is sent as a user message of memberlist instead, which the programs on all members get.
   */
  gossip(body: Uint8Array, options?: { readonly isPlain?: boolean; readonly done?: () => void }): void;
  /**
   * @internal Spreads a message in two hops: to the leaders of the slices (groups of members, see SliceLeaders), and
   * from each leader to those members of its slice that have replicated maps.
   *
   * The originating member passes both bodies: `firstHop` goes to the leaders, and `secondHop` goes to its own slice if
   * it leads one. A leader that receives `firstHop` calls this method with `secondHop` alone, to reach its slice.
   */
  sendOnSlices(firstHop: Uint8Array | undefined, secondHop: Uint8Array): void;
  /**
   * @internal Sets the checksum of the state `id`, which ring neighbours compare in their heartbeats. undefined removes
   * the checksum. `id` and `checksum` are u32.
   */
  setChecksum(id: number, checksum: number | undefined): void;
  /** Up to `count` random alive members with this layer, without suspected ones and without ourselves. */
  sample(count: number): MemberRef[];
  /** All alive members with this layer, without suspected ones and without ourselves. */
  members(): MemberRef[];
  /** The member with this name, if it is alive or suspected. */
  find(name: string): MemberRef | undefined;
  /** True when the member with this name has the status `dead` or `left`. */
  isGone(name: string): boolean;
  /** True when a member has this layer. */
  has(member: MemberRef): boolean;
  /** What we know of all members. */
  readonly view: LayerView;
  /**
   * Passes a broadcast to the program. Returns false when it had already arrived, through this method or by gossip.
   * `id` has eight characters, one for each byte.
   */
  deliverBroadcast(id: string, origin: string, payload: Uint8Array): boolean;
  /**
   * @internal Like deliverBroadcast(), for a valid batch of broadcasts (wire/batch.ts). Returns false when some of them
   * had already arrived. The others are still delivered.
   */
  deliverBatch?(id: string, origin: string, batch: Uint8Array): boolean;
  /** @internal True when the member reads batches. */
  readsBatches?(member: MemberRef): boolean;
  /**
   * @internal True when all living members can read batches. With `ofLayer`, it checks only members with this layer.
   */
  allReadBatches?(ofLayer: boolean): boolean;
  /**
   * Sends a broadcast in one packet to a member without this layer. If that member runs hearsay, it passes
   * the message on by gossip, and its program gets it once.
   */
  sendPlainBroadcast(to: MemberRef, id: string, origin: string, payload: Uint8Array): void;
  /**
   * Lifts the limit on answers to an unknown sender. A layer with `takesStrangers` may normally send such a sender only
   * as many bytes as it has received from it. Call this when the sender has proven its address. The layer may then keep
   * `unknownSender` and send it anything.
   */
  vouch(unknownSender: MemberRef): void;
  /** Call this when the layer is done with a sender for which it called vouch(). */
  dismiss(unknownSender: MemberRef): void;
  /** Calls command() of another layer on this member. `answer` gets an Error when there is no such layer. */
  callLayer(layer: string, command: string, args: unknown, answer: (value: unknown) => void): void;
  /** Passes a message to the program, as if `from` had sent it with send(). */
  deliver(from: MemberRef, payload: Uint8Array, isReliable: boolean): void;
  /** Counts a message that the layer has dropped (`layerMessagesRefused`). */
  refuse(): void;
  /**
   * Passes an event to the program. `from` is the member that caused it. The event is dropped if too many messages or
   * bytes already wait for the program (docs/internals/limits.md).
   */
  emit(body: Uint8Array, from?: MemberRef): void;
}
