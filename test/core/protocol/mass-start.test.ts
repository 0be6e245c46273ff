import { expect, it } from 'vitest';
import { MassStart } from '../../../src/core/protocol/table/mass-start.ts';

/** A member whose timers are 500 ms late, and which sees 16 announcements after two seconds of that. */
function overloaded(count = 1000) {
  const timers = { nowMs: 100_000, isOverloaded: true, overloadedForMs: 2000 };
  const massStart = new MassStart({
    config: {},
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
  return { massStart, timers, pass };
}

it('200 members have no mass start', () => {
  const { massStart } = overloaded(200);
  expect([massStart.isUnderWay, massStart.unreadMs]).toEqual([false, 0]);
});

it('a mass failure ends the batches, but timeouts still follow the lag', () => {
  const { massStart } = overloaded();
  expect(massStart.isUnderWay).toBe(true);
  massStart.noteMassFailure();
  massStart.note(16);
  massStart.noteBatch();
  expect([massStart.isUnderWay, massStart.unreadMs]).toEqual([false, 2000]);
});

it('timeouts follow the lag while the overload of a mass start lasts, for a minute at most', () => {
  const { massStart, pass } = overloaded();
  pass(59_000);
  expect([massStart.isUnderWay, massStart.unreadMs]).toEqual([false, 2000]);
  pass(1000);
  expect(massStart.unreadMs).toBe(0);
});

it('a later overload changes no timeout', () => {
  const { massStart, timers, pass } = overloaded();
  pass(30_000);
  timers.overloadedForMs = 5000;
  expect(massStart.unreadMs).toBe(0);
});
