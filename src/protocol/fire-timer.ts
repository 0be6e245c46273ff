import { TIMER, type Timer } from './base/timers.ts';
import type { EngineParts } from './parts.ts';

/** Hands a timer that is due to the part of the engine that has set it. */
export function fireTimer(parts: EngineParts, nowMs: number, timer: Timer): void {
  const lateMs = nowMs - timer.dueMs;
  parts.pauses.note(nowMs, lateMs);
  switch (timer.kind) {
    case TIMER.probeTick:
      if (parts.context.config.phiThreshold > 0) parts.phi.tick(nowMs, lateMs);
      else parts.prober.tick(nowMs, lateMs);
      parts.ring.beginPeriod(nowMs);
      parts.fast?.beginPeriod();
      break;
    case TIMER.gossipTick:
      parts.ticks.tick(nowMs, lateMs);
      break;
    case TIMER.ringTick:
      parts.ring.tick(nowMs);
      break;
    case TIMER.ringWatch:
      parts.ring.checkSuccessor(nowMs, timer);
      break;
    case TIMER.ringTimeout:
      parts.ring.onTimeout(nowMs, timer);
      break;
    case TIMER.ringEnd:
      parts.ring.onEnd(nowMs, timer);
      break;
    case TIMER.ringWalk:
      parts.ring.probeNext(nowMs);
      break;
    case TIMER.urgentNews:
      parts.fast?.tick(nowMs, lateMs);
      break;
    case TIMER.remind:
      parts.membership.remind(nowMs, timer);
      break;
    case TIMER.pushPullTick:
      parts.pushPull.tick(nowMs);
      break;
    case TIMER.probeTimeout:
      parts.prober.onTimeout(nowMs, timer);
      break;
    case TIMER.probeEnd:
      parts.prober.onEnd(nowMs, timer);
      break;
    case TIMER.relayNack:
      parts.responder.sendNack(timer.subject);
      break;
    case TIMER.relayEnd:
      parts.responder.endRelay(timer.subject);
      break;
    case TIMER.suspicion:
      parts.membership.onSuspicionTimeout(
        nowMs,
        timer.subject,
        timer.token,
        lateMs,
        parts.context.config.probeTimeoutMs,
      );
      break;
    case TIMER.pingEnd:
      parts.pings.end(nowMs, timer.subject);
      break;
    case TIMER.earlyExchange:
      parts.pushPull.earlyTick(nowMs, lateMs);
      break;
    case TIMER.mergeTurn:
      parts.pushPull.mergeTurn(nowMs);
      break;
    case TIMER.pausesForgotten:
      parts.pauses.forget();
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
      parts.checks.onTimer(nowMs, timer);
      break;
    case TIMER.crashProbe:
      parts.crashProbe.step(nowMs, lateMs);
      break;
    case TIMER.repair:
      parts.repair.tick(nowMs, lateMs);
      break;
    case TIMER.streamEnd:
      parts.streams.finish(nowMs, timer.subject, undefined, 'timed out');
      break;
  }
}
