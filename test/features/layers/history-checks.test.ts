import { expect, it } from 'vitest';
import { Absences } from '../../../src/cluster/runtime/absences.ts';
import { BroadcastHistory } from '../../../src/features/layers/broadcast/history.ts';
import { idOf, KIND, PACKET_BYTES_MAX, parse, REPORT_MS } from '../../../src/features/layers/broadcast/message.ts';
import { CHECKED_MAX, Check, HistoryChecks, LISTED_MAX } from '../../../src/features/layers/topics/history-checks.ts';
import { LossNotices } from '../../../src/features/layers/topics/index.ts';
import { TestClock } from '../../agent/view/stubs.ts';

const messages = (count, bootId = 7) => new Map(Array.from({ length: count }, (_, i) => [idOf(bootId, i), 0]));

function encodeCheck(nowMs, serial, times) {
  const check = new Check();
  for (const [id, atMs] of times) check.add(id, atMs);
  return check.encode(nowMs, serial);
}

/** A member that has the messages with these counters. */
function receiver(...counts) {
  const [history, ages] = [new BroadcastHistory(() => {}), []];
  for (const count of counts) history.add(0, idOf(7, count), 'a');
  const checks = new HistoryChecks({ covers: (id) => history.covers(id), report: ({ ageMs }) => ages.push(ageMs) });
  return { history, checks, ages };
}

it.for([
  ['none', [], [REPORT_MS + 100]],
  ['only the last', [2], [REPORT_MS + 100]],
  ['only the first', [0], [REPORT_MS + 100]],
  ['a hole, which it reports itself,', [0, 2], []],
  ['all', [0, 1, 2], []],
])('a member with %s of the checked messages reports at most one miss', ([, counts, expected]) => {
  const { checks, ages } = receiver(...counts);
  for (const nowMs of [100, 200]) checks.receive(nowMs, encodeCheck(nowMs, 0, messages(3)));
  while (Number.isFinite(checks.dueMs)) checks.tick(checks.dueMs);
  expect(ages).toEqual(expected);
});

it.for([
  [LISTED_MAX, []],
  [LISTED_MAX + 5, [REPORT_MS]],
])('of %i messages that have all arrived, only those beyond the limit count as missed', ([count, expected]) => {
  const [{ checks, ages }, check] = [receiver(...Array(count).keys()), new Check()];
  for (const [id, atMs] of messages(count)) check.add(id, atMs);
  for (let body = check.encode(0, 0); body; body = check.encode(0, 0)) {
    checks.receive(0, body);
    check.advance();
  }
  checks.tick(REPORT_MS);
  expect(ages).toEqual(expected);
});

it('a check that is acknowledged late still lists all its messages', () => {
  const [{ checks, ages }, check] = [receiver(...Array(CHECKED_MAX).keys()), new Check()];
  for (const [id, atMs] of messages(CHECKED_MAX + 1)) check.add(id, atMs);
  checks.receive(0, check.encode(0, 0));
  check.encode(30_000, 0);
  check.advance();
  checks.receive(30_000, check.encode(30_000, 1));
  checks.tick(30_000 + REPORT_MS);
  expect(ages).toEqual([30_000 + REPORT_MS]);
});

it('a message that a repair brings after the check is no miss', () => {
  const { history, checks, ages } = receiver();
  checks.receive(0, encodeCheck(0, 0, messages(1)));
  history.add(REPORT_MS - 1, idOf(7, 0), 'a');
  checks.tick(REPORT_MS);
  expect([ages, checks.dueMs]).toEqual([[], Number.POSITIVE_INFINITY]);
});

it('malformed checks are dropped whole, and a flood ends in a miss', () => {
  const { checks, ages } = receiver();
  expect(checks.receive(0, encodeCheck(0, 0, messages(2)).subarray(0, -1))).toBe(false);
  expect(checks.receive(0, new Uint8Array(20 + 10 * CHECKED_MAX))).toBe(false);
  expect(checks.dueMs).toBe(Number.POSITIVE_INFINITY);
  for (let bootId = 0; bootId < 40; bootId++) checks.receive(0, encodeCheck(0, 0, messages(CHECKED_MAX, bootId)));
  expect(ages).toEqual([0]);
});

it('a full check fits into a packet, and is an ack to a reader that knows no checks', () => {
  const check = encodeCheck(0, 9, messages(1000));
  expect(check.length).toBeLessThanOrEqual(PACKET_BYTES_MAX);
  expect(parse(check)).toMatchObject({ kind: KIND.ack, level: 0 });
});

/** The lengths of what a member gets that is listed as dead until `returnMs`, after a message to it was given up. */
function sentAfter(returnMs, recent) {
  const [member, lengths, acks] = [{ name: 'b' }, [], []];
  let nowMs = 0;
  const notices = new LossNotices({
    find: () => (nowMs >= returnMs ? member : undefined),
    random: () => 0,
    send: (_, body) => {
      lengths.push(body.length);
      acks.push(Uint8Array.of(6, body[1]));
    },
  });
  notices.add(0, member, idOf(9, 0), 0);
  for (; nowMs < 60_000; nowMs += 100) {
    if (nowMs === returnMs) notices.returned(nowMs, 'b', recent);
    notices.tick(nowMs);
    for (const ack of acks.splice(0)) notices.receive(nowMs, member, ack);
  }
  expect(notices.dueMs).toBe(Number.POSITIVE_INFINITY);
  return lengths;
}

it.for([
  ['before its notice is due gets that notice', 1000, 2, [2]],
  ['later gets a check of the lost message', 3000, 0, [20]],
  ['later gets a check of the recent messages too', 3000, 2, [40]],
  ['later gets a long check in several packets', 3000, CHECKED_MAX + 1, [10 + 10 * CHECKED_MAX, 30]],
  ['long afterwards gets nothing', 30_000, 0, []],
])('a member that returns %s', ([, returnMs, count, expected]) => {
  expect(sentAfter(returnMs, messages(count))).toEqual(expected);
});

it('a miss is a gap only if the message is newer than the first subscription and the last gap', async () => {
  const [clock, gaps] = [new TestClock(), []];
  const absences = new Absences({ clock, gap: (reason) => gaps.push(reason) });
  const gapsAfter = (ageMs) => {
    expect(absences.takes({ type: 'gap', reason: 'partition', ageMs })).toBe(true);
    return gaps.length;
  };
  expect(gapsAfter(0)).toBe(0);
  absences.watch();
  await clock.pass(4000);
  expect([gapsAfter(5000), gapsAfter(3000), gapsAfter(3000)]).toEqual([0, 1, 1]);
  await clock.pass(4000);
  absences.onEvent({ type: 'gap', reason: 'loss' });
  await clock.pass(1000);
  expect([gapsAfter(2000), gapsAfter(500)]).toEqual([1, 2]);
});
