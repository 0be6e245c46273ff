import type { EngineKernels } from '../kernels/contract.ts';
import type { Address } from '../util/address.ts';
import { bytesOf } from '../util/bytes.ts';
import { Prng } from '../util/prng.ts';
import { MESSAGE } from '../wire/constants.ts';
import { ackIn } from '../wire/decode.ts';
import { PacketEnvelope } from '../wire/packet.ts';
import { RUMOR_ORIGIN_BYTES_MAX } from '../wire/rumor.ts';
import { StreamEnvelope } from '../wire/stream.ts';
import { Awareness } from './base/awareness.ts';
import type { EngineConfig } from './base/config.ts';
import { envelopeOptionsOf, mixedSeed } from './base/derived.ts';
import { Reachability } from './base/reachability.ts';
import { Self } from './base/self.ts';
import { Sequences } from './base/sequences.ts';
import { createStats } from './base/stats.ts';
import { Timers } from './base/timers.ts';
import type { GossipEvent } from './base/types.ts';
import type { Host } from './built-in.ts';
import { Commands } from './commands.ts';
import { AccusationChecks } from './detector/accusation-checks.ts';
import { Accusations } from './detector/accusations.ts';
import { Investigations } from './detector/investigations.ts';
import { MajorityPolls } from './detector/majority-poll.ts';
import { noteRefutation, type ProbeParts } from './detector/parts.ts';
import { Pauses } from './detector/pauses.ts';
import type { PingPort } from './detector/ping.ts';
import { ProbePace } from './detector/probe-pace.ts';
import { Ring } from './detector/ring.ts';
import { RoundRobin } from './detector/round-robin.ts';
import { Suspicions } from './detector/suspicions.ts';
import { FastPath } from './fast/fast-path.ts';
import { RingRepair } from './fast/ring-repair.ts';
import { WatchTargets } from './fast/watch-targets.ts';
import { Dissemination } from './gossip/dissemination.ts';
import { GossipTicks } from './gossip/gossip-ticks.ts';
import { Rumors } from './gossip/rumors.ts';
import { GOSSIP_ONLY, ROUTE, URGENCY } from './gossip/urgent-path.ts';
import { Inbox } from './inbox.ts';
import { BroadcastDelivery } from './layer-runner/broadcast-delivery.ts';
import { type LayerCarrier, Layers } from './layer-runner/layers.ts';
import { EndedProcesses } from './membership/ended-processes.ts';
import { FastMergedChanges } from './membership/fast-merged-changes.ts';
import { MemberEvents } from './membership/member-events.ts';
import { Membership, type TableWatcher } from './membership/membership.ts';
import { DirectUpdates } from './packets/direct-updates.ts';
import { Gate } from './packets/gate.ts';
import { Outbox } from './packets/outbox.ts';
import { Streams } from './packets/streams.ts';
import { Unicast } from './packets/unicast.ts';
import { UpdateQueue } from './packets/update-queue.ts';
import { AddressValidation } from './probe/address-validation.ts';
import { NameClaim } from './probe/name-claim.ts';
import { PhiMonitor } from './probe/phi-monitor.ts';
import { Pings } from './probe/pings.ts';
import { Responder } from './probe/responder.ts';
import { Acceptor } from './sync/acceptor.ts';
import { DeltaSync } from './sync/delta-sync.ts';
import { Moves } from './sync/moves.ts';
import { PushPull } from './sync/push-pull.ts';
import { Reconnect } from './sync/reconnect.ts';
import { areBothFast, type Context } from './table/context.ts';
import { FarthestMember } from './table/farthest-member.ts';
import { HeartbeatProof } from './table/heartbeat-proof.ts';
import { JoinBurst } from './table/join-burst.ts';
import { Everybody } from './table/scope.ts';
import { SuspicionLog } from './table/suspicion-log.ts';
import { allowFastPath, configureTable } from './table/table-fields.ts';
import { TableView } from './table/table-view.ts';
import { UnverifiedMembers } from './table/unverified-members.ts';
import { UpdateMemory } from './table/update-memory.ts';
import { ZoneTraffic } from './table/zone-traffic.ts';
import { ZoneUpdates } from './zones/zone-updates.ts';
import { Zones } from './zones/zones.ts';

/** Delay before requesting the members that did not fit into the table, ms. */
const MISSED_MS = 250;

/**
 * Creates the parts of an engine and connects them. A part knows only the context and what it gets here, not
 * the other parts.
 */
export type EngineParts = ReturnType<typeof makeParts>;

export function makeParts(config: EngineConfig, kernels: EngineKernels, emit: (event: GossipEvent) => void) {
  const seed = mixedSeed(config.rngSeed, config.name);
  const { table } = kernels;
  configureTable(table, seed, config.address.port, config.deadNodeReclaimMs);

  const timers = new Timers();
  const stats = createStats();
  const rejectedFrom: (Address | undefined)[] = [];
  const awareness = new Awareness(config.awarenessMaxMultiplier);
  const unverified = new UnverifiedMembers(kernels);
  const members = new TableView(kernels, unverified);
  const self = new Self(config);
  const prng = new Prng(seed ^ 0x5bd1e995);
  const zoneLayer = config.extensions ? config.layers.find(({ kind }) => kind.keepsToZone) : undefined;
  const zones = zoneLayer && new Zones(kernels, members, unverified, prng, zoneLayer.kind.id);
  const scope = zones ?? new Everybody(kernels, members, unverified);
  const zoneTraffic = zones && new ZoneTraffic(members, zones, stats.zoneBytes);
  const joinBurst = new JoinBurst(members, {
    onListMerged: (nowMs, slots, isEntry) => {
      ring.wake(nowMs);
      pushPull.planAfterList(nowMs);
      fast?.lists.passOn(nowMs, slots, isEntry);
    },
    onOwnRowOutdated: () => updates.announceSelf(URGENCY.own),
    onListLost: (nowMs) => pushPull.planWithoutList(nowMs),
  });
  const host: Host = { queue: undefined, resumedMs: Number.NEGATIVE_INFINITY, lagMs: 0 };
  const context: Context = {
    config,
    host,
    kernels,
    members,
    self,
    unverified,
    scope,
    joinBurst,
    heartbeatProof: new HeartbeatProof({ config, timers, members, scope }),
    timers,
    prng,
    awareness,
    reachability: new Reachability(config, timers, emit),
    stats,
    updateMemory: new UpdateMemory(table, members),
    checksums: new Map(),
    farthest: new FarthestMember(members, config.ringTimeoutMs),
    suspicionLog: new SuspicionLog(config.name, members),
    zoneTraffic,
    rejectedFrom,
    emit,
    noteMemberChange: (slot, change) => layers.noteChange(slot, change),
    noteMemberChanges: (slots, change) => layers.noteChanges(slots, change),
  };
  const pauses = new Pauses(context);
  const envelopeOptions = envelopeOptionsOf(config, kernels);
  const packetEnvelope = new PacketEnvelope(envelopeOptions);
  const streamEnvelope = new StreamEnvelope(envelopeOptions);
  const overheadBytes = (): number => packetEnvelope.overheadBytes;

  const sequences = new Sequences(context.prng);
  const queue = new UpdateQueue(context, (token) => commands.onFinished(token));
  const outbox = new Outbox(context, packetEnvelope, queue);
  const direct = new DirectUpdates(context, outbox);
  const gate = new Gate(context, direct);
  const onLeader = (slot: number): void => allowFastPath(table, gate.fastPathBits(slot));
  const events = new MemberEvents(context);
  const fast: FastPath | undefined =
    self.isFast || config.urgentNews
      ? new FastPath({
          context,
          outbox,
          queue,
          onLeader,
          planExchanges: (nowMs, delayMs) => pushPull.planRepairExchanges(nowMs, delayMs),
          listSender: (slots, isEntry) => pushPull.listSender(slots, isEntry),
        })
      : undefined;
  const urgent = fast ?? GOSSIP_ONLY;
  const ticks: GossipTicks = new GossipTicks(context, queue, outbox, urgent);
  const zoneUpdates = zones && new ZoneUpdates(context, outbox, zones);
  const updates = new Dissemination(context, queue, ticks, urgent, zoneUpdates);
  const rumors = new Rumors(context, queue, ticks, () => packetEnvelope.gossipOverheadBytes);
  const membership = new Membership(context, queue, updates, direct, urgent, events);
  const streams = new Streams(context, streamEnvelope);
  const port: PingPort = {
    context,
    outbox,
    sequences,
    streamPing: (to, ping, seqNo, deadlineMs, report, onOpen) =>
      streams.start({
        to,
        expectsReply: true,
        deadlineMs,
        message: () => {
          onOpen?.();
          return ping;
        },
        finish: (_, reply, error) => report(reply !== undefined && ackIn(reply)?.seqNo === seqNo, error),
      }),
  };
  const polls = new MajorityPolls(port);
  const investigations = new Investigations();
  const checks = new AccusationChecks({ ...port, investigations, membership, direct, polls });
  const suspicions = new Suspicions(context, investigations, membership, direct, checks, polls);
  membership.suspicions = suspicions;
  const pace = new ProbePace(context);
  const probing: ProbeParts = { ...port, investigations, membership, direct, polls, pace, suspicions };
  const ring = new Ring(probing);
  membership.accusations = new Accusations(context, checks, membership, ring.heartbeats);
  const watchTargets = new WatchTargets(probing, ring);
  const unicast = new Unicast(context, outbox, streams, overheadBytes);
  const delivery = new BroadcastDelivery(context, rumors, (...broadcast) => layers.noteBroadcast(...broadcast));
  const carrier: LayerCarrier = {
    exchange: (slot) => pushPull.exchangeWith(timers.nowMs, slot, () => {}),
    forget: (slot) => membership.accuse(timers.nowMs, slot, MESSAGE.dead, members.incarnation(slot)),
    send: (slot, message, options) => {
      zoneTraffic?.expect(slot);
      unicast.send(timers.nowMs, MESSAGE.layer, members.address(slot), slot, message, options);
    },
    sendTo: (address, message, options) => unicast.send(timers.nowMs, MESSAGE.layer, address, -1, message, options),
    deliverBroadcast: (id, from, payload) => delivery.deliver(id, from, payload),
    deliverBatch: (id, from, batch) => delivery.deliverBatch(id, from, batch),
    sendPlainBroadcast: (slot, id, origin, payload) => {
      const name = bytesOf(origin);
      unicast.sendRumor(slot, {
        id: Uint8Array.from(id, (character) => character.charCodeAt(0)),
        origin: name.length <= RUMOR_ORIGIN_BYTES_MAX ? name : new Uint8Array(0),
        payload,
      });
    },
    sendOnSlices: (first, second) =>
      fast?.sendShared(timers.nowMs, first && unicast.tagged(first), unicast.tagged(second)),
    setChecksum: (id, checksum) => repair.setChecksum(timers.nowMs, id, checksum),
    ping: (slot, report) => pings.send(timers.nowMs, members.nameBytes(slot), members.address(slot), 0, report),
    gossipPlain: (payload, done) => rumors.broadcastPlain(payload, commands.tokenFor(done)),
  };
  const layers = new Layers(context, carrier, zones);
  const sync = new DeltaSync(context, membership, streams, gate);
  const pushPull = new PushPull(context, membership, streams, gate, sync);
  pushPull.onExchanged((nowMs, slot, isJoin) => {
    direct.askRemoteZones();
    layers.onExchanged(nowMs, slot, isJoin);
    if (joinBurst.isUnannounced) return;
    // After a join, our seed normally announces us. We announce ourselves when that would miss members. First, a seed
    // in another zone informs only its own zone. Second, we may at once become a slice leader, which forwards updates
    // to a group of members (see SliceLeaders), and the seed does not inform that group.
    if (isJoin && self.isFast && !scope.has(slot)) updates.announceSelf(URGENCY.own);
    else if (isJoin && urgent.route(nowMs, URGENCY.passedOn) & ROUTE.slice) updates.announceSelf(URGENCY.passedOn);
  });
  const acceptor = new Acceptor(context, pushPull, sync, layers, watchTargets.ackPayload);
  const responder = new Responder(probing, gate, layers, ring.heartbeats);
  const pings = new Pings(context, outbox, sequences);
  const reconnect = new Reconnect(context, membership, direct, pings, pushPull);
  responder.onUnknownPeer((...peer) => reconnect.onUnknownPeer(...peer));
  const roundRobin = new RoundRobin(probing, layers, ring);
  const nameClaim = new NameClaim(probing, (nowMs) => pushPull.onJoined(nowMs));
  const moves = new Moves(context, membership, pings, pushPull);
  membership.nameConflicts.watcher = {
    onOwnName: (...claim) => nameClaim.onContested(...claim),
    onMoved: (...move) => moves.check(...move),
  };
  const phi = new PhiMonitor(probing);
  const repair = new RingRepair({ context, outbox, ring, checks, pushPull, layers, leaders: fast?.leaders });
  const forgetPlaces = (): void => {
    ring.forgetNeighbours();
    fast?.leaders.forget();
  };
  const onChange = (nowMs: number, slot: number): void => {
    // The ring does not watch this member, so round-robin probes must.
    if (members.isUsed(slot) && !areBothFast(context, slot)) pace.resume(nowMs);
    ring.onMemberChange(nowMs, slot);
    fast?.onMemberChange(nowMs, slot);
  };
  const watcher: TableWatcher = {
    onChange,
    onRun: (nowMs, slots) => {
      ring.wake(nowMs);
      if (ring.knowsNeighbours || fast?.leaders.areKnown) for (const slot of slots) onChange(nowMs, slot);
    },
    afterChanges: (nowMs) => {
      repair.onChanges(nowMs);
      ticks.wake();
      commands.onMemberChange();
    },
    beforeBulkChange: forgetPlaces,
    onRefuted: (nowMs, accuser) => noteRefutation(nowMs, accuser, probing, ring),
  };
  membership.watch(watcher);
  const fastMerged = new FastMergedChanges({ context, updates, urgent, events, suspicions, watcher });
  onLeader(-1);
  unverified.onFlood(() => {
    forgetPlaces();
    // Spoofed members may have filled the table, so that real ones were refused. Fetch those with state exchanges.
    if (unverified.isFlooded && stats.refusedByMembersMax > 0) pushPull.planRepairExchanges(timers.nowMs, MISSED_MS);
  });
  const validation = new AddressValidation(context, membership, outbox, sequences);
  membership.ended = new EndedProcesses(context, outbox, (...held) => validation.ask(...held));
  const inbox = new Inbox({
    witnesses: checks.witnesses,
    context,
    pauses,
    fastMerged,
    validation,
    envelope: packetEnvelope,
    gate,
    membership,
    direct,
    rumors,
    responder,
    sequences,
    layers,
    ring,
    repair,
  });
  const commands = new Commands({
    context,
    membership,
    nameClaim,
    direct,
    outbox,
    roundRobin,
    pushPull,
    pings,
    unicast,
    layers,
  });
  return {
    // Every turn reads these fields, so they come first, next to each other in memory.
    timers,
    inbox,
    layers,
    outbox,
    queue,
    streams,
    pauses,
    phi,
    pace,
    roundRobin,
    // The remaining fields are not read in every turn, so their order does not matter.
    acceptor,
    awareness,
    checks,
    commands,
    context,
    fast,
    gate,
    kernels,
    membership,
    nameClaim,
    validation,
    pings,
    probing,
    pushPull,
    reconnect,
    rejectedFrom,
    repair,
    responder,
    ring,
    members,
    rumors,
    scope,
    self,
    stats,
    streamEnvelope,
    ticks,
    watchTargets,
    zoneUpdates,
  };
}
