// A row of these state machines that no test takes is either untested or unreachable.
import { expect, it } from 'vitest';
import { ABSENCE, Absences } from '../../../src/cluster/runtime/absences.ts';
import { FRAME, NO_BYTES } from '../../../src/core/calls/frames.ts';
import { STATUS } from '../../../src/core/wire/constants.ts';
import { GapNotices } from '../../../src/features/topics/notices.ts';
import { Publisher } from '../../../src/features/topics/publisher.ts';
import { OUTLET, RemoteOutlet } from '../../../src/features/topics/remote-outlet.ts';
import { SIGNAL } from '../../../src/features/topics/wire.ts';
import { TestClock } from '../../agent/view/stubs.ts';
import { LONG } from '../../helpers/long.ts';
import { watchRows } from '../../helpers/untaken-rows.ts';
import { runMessageTrial } from '../../trials/message-trial.ts';

/** An outlet that owes its member a gap, and whose link has just opened. */
function openOutlet() {
  const links = { dial: () => 1, drive() {}, close() {} };
  const port = { name: 'a', clock: new TestClock(), links, isAway: () => false, random: () => 0 };
  const outlet = new RemoteOutlet(new Publisher(port, new GapNotices(port)), 'b');
  outlet.lose();
  outlet.proceed();
  outlet.link.onEvent({ kind: 'opened' });
  return { outlet, hear: (kind, service = 0) => outlet.onFrame({ kind, service, id: 0, body: NO_BYTES }) };
}

/** What the trials lack: events between a link's opening and the member's answer. */
function playRareLinks() {
  const overtaken = openOutlet();
  overtaken.outlet.onSubscribed();
  overtaken.hear(FRAME.message, SIGNAL.none);
  expect([overtaken.outlet.mode, overtaken.outlet.link.isOpen]).toEqual(['unknown', false]);

  const expired = openOutlet();
  expired.outlet.onExpired();
  expired.hear(FRAME.message, SIGNAL.ready);
  expect(expired.outlet.mode).toBe('ending');
}

async function playRepeatedDeath() {
  const [clock, gaps] = [new TestClock(), []];
  const absences = new Absences({ clock, maySend: () => true, gap: (reason) => gaps.push(reason) });
  absences.watch();
  const dead = { type: 'dead', member: { name: 'b', startedMs: 1, status: STATUS.dead } };
  absences.onEvent(dead);
  absences.onEvent(dead);
  await clock.pass(20_000);
  expect(gaps).toEqual(['failure']);
}

it('every transition of an outlet and of an absence is taken', LONG, async () => {
  const untaken = watchRows(OUTLET, ABSENCE);
  playRareLinks();
  await playRepeatedDeath();
  for (let seed = 1; seed <= 200 && untaken().length > 0; seed++) await runMessageTrial(seed);
  expect(untaken()).toEqual([]);
});

it('an outlet without subscriptions does not dial', () => {
  const { outlet, hear } = openOutlet();
  hear(FRAME.message, SIGNAL.none);
  expect(() => outlet.dial()).toThrow('a remote outlet in stage none takes dial');
});

it('an outlet whose link is refused still owes its member the gap', () => {
  const { outlet, hear } = openOutlet();
  hear(FRAME.refusal);
  expect([outlet.mode, outlet.link, outlet.isSettled]).toEqual(['unknown', undefined, false]);
});
