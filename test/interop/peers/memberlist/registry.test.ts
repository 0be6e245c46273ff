// Instances in a cluster with a memberlist member, which drops the offers from the updates that it passes on.
import { Cluster } from 'hearsay';
import { expect, onTestFinished, test } from 'vitest';
import { bench, GO_PEER } from '../../helpers/harness.ts';

const nodes = bench();
const PATIENT = { timeout: 60_000 };

test.runIf(GO_PEER !== '')('members that join through it list all instances', { timeout: 300_000 }, async () => {
  const start = async (name, seeds, port) => {
    const cluster = await Cluster.start({ name, bind: '127.0.0.1:0', seeds });
    onTestFinished(() => cluster.stop());
    return { cluster, web: await cluster.registry().register({ name: 'web', port }) };
  };
  const listed = ({ cluster }) =>
    cluster
      .registry()
      .instances('web')
      .map(({ member }) => member)
      .sort();
  const a = await start('a', [], 1);
  const plain = await nodes.start('memberlist', { profile: 'lan', name: 'plain', seeds: [a.cluster.self.address] });
  const b = await start('b', [plain.address], 2);
  await expect
    .poll(() => [a, b].map(listed), PATIENT)
    .toEqual([
      ['a', 'b'],
      ['a', 'b'],
    ]);
  await a.web.close();
  await expect.poll(() => listed(b), PATIENT).toEqual(['b']);
  expect((await plain.members()).map(({ meta }) => meta.length)).toEqual([0, 0, 0]);
});
