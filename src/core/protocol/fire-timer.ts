import { TIMER, type Timer } from './base/timers.ts';
import type { Ping } from './detector/ping.ts';
import type { EngineParts } from './parts.ts';

/** Host.lagMs averages about this many timers. */
const LAG_SAMPLES = 8;

/** Hands a timer that is due to the part of the engine that has set it. */
export function fireTimer(parts: EngineParts, nowMs: number, timer: Timer): void {
  const lateMs = nowMs - timer.dueMs;
  const { host } = parts.context;
  // Timers have a resolution of 1 ms, so that much lateness is no lag.
  host.lagMs += (Math.max(0, lateMs - 1) - host.lagMs) / LAG_SAMPLES;
  parts.timers.noteLateness(Math.min(lateMs, host.lagMs));
  parts.pauses.note(nowMs, lateMs);
  switch (timer.kind) {
    case TIMER.probeTick:
      if (parts.context.config.phiThreshold > 0) parts.phi.tick(nowMs, lateMs);
      else parts.roundRobin.tick(nowMs, lateMs);
      parts.ring.wake(nowMs);
      parts.probing.polls.noteSize(nowMs);
      parts.ring.refreshHeartbeat(nowMs);
      parts.fast?.beginPeriod();
      break;
    case TIMER.gossipTick:
      parts.ticks.tick(nowMs, lateMs);
      break;
    case TIMER.ringTick:
      parts.ring.tick(nowMs);
      break;
    case TIMER.ringWatch:
      parts.ring.checkSuccessor(nowMs, lateMs, timer.subject === 1);
      break;
    case TIMER.ringSuccessor:
      parts.ring.probeNext(nowMs);
      break;
    case TIMER.urgentNews:
      parts.fast?.tick(nowMs, lateMs);
      break;
    case TIMER.remind:
      parts.probing.suspicions.onStep(nowMs, timer);
      break;
    case TIMER.pushPullTick:
      parts.pushPull.tick(nowMs, lateMs);
      break;
    case TIMER.pingStep:
      (parts.probing.sequences.get(timer.subject) as Ping).onStep(nowMs, lateMs);
      break;
    case TIMER.pingEnd:
      (parts.probing.sequences.get(timer.subject) as Ping).onEnd(nowMs, lateMs);
      break;
    case TIMER.indirectNack:
      parts.responder.sendNack(timer.subject);
      break;
    case TIMER.indirectEnd:
      parts.responder.endIndirectProbe(timer.subject);
      break;
    case TIMER.suspicion:
      parts.probing.suspicions.onEnd(nowMs, timer);
      break;
    case TIMER.addressPing:
      parts.pings.end(nowMs, timer.subject);
      break;
    case TIMER.earlyExchange:
      parts.pushPull.earlyTick(nowMs, lateMs);
      break;
    case TIMER.mergeTurn:
      parts.pushPull.mergeTurn(nowMs);
      break;
    case TIMER.pausesForgotten:
      parts.pauses.announce(0);
      break;
    case TIMER.nameClaim:
      parts.nameClaim.onTimer(nowMs, timer.token);
      break;
    case TIMER.addressValidation:
      parts.validation.onTimer(nowMs, timer.subject);
      break;
    case TIMER.layer:
      parts.layers.onTimer(nowMs, timer.subject);
      break;
    case TIMER.layerGossip:
      parts.layers.gossipRound(nowMs);
      break;
    case TIMER.zoneUpdates:
      parts.zoneUpdates?.tick(nowMs);
      break;
    case TIMER.joinList:
      parts.fast?.lists.tick(nowMs);
      break;
    case TIMER.accusationCheck:
      parts.checks.onTimer(nowMs, timer.subject, lateMs);
      break;
    case TIMER.repair:
      parts.repair.tick(nowMs, lateMs);
      break;
    case TIMER.streamEnd:
      parts.streams.finish(nowMs, timer.subject, undefined, 'timed out');
      break;
  }
}
