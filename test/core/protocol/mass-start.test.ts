import { expect, it } from 'vitest';
import { MassStart } from '../../../src/core/protocol/table/mass-start.ts';

/** A member whose timers are 500 ms late, and which sees 16 announcements after two seconds of that. */
function overloaded(count = 1000) {
  const timers = { nowMs: 100_000, isOverloaded: true, overloadedForMs: 2000, calmMs: 0 };
  const massStart = new MassStart({
    config: { isInline: true },
    timers,
    members: { count },
    scope: { memberCount: count },
    host: { lagMs: 500 },
  });
  massStart.note(16);
  const pass = (ms) => {
    timers.nowMs += ms;
    timers.overloadedForMs += ms;
  };
  return { massStart, pass };
}

it('200 members have no mass start', () => {
  const { massStart } = overloaded(200);
  expect([massStart.isUnderWay, massStart.trustsHeartbeats]).toEqual([false, false]);
});

it('a mass failure ends a mass start, although announcements and batches go on', () => {
  const { massStart } = overloaded();
  expect([massStart.isUnderWay, massStart.roundTripMs]).toEqual([true, 6000]);
  massStart.noteMassFailure();
  massStart.note(16);
  massStart.noteBatch();
  expect([massStart.isUnderWay, massStart.trustsHeartbeats]).toEqual([false, false]);
});

it('under overload, a mass start ends 21 s after its last announcement', () => {
  const { massStart, pass } = overloaded();
  pass(20_999);
  expect(massStart.isUnderWay).toBe(true);
  pass(1);
  expect(massStart.isUnderWay).toBe(false);
});

it('under overload, a lone announcement that follows the others is not held', () => {
  const { massStart, pass } = overloaded();
  expect(massStart.isBatching).toBe(true);
  pass(4000);
  massStart.note(1);
  expect([massStart.isUnderWay, massStart.isBatching]).toEqual([true, false]);
});

it('under overload, an inline member trusts heartbeats for a minute after the last announcement', () => {
  const { massStart, pass } = overloaded();
  pass(59_999);
  expect(massStart.trustsHeartbeats).toBe(true);
  pass(1);
  expect(massStart.trustsHeartbeats).toBe(false);
});
