import { STATUS } from '../../wire/constants.ts';
import type { EngineConfig } from '../base/config.ts';
import { nackDelayMs, pushGossipRounds } from '../base/math.ts';
import { pauseLevelOf } from '../base/self.ts';
import { areBothFast, type Context } from '../table/context.ts';
import { corroboratedMs, PAUSE_ALLOWANCES_MS, ringCheckMs } from './timing.ts';

/** The rules and timeouts that apply when a member is suspected. policyOf() chooses the policy for each member. */
export interface SuspicionPolicy {
  /**
   * The duration of a suspicion, ms. undefined means that it depends on the size of the cluster and on confirmations.
   */
  suspicionMs(config: EngineConfig, isOurs: boolean, isCorroborated: boolean, extraMs: number): number | undefined;
  checkMs(config: EngineConfig, sinceAnswerMs: number, sinceSilenceMs: number, isCredible: boolean): number;
  /**
   * True when we check another member's suspicion ourselves instead of applying it. If the suspect does not answer the
   * check, it is declared dead.
   */
  readonly checksFirst: boolean;
}

/** SWIM's policy: a suspicion is gossiped to collect confirmations, and we check the suspect before it expires. */
export const SWIM: SuspicionPolicy = {
  suspicionMs: () => undefined,
  checkMs: (config) => config.probeTimeoutMs,
  checksFirst: false,
};

/**
 * The policy for members on the heartbeat ring. The accuser alone decides that the suspect is dead, and its dead
 * declaration reaches all members within a few ms. The other members wait twice as long as the accuser, so their
 * suspicion timers expire only if the accuser itself is gone.
 */
const RING: SuspicionPolicy = {
  suspicionMs: (config, isOurs, isCorroborated, extraMs) =>
    (isOurs ? 1 : 2) * (isCorroborated ? corroboratedMs(config) : config.fastSuspicionMs) + extraMs,
  checkMs: ringCheckMs,
  checksFirst: true,
};

export function policyOf(context: Context, slot: number): SuspicionPolicy {
  return areBothFast(context, slot) && context.scope.isNear(slot) ? RING : SWIM;
}

/**
 * The extra time that a member gets to refute, ms. It allows for the process pauses that the member has announced, and
 * for long round trips (see FarthestMember).
 */
export function allowanceMs(context: Context, slot: number): number {
  return announcedPauseMs(context, slot) + context.farthest.allowanceMs(slot);
}

/** How long a member may be silent because of the process pauses that it has announced, ms. */
export function announcedPauseMs({ members }: Context, slot: number): number {
  return PAUSE_ALLOWANCES_MS[pauseLevelOf(members.ext(slot))] ?? 0;
}

/**
 * How long an indirect prober waits for the target's ack before it sends a nack, ms. `slot` is the target's slot, or -1
 * when the target is not a known member.
 */
export function indirectNackMs(context: Context, slot: number): number {
  return nackDelayMs(
    slot >= 0 && areBothFast(context, slot) ? context.config.ringTimeoutMs : context.config.probeTimeoutMs,
  );
}

/** When our name is reported at another address, we ping that address. This is the timeout of that ping, ms. */
export const nameAnswerMs = ({ config, self }: Context): number => (self.isFast ? 450 : 2 * config.probeTimeoutMs);

/** The time until an update has reached all members, ms. */
export function spreadMs(context: Context): number {
  const { config, members } = context;
  const isSlow = (slot: number): boolean => members.status(slot) <= STATUS.suspect && !areBothFast(context, slot);
  if (config.urgentNews && ![...members.slots()].some(isSlow)) return 150;
  return Math.ceil(pushGossipRounds(members.count, config.gossipNodes)) * config.gossipIntervalMs;
}
