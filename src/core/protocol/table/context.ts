import type { EngineKernels } from '../../kernels/contract.ts';
import type { Address } from '../../util/address.ts';
import type { Prng } from '../../util/prng.ts';
import { EXT } from '../../wire/constants.ts';
import type { Awareness } from '../base/awareness.ts';
import type { EngineConfig } from '../base/config.ts';
import type { Reachability } from '../base/reachability.ts';
import type { Self } from '../base/self.ts';
import type { EngineStats } from '../base/stats.ts';
import type { Timers } from '../base/timers.ts';
import type { GossipEvent, MemberEventName } from '../base/types.ts';
import type { Host } from '../built-in.ts';
import type { FarthestMember } from './farthest-member.ts';
import type { HeartbeatProof } from './heartbeat-proof.ts';
import type { JoinBurst } from './join-burst.ts';
import type { Scope } from './scope.ts';
import type { SuspicionLog } from './suspicion-log.ts';
import type { TableView } from './table-view.ts';
import type { UnverifiedMembers } from './unverified-members.ts';
import type { UpdateMemory } from './update-memory.ts';
import type { ZoneTraffic } from './zone-traffic.ts';

/**
 * What the parts of an engine share. A part knows only this and what its constructor gets, not the other
 * parts.
 */
export interface Context {
  readonly config: EngineConfig;
  readonly host: Host;
  readonly kernels: EngineKernels;
  readonly members: TableView;
  readonly self: Self;
  readonly unverified: UnverifiedMembers;
  readonly scope: Scope;
  readonly joinBurst: JoinBurst;
  readonly heartbeatProof: HeartbeatProof;
  readonly timers: Timers;
  readonly prng: Prng;
  readonly awareness: Awareness;
  readonly reachability: Reachability;
  readonly stats: EngineStats;
  readonly updateMemory: UpdateMemory;
  /** The checksums of the state that layers share, by checksum id. Ring neighbours compare them. */
  readonly checksums: Map<number, number>;
  readonly farthest: FarthestMember;
  readonly suspicionLog: SuspicionLog;
  /** The traffic counters for other zones. undefined for a member without a zone. */
  readonly zoneTraffic: ZoneTraffic | undefined;
  /** Sender of the last rejected packet or stream, by REJECT code. */
  readonly rejectedFrom: (Address | undefined)[];
  emit(event: GossipEvent): void;
  /** Notifies the layers, at the end of the turn, of a change to the member in a slot. */
  noteMemberChange(slot: number, change: MemberEventName): void;
  noteMemberChanges(slots: Int32Array, change: MemberEventName): void;
}

/**
 * True when this member and we both run the fast profile (protocol §24). Other members are treated as
 * memberlist treats them.
 */
export function areBothFast({ members, self }: Context, slot: number): boolean {
  return (self.ext & members.ext(slot) & EXT.fast) !== 0;
}
