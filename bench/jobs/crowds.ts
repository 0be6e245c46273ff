// The rows of `make bench NAME=jobs` with many members, which all run in this process.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from 'hearsay';
import { jobs } from 'hearsay/jobs';
import { sized } from '../size.ts';

const CROWD = sized(50, 3);
const JOB_MS = sized(1000, 20);
const MEMBERS = sized(20, 3);
const NAMES = sized([100, 1000], [10, 100]);

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

async function withMembers<T>(count: number, run: (members: Cluster[]) => Promise<T>): Promise<T> {
  const members: Cluster[] = [];
  for (const i of upTo(count)) {
    const seeds = members[0] ? [members[0].self.address] : [];
    members.push(await Cluster.start({ name: `m${i}`, bind: '127.0.0.1:0', seeds, thread: 'inline' }));
  }
  while (members.some((one) => one.members().length < count)) await sleep(100);
  const result = await run(members);
  await Promise.all(members.map((one) => one.stop()));
  return result;
}

/** Each sender keeps `backlog` jobs unsettled. Counts the requests of all members, once every slot is in use. */
function requestsPerJob(backlog: number): Promise<number> {
  return withMembers(2 * CROWD, async (members) => {
    let [requests, finished] = [0, 0];
    for (const [i, member] of members.entries()) {
      const ask = member.ask.bind(member) as (...args: unknown[]) => unknown;
      Object.assign(member, { ask: (...args: unknown[]) => ++requests && ask(...args) });
      const queue = jobs(member, 'q');
      const loop = async (): Promise<void> => {
        for (; ; finished++) await queue.submit(0);
      };
      if (i < CROWD) queue.work(() => sleep(JOB_MS * (0.5 + Math.random())));
      else for (const _ of upTo(backlog)) loop().catch((error) => assert.equal(error.code, 'ERR_CLUSTER_STOPPED'));
    }
    await sleep(8 * JOB_MS);
    [requests, finished] = [0, 0];
    await sleep(15 * JOB_MS);
    return requests / finished;
  });
}

/** Each name gets a worker on one member, and then a job from each member. */
function startNames(count: number): Promise<string> {
  return withMembers(MEMBERS, async (members) => {
    const datagrams = async (): Promise<number> =>
      (await Promise.all(members.map((one) => one.stats()))).reduce((sum, one) => sum + one.transport.packetsSent, 0);
    const [before, began] = [await datagrams(), process.cpuUsage()];
    for (const i of upTo(count)) jobs(members[i % MEMBERS] as Cluster, `name-${i}`).work(() => i);
    for (const member of members)
      assert.deepEqual(await Promise.all(upTo(count).map((i) => jobs(member, `name-${i}`).submit(0))), upTo(count));
    const { user, system } = process.cpuUsage(began);
    return `${((user + system) / 1e6).toFixed(1)} s, ${((await datagrams()) - before).toLocaleString('en')} datagrams`;
  });
}

export async function crowdRows(): Promise<string[]> {
  const rows: string[] = [];
  for (const backlog of [1, 100]) {
    const requests = (await requestsPerJob(backlog)).toFixed(1);
    rows.push(
      `| requests for a job, with ${CROWD} busy workers and ${CROWD} senders, ${backlog} in flight for each | ${requests} | | |`,
    );
  }
  for (const count of NAMES) {
    const title = `CPU to start ${count.toLocaleString('en')} names among ${MEMBERS} members, with a job from each`;
    rows.push(`| ${title} | ${await startNames(count)} | | |`);
  }
  return rows;
}
