import { expect, it } from 'vitest';
import { Absences } from '../../src/cluster/runtime/absences.ts';
import { REQUEST_KIND } from '../../src/features/layers/messages/requests.ts';
import { NOTICE } from '../../src/features/topics/wire.ts';
import { TestClock } from '../agent/view/stubs.ts';

it('the notice of a missed broadcast causes a gap only if it is newer than the subscription and the last gap', async () => {
  const [clock, gaps] = [new TestClock(), []];
  const absences = new Absences({ clock, broadcastMs: () => 0, callLayer: async () => {}, gap: () => gaps.push(1) });
  const gapsAfterNotice = (ageMs) => {
    const payload = Uint8Array.of(NOTICE.leftOut, ageMs / 100);
    expect(absences.answers({ type: 'request', requestKind: REQUEST_KIND.routing, from: 'b', payload })).toBe(true);
    return gaps.length;
  };
  expect(gapsAfterNotice(0)).toBe(0);
  absences.watch();
  await clock.pass(4000);
  expect([gapsAfterNotice(5000), gapsAfterNotice(3000), gapsAfterNotice(3000)]).toEqual([0, 1, 1]);
  await clock.pass(4000);
  expect(gapsAfterNotice(3000)).toBe(2);
});
