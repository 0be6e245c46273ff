// An agent in its own process, used through its HTTP API and by commands.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { AgentClient } from '../../src/agent/client.ts';
import { cpuUsOf, endedChildrenUs } from '../cpu-time.ts';
import { Feeder } from '../program/feeder.ts';
import { type Costs, range, until, type Workload } from './workload.ts';

const MAIN = 'dist/cli/main.js';
/** Reads are repeated until they have taken this much CPU time, µs, because /proc counts it in steps of 10 ms. */
const READS_US = 100_000;

interface Agent {
  readonly client: AgentClient;
  /** The agent's CPU time for a step. */
  cpuUs(step: () => Promise<unknown>): Promise<number>;
  /** The agent's CPU time for each GET request, and that of the agent and the command for each command. */
  read(paths: readonly string[], commands: readonly string[]): Promise<Costs>;
}

async function withAgent(use: (agent: Agent) => Promise<Costs>): Promise<Costs> {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-growth-'));
  const env = { ...process.env, XDG_RUNTIME_DIR: folder, XDG_STATE_HOME: folder };
  const args = [MAIN, 'agent', '--name', 'a', '--bind', '127.0.0.1:0', '--http', 'off', '--alone', '--profile', 'lan'];
  const child = spawn(process.execPath, args, { env, stdio: 'ignore' });
  const exited = once(child, 'exit');
  const client = AgentClient.ofSocket(join(folder, 'hearsay', 'a.sock'));
  const usedUs = (): number => cpuUsOf([child.pid as number]) + endedChildrenUs();
  const cpuUs = async (step: () => Promise<unknown>, leastUs = 0): Promise<number> => {
    const before = usedUs();
    for (let times = 1; ; times++) {
      await step();
      if (usedUs() - before >= leastUs) return (usedUs() - before) / times;
    }
  };
  const run = (command: string): Promise<unknown> =>
    promisify(execFile)(process.execPath, [MAIN, ...command.split(' ')], { env, maxBuffer: 1 << 28 });
  const read: Agent['read'] = async (paths, commands) => {
    const costs: Costs = {};
    for (const path of paths) costs[`\`GET ${path}\``] = await cpuUs(() => client.bytes('GET', path), READS_US);
    for (const command of commands) costs[`\`hearsay ${command}\``] = await cpuUs(() => run(command));
    return costs;
  };
  try {
    await until(() => client.text('GET', '/readyz').then(Boolean, () => child.exitCode !== null));
    return await use({ client, cpuUs, read });
  } finally {
    child.kill('SIGKILL');
    await exited;
    rmSync(folder, { recursive: true });
  }
}

/** Sends `count` requests from ten clients. */
async function fromClients(count: number, send: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  await Promise.all(
    range(10).map(async () => {
      while (next < count) await send(next++);
    }),
  );
}

function members(count: number): Promise<Costs> {
  return withAgent(async ({ client, cpuUs, read }) => {
    const feeder = new Feeder(count);
    const seed = await feeder.listen();
    const paths = ['/v1/agent/members', '/v1/catalog/nodes', '/v1/hearsay/snapshot'];
    // These answers are cached, so the first read is a job of its own.
    const first = await cpuUs(async () => {
      await client.text('PUT', `/v1/agent/join/${seed}`).finally(() => feeder.close());
      for (const path of paths) await client.bytes('GET', path);
    });
    return { 'join, and the first of each read': first, ...(await read(paths, ['members'])) };
  });
}

function services(count: number): Promise<Costs> {
  return withAgent(async ({ client, cpuUs, read }) => {
    const register = (i: number): Promise<string> => {
      const service = { ID: `web-${i}`, Name: 'web', Port: 1 + i, Check: { TTL: '10m', Status: 'passing' } };
      return client.text('PUT', '/v1/agent/service/register', { body: JSON.stringify(service) });
    };
    return {
      '`PUT /v1/agent/service/register`': await cpuUs(() => fromClients(count, register)),
      ...(await read(['/v1/health/service/web', '/metrics'], ['services web'])),
    };
  });
}

function keys(count: number): Promise<Costs> {
  return withAgent(async ({ client, cpuUs, read }) => ({
    '`PUT /v1/kv/KEY`': await cpuUs(() =>
      fromClients(count, (i) => client.text('PUT', `/v1/kv/k/${i}`, { body: 'v' })),
    ),
    ...(await read(['/v1/kv/k?recurse', '/v1/hearsay/maps/hearsay.kv'], ['kv list'])),
  }));
}

export const AGENT: readonly Workload[] = [
  { name: 'members at an agent', count: 1000, run: members, isCold: true },
  { name: 'services at an agent', count: 100, run: services, isCold: true },
  { name: 'keys at an agent', count: 300, run: keys, isCold: true },
];
