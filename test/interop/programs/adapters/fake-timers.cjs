const { expect, test } = require('@jest/globals');
const { Simulation } = require('hearsay/sim');

test('the simulator runs when the timers were faked before its import', async () => {
  expect(setImmediate).toHaveProperty('clock');
  const sim = new Simulation({ tick: (ms) => jest.advanceTimersByTime(ms), tickMs: 100 });
  sim.addNodes(2);
  sim.joinAll();
  const heard = [];
  sim.cluster('n1').subscribe('news', ({ from }) => heard.push(from));
  await sim.cluster('n1').subscribed();
  setInterval(() => sim.cluster('n0').publish('news', 'x'), 1000);
  await sim.runAsync(3500);
  expect(heard).toEqual(['n0', 'n0', 'n0']);
  await sim.cluster('n1').shutdown();
});
