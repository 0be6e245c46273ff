import type { EngineKernels } from '../kernels/contract.ts';
import type { HeartbeatOffload } from '../transport/heartbeat-offload.ts';
import type { Address } from '../util/address.ts';
import { assert } from '../util/assert.ts';
import { bytesOf } from '../util/bytes.ts';
import type { SlicedTask } from '../util/sliced-task.ts';
import { announcesMaps } from '../wire/capabilities.ts';
import { MESSAGE, STATUS } from '../wire/constants.ts';
import { ackIn } from '../wire/decode.ts';
import { openLayerFrame } from '../wire/layer-frame.ts';
import type { StreamReader } from '../wire/stream.ts';
import type { PackJob } from '../wire/stream-job.ts';
import { type EngineConfig, inOneShape, validateConfig } from './base/config.ts';
import { isBatchEvent, splitBatch } from './base/events.ts';
import { HEARTBEAT } from './base/sequences.ts';
import { countReject, type EngineStats } from './base/stats.ts';
import { answerOf } from './base/turns.ts';
import type {
  GossipEvent,
  MemberInfo,
  StreamAnswer,
  StreamRequest,
  Transmit,
  WantedState,
  WatchTarget,
} from './base/types.ts';
import type { BuiltInKind, ProgramQueue } from './built-in.ts';
import { PING_BYTES_MAX } from './detector/ping.ts';
import { PAUSE_ALLOWANCES_MS } from './detector/timing.ts';
import { fireTimer } from './fire-timer.ts';
import type { Layer } from './layer.ts';
import { type LayerStep, namedCommand } from './layer-runner/layers.ts';
import { type EngineParts, makeParts } from './parts.ts';
import type { StateDraft } from './sync/state-draft.ts';
import { queueCounter } from './table/queue-fields.ts';
import type { Suspicion } from './table/suspicion.ts';
import type { SuspicionRecord } from './table/suspicion-log.ts';

const NO_BYTES = new Uint8Array(0);
/** When a timer is this late, ms, the broadcasts in the sockets may be older than a program may get them. */
const LONG_PAUSE_MS = 4000;
const LONG_PAUSE_SWIM_MS = 10_000;

/**
 * One member of a cluster as a state machine: SWIM with Lifeguard on memberlist's wire
 * (docs/internals/protocol.md). It touches no clock, no socket and no Math.random: time comes in as an
 * argument, what it wants done is polled, and rngSeed decides every random choice. A driver (real sockets, a
 * simulator, a test) owns it like this:
 *
 *   1. Call start() once, then any of handle*() and the commands as things happen. `nowMs` is integer ms of
 *      any clock that never goes back.
 *   2. After one call, or after a batch of them, poll in this order, each until it answers undefined:
 *        pollTransmit()  datagrams to send
 *        pollStream()    stream exchanges to carry out
 *        pollEvent()     what the program should know; last, because sending finishes commands that wait
 *        pollTimeout()   when to call handleTimeout() at the latest, if nothing else happens before
 *   3. Hand in packets that have arrived before a timeout that is due: an ack in the socket is worth more
 *      than the timer that says it is missing.
 *
 * Nothing that comes from the network makes it throw. What is dropped is counted in `stats` under its reason.
 */
export class GossipEngine {
  readonly config: EngineConfig;
  /** @internal Reports a batch of broadcasts as one event. Set it when events have to cross to another thread. */
  keepsBatches = false;
  readonly #parts: EngineParts;
  readonly #events: GossipEvent[] = [];
  #nextEvent = 0;
  #hasStarted = false;
  /**
   * The capability flags in the standing ack, or 0 when there is no such ack. The standing ack is an ack that we encode
   * in advance, so that the HeartbeatOffload can answer pings without the engine.
   */
  #ackExt = 0;

  /**
   * Throws ERR_CONFIG_INVALID with a list of every problem. The table and queue in `kernels` must be new, and
   * no other engine may use them.
   */
  constructor(settings: EngineConfig, kernels: EngineKernels) {
    validateConfig(settings);
    const config = inOneShape(settings);
    this.config = config;
    this.#parts = makeParts(config, kernels, (event) => {
      if (isBatchEvent(event) && !this.keepsBatches) this.#events.push(...splitBatch(event));
      else this.#events.push(event);
    });
  }

  // Events from outside

  /**
   * Sets the component that sends and receives heartbeats. Without one, no heartbeat is sent. Call this before start(),
   * unless `config.heartbeats` is set.
   */
  useKeeper(offload: HeartbeatOffload): void {
    this.#parts.ring.heartbeats.offload = offload;
  }

  /** Starts the periodic work. The engine is then the only member of its own cluster. */
  start(nowMs: number): void {
    assert(!this.#hasStarted, 'start() is called once');
    this.#hasStarted = true;
    this.#advance(nowMs);
    this.#parts.membership.announce(nowMs);
    this.#parts.kernels.table.setOwnExt(this.#parts.self.ext, nowMs);
    this.#parts.probing.pace.start(nowMs);
    this.#parts.ring.start(nowMs);
    this.#parts.rumors.start();
    this.#parts.ticks.start(nowMs);
    this.#parts.pushPull.start(nowMs);
    this.#parts.layers.start(nowMs);
  }

  /**
   * Call this after the driver has written the member table itself (preloadMembersLike()). Everything that depends
   * on the table is then calculated again, or copied from `like`: an engine of the same zone that has just made this call
   * with the same rows. That saves a load test several scans of each of its tables. Such a copy starts idle.
   */
  tableWritten(nowMs: number, like?: GossipEngine): void {
    this.#advance(nowMs);
    this.#parts.scope.reset(like && like.#parts.scope);
    this.#parts.ring.wake(nowMs);
    this.#parts.ticks.wake();
    this.#parts.ring.findNeighbours();
    this.#parts.fast?.leaders.forget(like && like.#parts.fast?.leaders);
    this.#parts.fast?.leaders.update();
    this.#parts.pushPull.scheduleRegularly(nowMs);
    if (like) this.#parts.pace.startIdle(nowMs);
  }

  /** Handles one datagram; its bytes are copied. Returns false when there is nothing to poll afterwards. */
  handlePacket(nowMs: number, from: Address, bytes: Uint8Array): boolean {
    this.#advance(nowMs);
    this.#parts.inbox.add(nowMs, from, bytes);
    return this.#parts.inbox.flush(nowMs);
  }

  /**
   * Collects a datagram for handleInbox(). When there is no more space, the collected ones are handled at once. Engines
   * that share a codec must take turns: no other engine may use the codec before handleInbox().
   */
  addPacket(nowMs: number, from: Address, bytes: Uint8Array): void {
    this.#advance(nowMs);
    this.#parts.inbox.add(nowMs, from, bytes);
  }

  /** @internal Like addPacket(), for a datagram whose label and encryption the socket has removed. */
  addOpenedPacket(nowMs: number, from: Address, bytes: Uint8Array, content: Uint8Array): void {
    this.#advance(nowMs);
    this.#parts.inbox.add(nowMs, from, bytes, content);
  }

  /**
   * Handles the datagrams from addPacket(), and acts on those that the socket has already processed on the fast path.
   * Returns false when there is nothing to poll afterwards.
   */
  handleInbox(nowMs: number): boolean {
    this.#advance(nowMs);
    return this.#parts.inbox.flush(nowMs);
  }

  /**
   * Handles a message on a stream that the other side opened. `message` is already decrypted and decompressed. Do not
   * change it afterwards, because a large state is merged over several turns. `local` is our end of the stream.
   *
   * The result tells the driver what to write, if anything, and whether to close or to wait for one more message, which
   * may never come.
   */
  handleStream(nowMs: number, from: Address, message: Uint8Array, mayDefer = false, local?: Address): StreamAnswer {
    this.#advance(nowMs);
    const work = this.#serve(nowMs, from, message, mayDefer, local);
    return answerOf(work, mayDefer, (laterMs) => this.#advance(laterMs));
  }

  /**
   * Reports that a stream exchange succeeded. `message` is the decrypted and decompressed answer, or empty if none was
   * expected. Do not change it afterwards. The result tells the driver what to write, if anything, and whether to close
   * or to read one more message for the same exchange.
   */
  handleStreamReply(nowMs: number, id: number, message: Uint8Array, mayDefer = false): StreamAnswer {
    this.#advance(nowMs);
    return answerOf(this.#parts.streams.reply(id, message), mayDefer, (laterMs) => this.#advance(laterMs));
  }

  /** @internal Handles a layer's message that has arrived on the link to `member`. Do not change `frame` afterwards. */
  handleLayerFrame(nowMs: number, member: string, from: Address, frame: Uint8Array): void {
    this.#advance(nowMs);
    const message = openLayerFrame(frame, this.#parts.streamEnvelope.options);
    const isOwn = message === frame && frame.length >= 0.9 * frame.buffer.byteLength;
    if (typeof message === 'number') this.noteStreamError(-message, from);
    else this.#parts.layers.receive(nowMs, this.#parts.members.find(bytesOf(member)), message, true, undefined, isOwn);
  }

  /** A stream exchange failed. */
  handleStreamFailure(nowMs: number, id: number, error: string): void {
    this.#advance(nowMs);
    this.#parts.streams.finish(nowMs, id, undefined, error);
  }

  /**
   * The system refused to send to this address. Probes of it continue without waiting for a direct ack
   * (protocol §11.2).
   */
  handleUnreachable(nowMs: number, address: Address): void {
    this.#advance(nowMs);
    this.#parts.roundRobin.onUnreachable(nowMs, address);
    this.#parts.responder.onUnreachable(address);
  }

  /** Does everything that is due. Calling it too early does no harm. */
  handleTimeout(nowMs: number): void {
    this.#advance(nowMs);
    this.#parts.ring.heartbeats.count();
    this.#parts.repair.readOffload(nowMs);
    const { timers } = this.#parts;
    timers.turnLateMs = Math.max(0, nowMs - (timers.nextMs() ?? nowMs));
    for (let timer = timers.pop(nowMs); timer !== undefined; timer = timers.pop(nowMs))
      fireTimer(this.#parts, nowMs, timer);
  }

  /** Reports that no heartbeat had arrived by `dueMs`, or that the heartbeat offload was not running at that time. */
  handleSilence(nowMs: number, dueMs: number): void {
    this.#advance(nowMs);
    // V8 reads a time of the heartbeat table as a boxed number, which would spread to the timers and probes, and change
    // their shapes in the middle of a failure.
    this.#parts.ring.watchAt(Math.floor(dueMs));
    this.handleTimeout(nowMs);
  }

  /** Reports that the watch connection to this member has repeatedly failed to open. */
  handleWatchBlocked(nowMs: number, name: string): void {
    this.#advance(nowMs);
    this.#parts.watchTargets.onBlocked(nowMs, name);
  }

  /** @internal The watch connection is established. `isEndToEnd` is true when both sides see the same endpoints. */
  noteWatchOpened(isEndToEnd: boolean): void {
    this.#parts.context.reachability.isEndToEnd = isEndToEnd;
  }

  /** Reports that this member's operating system has closed the watch connection, and has refused a new one. */
  handleWatchRefused(nowMs: number, name: string): void {
    this.#advance(nowMs);
    const slot = this.#parts.members.find(bytesOf(name));
    if (slot >= 0) this.#parts.watchTargets.onRefused(slot);
  }

  // Commands

  /**
   * Exchanges state with each address, and returns a request id. The 'done' event of the request is `ok` when at least
   * one exchange succeeded. Its `detail` is the number of successful exchanges, or else the errors.
   */
  join(nowMs: number, addresses: readonly Address[]): number {
    this.#advance(nowMs);
    return this.#parts.commands.join(nowMs, addresses);
  }

  /**
   * Announces our leave, and returns a request id. Its 'done' event comes when the update has been gossiped often
   * enough, or at once if there are no other members. Stop driving the engine after that event.
   */
  leave(nowMs: number): number {
    this.#advance(nowMs);
    return this.#parts.commands.leave(nowMs);
  }

  /** Changes our metadata. The 'done' event comes once the update has been gossiped. Throws ERR_META_TOO_LARGE. */
  setMeta(nowMs: number, meta: Uint8Array): number {
    this.#advance(nowMs);
    // Our own alive message will overwrite the inbox of the codec, so handle the collected datagrams first.
    this.#parts.inbox.flush(nowMs);
    return this.#parts.commands.setMeta(nowMs, meta);
  }

  /** @internal Replaces the offers in our row. They must not exceed offersRoom(). */
  setOffers(nowMs: number, offers: Uint8Array): void {
    this.#advance(nowMs);
    this.#parts.inbox.flush(nowMs);
    this.#parts.commands.setOffers(nowMs, offers);
  }

  /** Spreads a payload to all members. Throws ERR_BROADCAST_TOO_LARGE, which names the limit. */
  broadcast(nowMs: number, payload: Uint8Array): void {
    this.#advance(nowMs);
    this.#parts.rumors.broadcast(payload);
  }

  /**
   * Sends a payload to a member (by name) or to an address, in one packet or reliably over a stream. The request is
   * done when the packet has been handed to the driver, or the stream has been written. Throws ERR_MEMBER_UNKNOWN and
   * ERR_MESSAGE_TOO_LARGE.
   */
  send(nowMs: number, to: string | Address, payload: Uint8Array, reliable: boolean): number {
    this.#advance(nowMs);
    return this.#parts.commands.send(nowMs, to, payload, reliable);
  }

  /**
   * Announces whether we have replicated maps, so that other members send us the state of maps. Has no effect without
   * `extensions`.
   */
  setReplicates(nowMs: number, replicates: boolean): void {
    this.#advance(nowMs);
    this.#parts.commands.setReplicates(nowMs, replicates);
  }

  /** Announces whether our application's thread is stalled (protocol §20). */
  setStalled(nowMs: number, stalled: boolean): void {
    this.#advance(nowMs);
    this.#parts.commands.setStalled(nowMs, stalled);
  }

  /**
   * Pings a member once, without changing its status. The `detail` of the request's 'done' event is the round trip in
   * ms. With `at`, the ping goes to that address, and `name` need not be a member. Throws ERR_MEMBER_UNKNOWN.
   */
  ping(nowMs: number, name: string, at?: Address): number {
    this.#advance(nowMs);
    return this.#parts.commands.ping(nowMs, name, at);
  }

  /** Tries to reconnect to a failed member: pings its address, and joins it if a process with its name answers. */
  reconnect(nowMs: number, name: string, address: Address): void {
    this.#advance(nowMs);
    this.#parts.reconnect.seek(nowMs, bytesOf(name), address);
  }

  /** Probes a member now, with all consequences (indirect probes, suspicion). Throws ERR_MEMBER_UNKNOWN. */
  forceProbe(nowMs: number, name: string): number {
    this.#advance(nowMs);
    return this.#parts.commands.probe(name);
  }

  /** Exchanges state with a member now; only the differences, if both sides support that. Throws ERR_MEMBER_UNKNOWN. */
  exchange(nowMs: number, name: string): number {
    this.#advance(nowMs);
    return this.#parts.commands.exchange(nowMs, name);
  }

  /**
   * How sure we are that a member is gone: -log10 of the probability that it is only late. undefined when we
   * do not watch this member, or when SWIM is used (`phiThreshold` 0).
   */
  phi(nowMs: number, name: string): number | undefined {
    return this.#parts.phi.phi(nowMs, name);
  }

  /** Calls a command of a layer. The result contains its answer as `value`. Throws ERR_LAYER_UNKNOWN. */
  commandLayer(nowMs: number, layer: string, name: string, args?: unknown): number {
    this.#advance(nowMs);
    return this.#parts.commands.layer(nowMs, layer, namedCommand(nowMs, layer, name, args));
  }

  /** @internal Like commandLayer(), but calls a built-in layer's own methods. */
  callBuiltIn<L extends Layer>(nowMs: number, kind: BuiltInKind<L, never>, step: LayerStep<L>): number {
    this.#advance(nowMs);
    return this.#parts.commands.layer(nowMs, kind.name, step as LayerStep);
  }

  /** @internal Makes the engine refuse the messages for which this queue has no space. */
  useQueue(queue: ProgramQueue): void {
    this.#parts.context.host.queue = queue;
  }

  /**
   * Announces that a failed member has left, so that members no longer try to reach it. Returns false when its status
   * is not `dead`.
   */
  giveUp(nowMs: number, name: string): boolean {
    this.#advance(nowMs);
    this.#parts.inbox.flush(nowMs);
    const slot = this.#parts.members.find(bytesOf(name));
    return slot >= 0 && this.#parts.membership.giveUp(nowMs, slot);
  }

  /**
   * The lease ping for a member (see LeaseOffload). With zones there is none: the addon's socket answers no pings
   * there, and only our probes on links show whether a host of a lost zone may still renew its lease here.
   * @internal
   */
  leasePing(name: string): { readonly to: Address; readonly start: Uint8Array } | undefined {
    const { members, scope, self } = this.#parts;
    const slot = members.find(bytesOf(name));
    if (slot < 0 || !self.isFast || !members.isFastPeer(slot) || scope.isPart) return undefined;
    const out = new Uint8Array(PING_BYTES_MAX);
    return { to: members.address(slot), start: out.subarray(0, self.encodeLeasePing(out, bytesOf(name))) };
  }

  // What the driver has to do

  /** The next datagram to send. */
  pollTransmit(): Transmit | undefined {
    const { layers, outbox, ring, timers } = this.#parts;
    layers.reportChanges(timers.nowMs);
    if (ring.heartbeats.isOutdated) ring.forgetHeartbeats();
    const transmit = outbox.poll();
    if (transmit === undefined) this.#offerAck();
    return transmit;
  }

  /** The next stream exchange to start. With `mayDefer`, compressing a large message is left to the driver. */
  pollStream(mayDefer = false): StreamRequest | undefined {
    return this.#parts.streams.poll(mayDefer);
  }

  /** Returns an incremental encoder of our state for a push/pull request or answer. It works over several turns. */
  draftState(state: WantedState): StateDraft {
    return this.#parts.pushPull.draft(state);
  }

  /** Compresses a message for sealStream(). Returns a job when this is too much work for one turn. */
  packStream(message: Uint8Array): Uint8Array | PackJob {
    return this.#parts.streamEnvelope.packJob(message) ?? this.#parts.streamEnvelope.pack(message);
  }

  /** Encodes a message from packStream(): returns the bytes to write. `isRequest` is false for answers. */
  sealStream(packed: Uint8Array, isRequest: boolean): SlicedTask<Uint8Array> {
    return this.#parts.streamEnvelope.wrapInTurns(packed, isRequest);
  }

  /** The time of the next handleTimeout(). */
  pollTimeout(): number | undefined {
    return this.#parts.timers.nextMs();
  }

  /**
   * The due time of our last timer that other members depend on. Until then, a driver of many engines should give this
   * engine priority.
   */
  get urgentUntilMs(): number {
    return this.#parts.timers.urgentUntilMs;
  }

  /** True when others rely on us to forward updates: as a slice leader (protocol §24.4), or as a zone's relay. */
  get isLeader(): boolean {
    return this.#parts.fast?.leaders.isLeader === true || this.#parts.scope.isRelay;
  }

  /**
   * The member to which the driver should keep a watch connection. The same object is returned until the target
   * changes.
   */
  get watchTarget(): WatchTarget | undefined {
    return this.#parts.watchTargets.current;
  }

  /** The next event. */
  pollEvent(): GossipEvent | undefined {
    // Flush the pending updates into the queue first. They may supersede queued broadcasts, and the 'done' events of
    // those broadcasts should be returned in this turn.
    this.#parts.queue.flush();
    const event = this.#events[this.#nextEvent];
    if (event === undefined) {
      if (this.#nextEvent === 0) return undefined;
      // Clear the array instead of replacing it: an unused old-generation array would keep all its events alive.
      this.#events.length = 0;
      this.#nextEvent = 0;
      return undefined;
    }
    this.#nextEvent++;
    return event;
  }

  // State

  /** All known members in no special order, with the dead and left ones until they are removed. */
  members(): MemberInfo[] {
    return Array.from(this.#parts.members.slots(), (slot) => this.#parts.members.info(slot));
  }

  /**
   * The number of members with each status, in the order of STATUS. This is much cheaper than members(),
   * which copies all data of each member.
   */
  countByStatus(): [alive: number, suspect: number, dead: number, left: number] {
    const counts: [number, number, number, number] = [0, 0, 0, 0];
    const { members } = this.#parts;
    for (const slot of members.slots()) counts[members.status(slot)]++;
    return counts;
  }

  /** A checksum of the names of all living members. Nodes that see the same members have the same checksum. */
  get checksum(): number {
    return this.#parts.members.nameDigest;
  }

  member(name: string): MemberInfo | undefined {
    const slot = this.#parts.members.find(bytesOf(name));
    return slot < 0 ? undefined : this.#parts.members.info(slot);
  }

  /** @internal A member's STATUS, much cheaper than member(). */
  statusOf(name: string): number | undefined {
    const slot = this.#parts.members.find(bytesOf(name));
    return slot < 0 ? undefined : this.#parts.members.status(slot);
  }

  /** @internal The layers that both we and a living member announce, as bits. 0 when it is not living. */
  sharedLayers(name: string): number {
    const { members, self } = this.#parts;
    const slot = members.find(bytesOf(name));
    return slot < 0 || members.status(slot) > STATUS.suspect ? 0 : members.layers(slot) & self.layers;
  }

  /** Our own entry. Only after start(). */
  get self(): MemberInfo {
    assert(this.#hasStarted, 'self exists after start()');
    return this.#parts.members.info(this.#parts.members.selfSlot);
  }

  /** Says whether this process owns its name. If another process has it, this also probes that process again. */
  claimName(nowMs: number): 'ours' | 'taken' | 'undecided' {
    this.#advance(nowMs);
    const { nameClaim } = this.#parts;
    const { isOurs, isTaken } = nameClaim;
    nameClaim.retry(nowMs);
    if (isOurs) return 'ours';
    return isTaken ? 'taken' : 'undecided';
  }

  /** @internal Ends a conflict about our name in our favour, because the members list this process. */
  keepName(): void {
    this.#parts.nameClaim.keep();
  }

  /** True after another member has sent a state in which we are alive at our address. */
  get isSeen(): boolean {
    return this.timesSeen > 0;
  }

  /** @internal The number of such states. */
  get timesSeen(): number {
    return this.#parts.pushPull.timesSeen;
  }

  /** True when a member has this IP address. In a large table, changes of the last second may be missing. */
  isMemberHost(nowMs: number, ip: Uint8Array): boolean {
    return this.#parts.members.hasHost(nowMs, ip);
  }

  /** True when a member that is alive or suspected advertises this address. */
  isLiveAt(address: Address): boolean {
    const slot = this.#parts.members.slotAt(address);
    return slot >= 0 && this.#parts.members.status(slot) <= STATUS.suspect;
  }

  /** Number of alive members, with ourselves. */
  get aliveCount(): number {
    return this.#parts.members.aliveCount;
  }

  /** Number of known members of any status. */
  get memberCount(): number {
    return this.#parts.members.count;
  }

  /** @internal A living member whose release of hearsay is too old for this one, as its capability bits show. */
  get outdatedMember(): string | undefined {
    const { members } = this.#parts.context;
    for (const slot of members.slots()) {
      const isOutdated = members.ext(slot) !== 0 && !announcesMaps(members.layers(slot));
      if (isOutdated && members.status(slot) <= STATUS.suspect && !members.isSelf(slot)) return members.name(slot);
    }
    return undefined;
  }

  /** The farthest member, if its round trip is persistently too long for the timeouts of the fast profile. */
  get distantMember(): { readonly name: string; readonly roundTripMs: number } | undefined {
    return this.#parts.context.farthest.lasting;
  }

  /** 0 = we consider ourselves healthy. Higher is worse, below awarenessMaxMultiplier. */
  get healthScore(): number {
    return this.#parts.awareness.score;
  }

  /** The extra time that other members give us to answer, because our process has recently been paused, ms. */
  get pauseAllowanceMs(): number {
    return PAUSE_ALLOWANCES_MS[this.#parts.self.pauseLevel] as number;
  }

  /** The number of queued gossip messages: membership updates (`news`), and broadcasts of programs. */
  get queued(): { news: number; broadcasts: number } {
    const { queue } = this.#parts.kernels;
    return { news: queueCounter(queue, 'updates'), broadcasts: queueCounter(queue, 'broadcasts') };
  }

  /** The current suspicion of a member, with its confirmations and deadline; undefined when there is none. */
  suspicion(name: string): Readonly<Suspicion> | undefined {
    return this.#parts.membership.suspicions.get(this.#parts.members.find(bytesOf(name)));
  }

  /** The suspicions of the last hour, the latest first. */
  suspicions(nowMs: number): readonly SuspicionRecord[] {
    return this.#parts.context.suspicionLog.list(nowMs);
  }

  /** Counters since the start. The object changes all the time: copy it to keep the present values. */
  get stats(): EngineStats {
    this.#parts.ring.heartbeats.count();
    const { queue } = this.#parts.kernels;
    this.#parts.stats.broadcastsQueued = queueCounter(queue, 'totalQueued');
    this.#parts.stats.broadcastsEvicted = queueCounter(queue, 'totalEvicted');
    this.#parts.stats.broadcastsInvalidated = queueCounter(queue, 'totalInvalidated');
    this.#parts.stats.broadcastsTransmitted = queueCounter(queue, 'totalTransmitted');
    return this.#parts.stats;
  }

  /** True when a stream from this address may be served. Otherwise close it at once. */
  accepts(from: Address): boolean {
    return this.#parts.gate.accepts(from);
  }

  /** Creates a reader for one stream. `isAcceptor` is true if the other side opened the stream, false if we did. */
  streamReader(isAcceptor: boolean): StreamReader {
    return this.#parts.streamEnvelope.reader(isAcceptor);
  }

  /** Counts bytes of a stream that we have opened to this address. */
  noteStreamBytes(to: Address, sent: number, received: number): void {
    this.#parts.context.zoneTraffic?.count(to, sent, received);
  }

  /** Counts a stream that the reader refused, under its reason (REJECT). `from` is the address of the other side. */
  noteStreamError(code: number, from?: Address): void {
    this.#parts.stats.streamsRejected++;
    countReject(this.#parts.stats, code);
    if (from) this.#parts.rejectedFrom[Math.abs(code)] = from;
  }

  /** Sender of the last packet or stream that was rejected for this reason. For a stream the port has no meaning. */
  rejectedFrom(code: number): Address | undefined {
    return this.#parts.rejectedFrom[code];
  }

  *#serve(
    nowMs: number,
    from: Address,
    message: Uint8Array,
    mayDefer: boolean,
    local?: Address,
  ): SlicedTask<StreamAnswer> {
    const answer = yield* this.#parts.acceptor.handle(nowMs, from, message, mayDefer, local);
    if (answer === undefined) return { bytes: NO_BYTES, more: false };
    if (!(answer instanceof Uint8Array)) return { bytes: NO_BYTES, state: answer, more: false };
    const { streamEnvelope } = this.#parts;
    const bytes = yield* streamEnvelope.wrapInTurns(streamEnvelope.pack(answer), false);
    if (this.#parts.self.isFast && ackIn(answer)?.seqNo === HEARTBEAT) return { bytes, more: false, isWatch: true };
    return { bytes, more: answer[0] === MESSAGE.sync };
  }

  /**
   * Gives the heartbeat offload a pre-encoded ack, with which it answers pings on its own, and lets it handle indirect
   * pings. Both are withdrawn while updates are queued, because the offload cannot piggyback them.
   */
  #offerAck(): void {
    const { layers, queue, responder, ring, self, timers } = this.#parts;
    const ext = queue.isEmpty ? self.ext : 0;
    if (ext === this.#ackExt && (ext === 0 || !layers.isAckStale)) return;
    this.#ackExt = ext;
    ring.heartbeats.offload?.offerAck(ext === 0 ? NO_BYTES : responder.standingAck(timers.nowMs));
    responder.offerProbes(ext);
  }

  /** A member that the others still wait for keeps its broadcasts, for as long as they remember them. */
  get #longPauseMs(): number {
    return this.#parts.self.isFast ? Math.max(LONG_PAUSE_MS, this.pauseAllowanceMs) : LONG_PAUSE_SWIM_MS;
  }

  #advance(nowMs: number): void {
    const { timers } = this.#parts;
    // Build the error text only on failure, because this check runs several times per packet.
    if (nowMs < timers.nowMs) assert(false, `time never goes back: ${nowMs} after ${timers.nowMs}`);
    assert(this.#hasStarted, 'start() comes first');
    const wasPaused = nowMs - timers.nowMs >= LONG_PAUSE_MS && nowMs - (timers.nextMs() ?? nowMs) >= this.#longPauseMs;
    timers.nowMs = nowMs;
    if (wasPaused) this.#parts.layers.onResumed(nowMs);
    this.#parts.inbox.catchUp(nowMs);
  }
}
