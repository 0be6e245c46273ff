// Our agent as a member of the gossip pools of Consul and Nomad.
import { expect, test } from 'vitest';
import { bench, until } from '../../helpers/harness.ts';
import { AgentProcess } from '../agent-process.ts';
import { CONSUL, OURS, run, startConsul, startNomad, textOf, WITHIN_MS } from './programs.ts';

const { cleanup } = bench();
const TAGS = ['--tag', 'role=node,dc=dc1,vsn=2,vsn_min=2,vsn_max=3'];

async function startMember(seed, ...args) {
  const agent = await AgentProcess.start('ours', '--bind', `${OURS}:7946`, '--join', seed, ...args);
  cleanup.add(() => agent.stop());
  return agent;
}

const logs = (agent, text) => agent.log.wait(text, (line) => line.includes(text), WITHIN_MS);
const consulLists = (status) =>
  until(`consul members shows us as ${status}`, WITHIN_MS, async () =>
    new RegExp(`^ours +\\S+ +${status} `, 'm').test((await run('consul', ['members'])).stdout),
  );
const inCatalog = (isThere) =>
  until(
    'the catalog follows',
    WITHIN_MS,
    async () => (await textOf(CONSUL, 'catalog/nodes')).includes('ours') === isThere,
  );

test('in the pool of Consul each clean stop is a leave, which removes the node from the catalog', async () => {
  const consul = await startConsul(cleanup);
  for (const _ of ['first life', 'second life']) {
    const agent = await startMember(`${CONSUL}:8301`, '--serf-pool', ...TAGS);
    await logs(agent, 'joined 1 other member');
    await Promise.all([consulLists('alive'), inCatalog(true)]);
    await agent.stop();
    await Promise.all([consulLists('left'), inCatalog(false)]);
  }
  const problems = consul.log.filter((line) => /EventMemberFailed|\[(WARN|ERROR)\].*(serf|memberlist)/.test(line));
  expect(problems, problems.join('\n')).toEqual([]);
});

test('Consul refuses a member of another datacenter, and one without the flag; the log says so', async () => {
  await startConsul(cleanup);
  const outsider = await startMember(`${CONSUL}:8301`, '--serf-pool', '--tag', 'role=node,dc=dc2');
  await logs(outsider, 'the Serf pool refuses this node');
  await outsider.stop();
  await logs(await startMember(`${CONSUL}:8301`), '--serf-pool');
  expect((await run('consul', ['members'])).stdout).not.toContain('ours');
});

test('Nomad admits only its servers, and the agent does not claim to have joined', async () => {
  await startNomad(cleanup, false);
  const agent = await startMember('127.0.0.1:4648', '--serf-pool');
  await logs(agent, 'the Serf pool refuses this node');
  await agent.stop();
  expect(agent.log.filter((line) => line.includes('joined 1 other'))).toEqual([]);
});
