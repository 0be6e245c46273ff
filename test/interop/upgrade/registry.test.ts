// Instances beside members of the last release.
import { Cluster } from 'hearsay';
import { expect, onTestFinished, test } from 'vitest';
import { released } from './last-release.ts';

const PATIENT = { timeout: 60_000 };

test('no instance vanishes while an old member joins new ones, and leaves again', { timeout: 300_000 }, async () => {
  const seeds = [];
  const start = async (release, name) => {
    const cluster = await release.Cluster.start({ name, bind: '127.0.0.1:0', seeds: seeds.slice(0, 1) });
    onTestFinished(() => cluster.stop());
    seeds.push(cluster.self.address);
    return { cluster, web: await cluster.registry().register({ name: 'web', port: seeds.length }) };
  };
  const listed = ({ cluster }) =>
    cluster
      .registry()
      .instances('web')
      .map(({ member }) => member)
      .sort()
      .join('');
  const allList = (members, names) => expect.poll(() => members.map(listed), PATIENT).toEqual(members.map(() => names));
  const [a, b] = [await start({ Cluster }, 'a'), await start({ Cluster }, 'b')];
  await allList([a, b], 'ab');
  expect(a.cluster.mapNames()).toEqual([]);
  const removed = [];
  void (async () => {
    for await (const change of a.cluster.registry().watch('web'))
      removed.push(...change.removed.map(({ member }) => member));
  })();

  const old = await start(released, 'o');
  await allList([a, b, old], 'abo');
  expect(old.cluster.member('b').startedAt).toBe(b.cluster.self.startedAt);
  await old.cluster.leave();
  await old.cluster.stop();
  const c = await start({ Cluster }, 'c');
  await allList([a, b, c], 'abc');
  await b.web.close();
  await allList([a, b, c], 'ac');
  await expect.poll(() => removed, PATIENT).toEqual(['o', 'b']);
});
