/**
 * hearsay: gossip membership, compatible with memberlist. This file exports the public API and nothing else.
 */

export type { Combine, Combined, CombineOptions, Turnout } from './cluster/api/calls/combined.ts';
export type { JobStats } from './cluster/api/calls/job-workers.ts';
export type { NearestOptions } from './cluster/api/calls/nearest.ts';
export type { OwnersOptions } from './cluster/api/calls/owners.ts';
export type { Answers, Question, QuestionHandler } from './cluster/api/calls/requests.ts';
export type { ShardCallOptions, ShardClock, Shards, Singleton } from './cluster/api/calls/shards.ts';
export {
  ClusterMap,
  type ClusterMapEvents,
  type RestoreResult,
  type SubscribeOptions,
} from './cluster/api/maps/map.ts';
export type {
  Agreement,
  AskOptions,
  ClusterAdmin,
  Coordinate,
  DrainOptions,
  News,
  PruneOptions,
  Reachability,
  Spread,
} from './cluster/api/operations/admin.ts';
export type { ClusterKeys } from './cluster/api/operations/keys.ts';
export type { ProgramReport, ShardActivity } from './cluster/api/operations/program-report.ts';
export type { WarningStats } from './cluster/api/operations/warning-log.ts';
export type { OldestOptions, ZoneInfo } from './cluster/api/operations/zones.ts';
export type { Closable, ShutdownOptions } from './cluster/api/shutdown/shutdown-options.ts';
export type { TopicStats } from './cluster/api/topics/topic-counters.ts';
export type {
  FlushOptions,
  JsonListener,
  JsonMessage,
  PublishOptions,
  SubscriptionOptions,
  TopicGap,
  TopicListener,
  TopicMessage,
  TopicOptions,
} from './cluster/api/topics/topics.ts';
export type { LeaveOptions } from './cluster/bridge/abort.ts';
export type { BroadcastOptions, Delivery } from './cluster/bridge/delivery.ts';
export type { KeyChangeOptions, KeyRotation, KeySurvey } from './cluster/bridge/key-rotation.ts';
export type { ClusterStats } from './cluster/bridge/stats.ts';
export type { SuspicionReport } from './cluster/bridge/suspicion-report.ts';
export { Cluster } from './cluster/cluster.ts';
export type {
  BroadcastProgress,
  ClusterEvent,
  ClusterEventMap,
  ClusterEventName,
  Conflict,
  DiagnosticsChannels,
  LayerMessage,
  Message,
} from './cluster/events/events.ts';
export type { Logger, PartialLogger } from './cluster/events/logger.ts';
export { Leaf, type LeafEventMap, type LeafMessage } from './cluster/leaf/leaf.ts';
export type { LeafMap } from './cluster/leaf/map.ts';
export type { LeafRegistration } from './cluster/leaf/offers.ts';
export type { LeafOptions } from './cluster/leaf/options.ts';
export type { LeafRegistry } from './cluster/leaf/registry.ts';
export type { LeafService } from './cluster/leaf/request.ts';
export type { Member, MemberStatus } from './cluster/members/member.ts';
export { type MemberHandle, MemberReader } from './cluster/members/member-reader.ts';
export type { ClusterOptions, ProfileName, Tuning } from './cluster/options.ts';
export type { SeedFunction, Seeds } from './cluster/seeds/lookup.ts';
export type { LinkStats } from './core/calls/calls.ts';
export type { EngineConfig } from './core/protocol/base/config.ts';
export type { EngineStats } from './core/protocol/base/stats.ts';
export type { AliveFilter, MergeFilter } from './core/protocol/base/types.ts';
export type {
  Layer,
  LayerKind,
  LayerLimits,
  LayerPort,
  LayerSetup,
  LayerView,
  MemberChange,
  MemberRef,
  SendOptions as LayerSendOptions,
} from './core/protocol/layer.ts';
export {
  delay,
  type FaultRule,
  FaultyNetwork,
  FaultyTransport,
  loss,
  type Passage,
  partition,
  type Verdict,
} from './core/transport/faulty.ts';
export { NetTransport, type NetTransportOptions } from './core/transport/net-transport.ts';
export type { StreamConnection, Transport, TransportHandlers, TransportStats } from './core/transport/transport.ts';
export { type Address, formatAddress } from './core/util/address.ts';
export type { AlarmStats } from './core/util/alarm-stats.ts';
export { ERROR_CODES, type ErrorCode, HearsayError } from './core/util/errors.ts';
export type { EventBuffer } from './core/util/event-buffer.ts';
export type { Latency } from './core/util/latency.ts';
export { parseAddress } from './core/util/parse-address.ts';
export type { Tags } from './core/wire/tags.ts';
export type { LeafStats } from './features/leaf/engine.ts';
export type { Counter, MapSet, MultiRegister } from './features/maps/crdts.ts';
export type { MapOptions } from './features/maps/map-options.ts';
export type { ConversationStats, StrategyName } from './features/maps/reconcile/port.ts';
export type {
  ConflictHandler,
  MapChange,
  MapConflict,
  MapRecord,
  MapStats,
  MapUsage,
  Namespace,
  SetOptions,
  SnapshotOptions,
} from './features/maps/replicated-map.ts';
export type { ExchangeMode, ExchangeReport } from './features/maps/replication/exchange/exchanges.ts';
export type { MapLimits } from './features/maps/store/limits.ts';
export type { RestoredSnapshot } from './features/maps/store/snapshot.ts';
export type { Check } from './features/registry/check.ts';
export type { MassLossOptions } from './features/registry/mass-loss.ts';
export type { InstanceFilter } from './features/registry/port.ts';
export type { Registration, ServiceOptions } from './features/registry/registration.ts';
export type { Registry, RegistryOptions } from './features/registry/registry.ts';
export type { Instance, InstanceChange, ServiceStatus } from './features/registry/types.ts';
export type { Call, PickOptions, Upstream, UpstreamOptions } from './features/registry/upstream.ts';
export type { RemoteError } from './features/shards/remote-error.ts';
export type {
  CallHeaders,
  CallInterceptor,
  Drained,
  FencedGain,
  FencedOptions,
  HostLosses,
  InterceptedCall,
  MovingShard,
  ShardCall,
  ShardConflict,
  ShardGain,
  ShardHostStatus,
  ShardLoss,
  ShardPhase,
  ShardStats,
  ShardsOptions,
  ShardsStatus,
  SingletonOptions,
} from './features/shards/types.ts';
