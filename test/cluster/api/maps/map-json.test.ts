import { expect, test } from 'vitest';
import { joined } from '../../../helpers/simulations.ts';

test('getJson() reads what setJson() wrote, in the own namespace and in that of another member', async () => {
  const sim = joined(2, {});
  const [a, b] = [sim.cluster('n0').map('m'), sim.cluster('n1').map('m')];
  a.own.setJson('web', { port: 8080 });
  a.own.set('text', 'no JSON');
  await sim.runAsync(3000);
  expect([a.own.getJson('web'), b.of('n0').getJson('web')]).toEqual([{ port: 8080 }, { port: 8080 }]);
  expect([b.own.getJson('web'), b.of('n0').getJson('db')]).toEqual([undefined, undefined]);
  expect(() => b.of('n0').getJson('text')).toThrow(SyntaxError);
});
