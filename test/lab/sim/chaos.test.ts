// The checker of chaos runs must find each broken guarantee, and the trials must have the promised shapes.
import { describe, expect, it } from 'vitest';
import { checkHistory } from '../../../src/lab/sim/chaos/check-history.ts';
import { DELETED } from '../../../src/lab/sim/chaos/program.ts';
import { drawSchedule } from '../../../src/lab/sim/chaos/schedule.ts';
import { randomChaosScale, runChaosTrial } from '../../../src/lab/sim/trial/chaos-trial.ts';
import { LONG_SWEEP } from '../../helpers/long.ts';
import { sweep } from '../../helpers/sweep.ts';

const [A, B] = ['a#1', 'b#1'];
const view = (processId, changes = {}) => ({
  processId,
  startedAt: processId === A ? 1 : 2,
  members: ['a alive 1', 'b alive 2'],
  oldest: 'a',
  versions: {},
  count: 0,
  instances: ['a/web:1'],
  ownInstances: processId === A ? ['a/web:1'] : [],
  openCalls: [],
  ...changes,
});
const checkpoint = (ofB = {}, ofBoth = {}) => ({
  type: 'checkpoint',
  views: [view(A, ofBoth), view(B, { ...ofBoth, ...ofB })],
});
const call = (n, kind, isOrdered = false) => ({ type: 'call', processId: A, id: `${A}/${n}`, kind, isOrdered });
const received = (n, from = 'a') => ({ type: 'received', processId: B, id: `${A}/${n}`, from });
const resolved = (n, delivered) => ({ type: 'resolved', processId: A, id: `${A}/${n}`, delivered });
const stored = (processId, version, isLocal) => ({ type: 'stored', processId, key: 'k', version, isLocal });
const rotated = (isComplete, isHealthy) => ({ type: 'rotated', processId: A, key: 'new', isComplete, isHealthy });
const rollCall = { type: 'rollCall', calls: [`${A}/1`], processIds: [A, B] };

describe('the checker of histories', () => {
  it('accepts a correct history, in which a write is lost with the only process that had it', () => {
    const history = [call(1, 'broadcast'), received(1), resolved(1, 1), rollCall, stored(A, 1, true)];
    expect(checkHistory([...history, stored('c#1', 2, true), checkpoint({}, { versions: { k: 1 } })])).toEqual([]);
  });

  it.each([
    ['members', [checkpoint({ members: ['b alive 2'] })]],
    ['members', [checkpoint({ members: ['a alive 0', 'b alive 2'] })]],
    ['oldest', [checkpoint({ oldest: 'b' })]],
    ['registry', [checkpoint({ instances: [] })]],
    ['registry', [checkpoint({}, { instances: ['a/web:1', 'c/web:1'] })]],
    ['maps', [checkpoint({ versions: { k: 1 } })]],
    ['unsettled', [checkpoint({ openCalls: [`${B}/1`] })]],
    ['lost', [stored('c#1', 1, true), stored(B, 1, false), checkpoint()]],
    ['lost', [stored(A, 1, true), stored(A, DELETED, true), checkpoint({}, { versions: { k: 1 } })]],
    ['invented', [checkpoint({}, { versions: { k: 1 } })]],
    ['counter', [checkpoint(), { type: 'counted', processId: A }, checkpoint()]],
    ['counter', [checkpoint({}, { count: 1 })]],
    ['undone', [stored(B, DELETED, false), stored(B, 1, false)]],
    ['sender', [call(1, 'send'), received(1, 'c')]],
    ['sender', [{ type: 'answered', processId: A, id: `${A}/1`, member: 'c', by: B }]],
    ['duplicate', [call(1, 'broadcast'), received(1), received(1)]],
    ['order', [call(1, 'broadcast', true), call(2, 'broadcast', true), received(2), received(1)]],
    ['delivered', [call(1, 'broadcast'), resolved(1, 1)]],
    ['delivered', [call(1, 'broadcast'), received(1), resolved(1, 0), rollCall]],
    ['cut off', [call(1, 'send'), received(1, ''), rollCall]],
    ['cut off', [call(1, 'ask'), received(1), rollCall]],
    [
      'rejection',
      [call(1, 'ask'), { type: 'rejected', processId: A, id: `${A}/1`, code: 'ERR_LAYER_FAILED', message: '' }],
    ],
    ['mass loss', [{ type: 'dropped', processId: A, instance: 'b/web:1' }]],
    ['rotation', [rotated(false, true)]],
    ['rotation', [rotated(true, false), { type: 'keys', processId: B, keys: ['old', 'new'] }]],
    ['ghost', [{ type: 'ghost', processId: A, instance: 'b/web:1' }]],
    ['conflict', [{ type: 'event', processId: A, event: 'conflict', member: 'b' }]],
  ])('finds a break of "%s" (%#)', (invariant, history) => {
    expect(checkHistory(history).map((problem) => problem.split(':')[0])).toEqual([invariant]);
  });
});

describe('chaos trials', () => {
  it('the seeds include clusters of 40 to 200 members, hours of faults, and every kind of step', () => {
    const scales = Array.from({ length: 5000 }, (_, seed) => randomChaosScale(seed));
    expect(scales.filter(({ members }) => members >= 40).length).toBeGreaterThan(200);
    expect(Math.max(...scales.map(({ members }) => members))).toBeGreaterThan(180);
    expect(scales.some(({ members, faultsMs }) => members >= 40 && faultsMs >= 3_600_000)).toBe(true);
    const steps = scales.slice(0, 100).flatMap((scale, seed) => drawSchedule(seed, scale));
    expect(new Set(steps.map(({ kind }) => kind))).toEqual(
      new Set(['start', 'leave', 'kill', 'pause', 'clock', 'network', 'isolate', 'rotate', 'work', 'settle']),
    );
    expect(new Set(steps.flatMap(({ shape }) => shape ?? [])).size).toBe(5);
  });

  const regressions = [
    [1003, 'most clocks on one side of a partition are behind, and are corrected when it heals'],
    [3112, 'a member with the right time starts on such a side'],
    [3724, 'a member that was paused spreads the leave of an earlier process'],
  ] as const;
  it.each(regressions.slice(0, sweep(1, 3)))('seed %i passes: %s', LONG_SWEEP, async (seed) =>
    expect((await runChaosTrial(seed)).problem).toBeUndefined(),
  );

  it('a trial passes, and its seed repeats it', LONG_SWEEP, async () => {
    const seed = sweep(3112, 3);
    const report = await runChaosTrial(seed);
    expect(report.problem).toBeUndefined();
    expect(await runChaosTrial(seed, { backend: 'js' })).toEqual(report);
  });
});
