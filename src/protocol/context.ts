import type { EngineKernels } from '../kernels/contract.ts';
import type { Address } from '../util/address.ts';
import type { Prng } from '../util/prng.ts';
import { EXT } from '../wire/constants.ts';
import type { Awareness } from './awareness.ts';
import type { EngineConfig } from './config.ts';
import type { MemberEventName } from './events.ts';
import type { NewsMemory } from './news-memory.ts';
import type { Reachability } from './reachability.ts';
import type { Roster } from './roster.ts';
import type { Scope } from './scope.ts';
import type { Self } from './self.ts';
import type { EngineStats } from './stats.ts';
import type { Strangers } from './strangers.ts';
import type { SuspicionLog } from './suspicion-log.ts';
import type { Timers } from './timers.ts';
import type { GossipEvent } from './types.ts';
import type { ZoneTraffic } from './zone-traffic.ts';

/**
 * What the parts of an engine share. A part knows only this and what its constructor gets, not the other
 * parts.
 */
export interface Context {
  readonly config: EngineConfig;
  readonly kernels: EngineKernels;
  readonly roster: Roster;
  readonly self: Self;
  readonly strangers: Strangers;
  readonly scope: Scope;
  readonly timers: Timers;
  readonly prng: Prng;
  readonly awareness: Awareness;
  readonly reachability: Reachability;
  readonly stats: EngineStats;
  readonly newsMemory: NewsMemory;
  readonly suspicionLog: SuspicionLog;
  /** undefined for a member without a zone. */
  readonly zoneTraffic: ZoneTraffic | undefined;
  /** Sender of the last rejected packet or stream, by REJECT code. */
  readonly rejectedFrom: (Address | undefined)[];
  emit(event: GossipEvent): void;
  /** Tells the layers, at the end of the turn, that something has happened to the member in a slot. */
  noteMemberChange(slot: number, change: MemberEventName): void;
}

/**
 * True when this member and we both run the fast profile (protocol §24). Other members are treated as
 * memberlist treats them.
 */
export function areBothFast({ roster, self }: Context, slot: number): boolean {
  return (self.ext & roster.ext(slot) & EXT.fast) !== 0;
}
