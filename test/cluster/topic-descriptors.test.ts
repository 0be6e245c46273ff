// @module-tag slow
import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { startNode } from '../helpers/clusters.ts';
import { sweep } from '../helpers/sweep.ts';
import { range } from '../topics/scene.ts';

const MEMBERS = sweep(8, 100);
const POLL = { timeout: 600_000, interval: 20 * MEMBERS };
const descriptors = () => readdirSync('/proc/self/fd').length;

test.runIf(process.platform === 'linux')(
  'members that all publish and subscribe leak no descriptor in a rolling restart',
  { timeout: 1_800_000 },
  async () => {
    const members = [];
    const start = async (name) => {
      const seeds = members.slice(-1).map(({ cluster }) => cluster.self.address);
      const cluster = await startNode(name, { thread: 'inline', profile: 'lan', seeds });
      const heard = new Set();
      cluster.subscribe('t', ({ from }) => heard.add(from));
      members.push({ cluster, heard });
      await cluster.publish('t', '');
    };
    const allHearAll = () => {
      const unheard = members.filter(({ cluster }) => members.some(({ heard }) => !heard.has(cluster.name)));
      for (const { cluster } of unheard) void cluster.publish('t', '');
      return unheard.length === 0;
    };
    // The first member opens descriptors that the process keeps.
    await (await startNode('first', { thread: 'inline' })).stop();
    const atStart = descriptors();
    for (const i of range(MEMBERS)) await start(`old-${i}`);
    await expect.poll(allHearAll, POLL).toBe(true);
    const before = descriptors();
    expect(before - atStart).toBeGreaterThanOrEqual(2 * MEMBERS * (MEMBERS - 1));
    for (const i of range(MEMBERS)) {
      await members.shift().cluster.leave();
      await start(`new-${i}`);
    }
    await expect.poll(allHearAll, POLL).toBe(true);
    await expect.poll(descriptors, POLL).toBeLessThanOrEqual(before);
    await Promise.all(members.map(({ cluster }) => cluster.stop()));
    await expect.poll(descriptors, POLL).toBeLessThanOrEqual(atStart);
  },
);
