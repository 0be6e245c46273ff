// A row of this state machine that no test takes is either untested or unreachable.
import { expect, it } from 'vitest';
import { MAP_REQUEST, MapHolders } from '../../../../src/cluster/api/maps/map-holders.ts';
import { encodeMixed, parseMixed } from '../../../../src/cluster/leaf/request.ts';
import { TestClock } from '../../../agent/view/stubs.ts';
import { watchRows } from '../../../helpers/untaken-rows.ts';

/** A node whose holders answer when the test says so. A request resolves with its outcome as a word. */
function asker(holdersFor = () => ['a', 'b']) {
  const [clock, sent] = [new TestClock(), []];
  const driver = {
    node: 'self',
    holdersOf: () => ({ isFetched: true }),
    sendRemote: (to, body) => sent.push({ to, ...parseMixed(body).head }),
  };
  const holders = new MapHolders(driver, clock, async () => undefined, holdersFor);
  return {
    clock,
    holders,
    sent: () => sent.map(({ to, request }) => `${request.do} ${to}`),
    answer: (i) => driver.onRemote(sent[i].to, encodeMixed({ id: sent[i].id, isHeld: true })),
    ask: (verb) =>
      holders.ask({ do: verb, map: 'm', key: 'k' }, new Uint8Array(1)).then(
        (answer) => (answer ? 'answer' : 'no holder'),
        ({ code }) => code,
      ),
  };
}

async function readFollowsWrite() {
  const { ask, answer, sent } = asker();
  const outcomes = [ask('set'), ask('get')];
  expect(sent()).toEqual(['set a']);
  answer(0);
  answer(1);
  expect([sent(), await Promise.all(outcomes)]).toEqual([
    ['set a', 'get a'],
    ['answer', 'answer'],
  ]);
}

async function readsPassSilentWrite() {
  const { ask, answer, sent, clock } = asker();
  const outcomes = [ask('set'), ask('get'), ask('get')];
  await clock.pass(2000);
  expect(sent()).toEqual(['set a', 'get a', 'get a', 'get b', 'get b']);
  answer(3);
  await clock.pass(6000);
  expect(await Promise.all(outcomes)).toEqual(['ERR_TIMEOUT', 'answer', 'ERR_TIMEOUT']);
}

async function nobodyHolds() {
  const { ask, clock } = asker(() => []);
  const outcome = ask('get');
  await clock.pass(1000);
  expect(await outcome).toBe('no holder');
}

async function stopsDuringLookup() {
  const duringLookup = [];
  const { ask, answer, holders } = asker(() => {
    duringLookup.pop()?.();
    return ['a'];
  });
  const outcomes = [ask('set'), ask('get')];
  duringLookup.push(() => holders.stop());
  answer(0);
  expect(await Promise.all(outcomes)).toEqual(['ERR_CLUSTER_STOPPED', 'ERR_CLUSTER_STOPPED']);
  duringLookup.push(() => holders.stop());
  expect(await ask('get')).toBe('ERR_CLUSTER_STOPPED');
}

it('every transition of a request to the holders is taken', async () => {
  const untaken = watchRows(MAP_REQUEST);
  for (const play of [readFollowsWrite, readsPassSilentWrite, nobodyHolds, stopsDuringLookup]) await play();
  expect(untaken()).toEqual([]);
});
