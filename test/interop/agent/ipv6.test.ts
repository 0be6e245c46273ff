// Machines that have IPv6 beside other addresses. scripts/interop/main.mjs runs this in a network namespace that has only
// loopback, and an empty /run.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { networkInterfaces } from 'node:os';
import { Cluster } from 'hearsay';
import { afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { CLI, readText } from '../../helpers/files.ts';
import { testFolder } from '../../helpers/folders.ts';
import { listening } from '../../helpers/servers.ts';
import { stopChild } from '../helpers/children.ts';

const POLL = { timeout: 60_000, interval: 50 };
const SLOW = { timeout: 120_000 };
const POD = 'fd00::2';
const ACCOUNT = '/run/secrets/kubernetes.io/serviceaccount';
const pem = readText('test/agent/localhost.pem');
const running: ChildProcess[] = [];

beforeAll(() => {
  if (Object.keys(networkInterfaces()).join() !== 'lo') throw new Error('run this with `make interop ARGS=ipv6`');
  vi.stubEnv('HEARSAY_KEYS', Buffer.alloc(32, 7).toString('base64'));
  mkdirSync(ACCOUNT, { recursive: true });
  for (const [file, text] of Object.entries({ 'ca.crt': pem, token: 'sample', namespace: 'default' }))
    writeFileSync(`${ACCOUNT}/${file}`, text);
});
afterEach(() => Promise.all(running.splice(0).map((child) => stopChild(child))));

/** Gives the machine two interfaces for one test: `name` with the address `v4`, and eth0 with POD and `more`. */
function network(name: string, v4: string, ...more: string[]) {
  const ip = (command: string) => void execFileSync('ip', command.split(' '));
  ip(`link add ${name} type veth peer name eth0`);
  onTestFinished(() => ip('link delete eth0'));
  ip(`address add ${v4} dev ${name}`);
  for (const address of [`${POD}/64 nodad`, ...more]) ip(`address add ${address} dev eth0`);
  for (const link of [name, 'eth0']) ip(`link set ${link} up`);
  return vi.waitUntil(() => Object.keys(networkInterfaces()).length === 3, POLL);
}

const podNetwork = (v4 = '169.254.172.2/22') => network('v4if0', v4);

/** Starts an agent as examples/deploy/kubernetes.yaml does, beside an API server that calls `answer`. */
async function startAgent(answer, nodeFlags: string[] = [], settings = {}) {
  const api = createServer({ key: pem, cert: pem }, (_, response) => answer(response));
  onTestFinished(() => api.close().closeAllConnections());
  const env = {
    ...process.env,
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    KUBERNETES_SERVICE_PORT: `${await listening(api)}`,
    XDG_STATE_HOME: testFolder(),
    HEARSAY_JOIN: 'k8s=hearsay',
    HEARSAY_METRICS: ':9101',
    ...settings,
  };
  const child = spawn(process.execPath, [...nodeFlags, CLI, 'agent', '--name', 'pod'], { env });
  running.push(child);
  const agent = { child, output: '' };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (agent.output += chunk));
  return agent;
}

const probe = (path: string, host = `[${POD}]`) =>
  fetch(`http://${host}:9101${path}`).then(({ status }) => status, String);

test.each(['169.254.172.2/22', '169.254.7.1/16'])(
  'an agent with %s joins through Kubernetes, and serves IPv6',
  SLOW,
  async (v4) => {
    await podNetwork(v4);
    await using other = await Cluster.start({ name: 'other', bind: `[${POD}]:7000` });
    const items = [{ ports: [{ name: 'gossip', port: 7000 }], endpoints: [{ addresses: [POD] }] }];
    await startAgent((response) => response.end(JSON.stringify({ items })));
    await expect.poll(() => probe('/readyz'), POLL).toBe(200);
    expect([await probe('/healthz'), await probe('/healthz', '127.0.0.1')]).toEqual([200, 200]);
    await expect.poll(() => other.member('pod')?.address, POLL).toBe(`[${POD}]:7946`);
  },
);

test('an agent gives up on a silent Kubernetes, asks again, and ends on SIGTERM', SLOW, async () => {
  await podNetwork();
  const waitedMs: number[] = [];
  let requests = 0;
  const collectsGarbage = ['--expose-gc', '--import', 'data:text/javascript,setInterval(gc, 500).unref()'];
  const agent = await startAgent((response) => {
    const beganMs = performance.now();
    requests++;
    response.on('close', () => waitedMs.push(performance.now() - beganMs));
  }, collectsGarbage);
  await expect.poll(() => probe('/readyz'), POLL).toBe(200);
  expect(agent.output).toMatch(/members could not be looked up.*it took longer than 10 s/);
  expect(agent.output).toContain(`[${POD}]:7946`);
  await expect.poll(() => requests, POLL).toBe(2);
  expect(waitedMs).toHaveLength(1);
  agent.child.kill('SIGTERM');
  expect(await once(agent.child, 'exit')).toEqual([0, null]);
});

test('a program whose seed does not resolve yet advertises its IPv6 address', async () => {
  await podNetwork();
  await using cluster = await Cluster.start({ seeds: () => [] });
  expect(cluster.self.address).toBe(`[${POD}]:7946`);
});

test('a program that binds IPv4 only still advertises its link-local address', async () => {
  await podNetwork();
  await using cluster = await Cluster.start({ bind: '0.0.0.0:0' });
  expect(cluster.self.host).toBe('169.254.172.2');
});

test.each(['169.254.7.1', '169.254.172.2'])('a cluster runs on the link-local network of %s', SLOW, async (host) => {
  await network('eth1', `${host}/16`);
  await using first = await Cluster.start({ name: 'first' });
  await using second = await Cluster.start({ name: 'second', seeds: [host], requireJoin: true });
  expect([first.self.host, second.self.host]).toEqual([host, host]);
});

test('the :port of an agent that advertises IPv4 stays off IPv6', SLOW, async () => {
  await network('eth1', '10.9.0.1/24');
  const holder = createSocket('udp6').bind(8600, '::1');
  onTestFinished(() => void holder.close());
  await once(holder, 'listening');
  await startAgent(() => {}, [], { HEARSAY_JOIN: 'exec=true', HEARSAY_DNS: ':8600' });
  await expect.poll(() => probe('/readyz', '10.9.0.1'), POLL).toBe(200);
  expect(await probe('/healthz')).toMatch(/fetch failed/);
});

test('a lookup that lists a local container does not make the agent advertise the bridge', SLOW, async () => {
  await network('docker0', '172.17.0.1/16', '10.9.0.1/24');
  const agent = await startAgent(() => {}, [], { HEARSAY_JOIN: 'exec=echo 172.17.0.2:7946' });
  await expect.poll(() => agent.output, POLL).toContain('pod is ready');
  expect(agent.output).toContain('10.9.0.1:7946');
});
