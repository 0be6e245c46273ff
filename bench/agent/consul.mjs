// What the agent promises to programs that were written for Consul (docs/consul.md):
//
//   node bench/agent/consul.mjs [--waiting 10000] [--rounds 10]
//
// A real agent runs as a process of its own. 1,000 services register at once; 10,000 clients wait for
// changes; services beside the agent are killed; services change that nobody waits for. Needs `make build`.
// uWebSockets.js is taken from out/interop/uws, where `make interop` installs it.
import { fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { methodLine } from '../../scripts/markers.mjs';

const { values } = parseArgs({
  options: {
    waiting: { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '10' },
    role: { type: 'string' },
  },
});
const CLI = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));
const UWS = fileURLToPath(new URL('../../out/interop/uws/node_modules', import.meta.url));
const EVERY_MS = 1000;
const SERVICES = 1000;
/** Of each service. */
const CHECKS = 3;

// No process outlives the one that has started it.
process.on('disconnect', () => process.exit());
if (values.role === 'service') service((_, response) => response.end('fine'));
else if (values.role === 'bare') service(() => undefined);
else await main();

/** A server that a check can ask, and that can be killed. */
function service(answer) {
  import('node:http').then(({ createServer }) => {
    const server = createServer(answer);
    server.listen({ port: 0, host: '127.0.0.1', backlog: 4096 }, () => process.send({ port: server.address().port }));
  });
}

/** Starts one. */
async function startService(role) {
  const started = fork(fileURLToPath(import.meta.url), ['--role', role]);
  const [{ port }] = await once(started, 'message');
  return { started, port };
}

async function main() {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-consul-'));
  const agents = [await startAgent(folder, 'a', '--alone', '--data-dir', join(folder, 'data'))];
  const [first] = agents;
  const joining = ['--join', first.member];
  try {
    agents.push(await startAgent(folder, 'b', ...joining));
    const memory = await waitingClients(first);
    const floorMb = await floor();
    const offeredMs = await crashes(first, agents[1]);
    if (existsSync(UWS)) agents.push(await startAgent(folder, 'c', ...joining, '--http-server', 'uws'));
    const withUws = agents[2] && (await waitingClients(agents[2]));
    const registeredMs = await registrations(first);
    const lines = [
      '| | goal | measured |',
      '|---|---:|---:|',
      `| a service beside an agent crashed, and is checked every second: another agent offers it for | ${EVERY_MS + 1000} ms | ${Math.max(...offeredMs).toFixed(0)} ms (the longest of ${offeredMs.length}) |`,
      `| ${format(SERVICES)} services register at once, with ${format(SERVICES * CHECKS)} checks: the last one is answered after | 2000 ms | ${registeredMs.toFixed(0)} ms |`,
      ...(withUws ? [row(withUws, 'with uWebSockets.js')] : []),
      row(memory, 'with the server of Node.js'),
      `| of this a server of Node.js needs that does nothing | | ${floorMb.toFixed(0)} MB |`,
      `| of these are woken by ${memory.changes} changes of another service | 0 | ${memory.woken} |`,
      `| all of them are answered after a change of their service, the last one after | | ${memory.answeredMs.toFixed(0)} ms |`,
    ];
    console.log(lines.join('\n'));
    console.log(methodLine('node bench/agent/consul.mjs'));
  } finally {
    for (const { agent } of agents.reverse()) {
      agent.kill();
      await once(agent, 'exit');
    }
    rmSync(folder, { recursive: true });
  }
}

function row({ count, megabytes }, server) {
  return `| ${format(count)} requests that wait for a service: memory of the agent ${server} | 100 MB | ${megabytes.toFixed(0)} MB |`;
}

async function startAgent(folder, name, ...flags) {
  const env = { ...process.env, XDG_RUNTIME_DIR: folder, NODE_PATH: UWS };
  const fixed = ['agent', '--name', name, '--bind', '127.0.0.1:0', '--http', '127.0.0.1:0', '--log-format', 'json'];
  const agent = spawn(process.execPath, [CLI, ...fixed, '--http-server', 'node', ...flags], { env });
  let log = '';
  agent.stderr.on('data', (piece) => {
    log += piece;
  });
  while (!log.includes('dashboard')) {
    if (agent.exitCode !== null) throw new Error(log);
    await pause(50);
  }
  const url = /http:\/\/[\d.:]+/.exec(log)[0];
  return { agent, url, member: /"address":"([^"]+)"/.exec(log)[1] };
}

function put(url, path, body) {
  return fetch(`${url}/v1/agent/${path}`, { method: 'PUT', body: JSON.stringify(body) });
}

/** Many programs register at once, and deregister again. */
async function registrations({ url }) {
  const all = Array.from({ length: SERVICES }, (_, i) => i);
  const forAll = async (step) => {
    const left = all.values();
    const connection = async () => {
      for (const i of left) await (await step(i)).text();
    };
    await Promise.all(Array.from({ length: 16 }, connection));
  };
  const checksOf = (i) => Array.from({ length: CHECKS }, (_, c) => ({ CheckID: `${i}-${c}`, TTL: '1h', Status: 'passing' }));
  const began = performance.now();
  await forAll((i) => put(url, 'service/register', { Name: `s${i}`, Port: 80, Checks: checksOf(i) }));
  const registeredMs = performance.now() - began;
  await forAll((i) => put(url, `service/deregister/s${i}`));
  return registeredMs;
}

/** Many clients wait for one service. */
async function waitingClients({ agent, url }) {
  const count = Number(values.waiting);
  for (const name of ['web', 'other']) {
    const check = { CheckID: name, TTL: '1h', Status: 'passing' };
    await put(url, 'service/register', { Name: name, Port: 80, Check: check });
  }
  const path = '/v1/health/service/web?passing';
  await pause(500);
  // The first requests load what all others need.
  for (let i = 0; i < 200; i++) await (await fetch(url + path)).text();
  const index = (await fetch(url + path)).headers.get('x-consul-index');
  let answers = 0;
  const { sockets, megabytes } = await hold(agent, new URL(`${path}&index=${index}&wait=10m`, url), () => answers++);
  const changes = 20;
  for (let i = 0; i < changes; i++) {
    await put(url, `check/${i % 2 ? 'pass' : 'fail'}/other`);
    await pause(150);
  }
  const woken = answers;
  const began = performance.now();
  await put(url, 'check/warn/web');
  while (answers < count) await pause(5);
  const answeredMs = performance.now() - began;
  for (const socket of sockets) socket.destroy();
  return { count, megabytes, changes, woken, answeredMs };
}

/** Sends the same request over many connections. Resolves with what the server needs for them. */
async function hold({ pid }, { hostname, port, host, pathname, search }, onAnswer) {
  const before = megabytesOf(pid);
  const count = Number(values.waiting);
  const sockets = [];
  while (sockets.length < count) {
    const opening = Array.from({ length: Math.min(100, count - sockets.length) }, async () => {
      const socket = connect(Number(port), hostname);
      await once(socket, 'connect');
      socket.once('data', onAnswer).on('error', () => undefined);
      socket.write(`GET ${pathname}${search} HTTP/1.1\r\nhost: ${host}\r\n\r\n`);
      return socket;
    });
    sockets.push(...(await Promise.all(opening)));
  }
  await pause(2000);
  return { sockets, megabytes: megabytesOf(pid) - before };
}

/** Memory that a server of Node.js needs for as many requests, MB. */
async function floor() {
  const { started, port } = await startService('bare');
  const { sockets, megabytes } = await hold(started, new URL(`http://127.0.0.1:${port}/`), () => undefined);
  for (const socket of sockets) socket.destroy();
  started.kill('SIGKILL');
  return megabytes;
}

/** How long another agent offers a service after it was killed, ms. */
async function crashes(first, second) {
  const offeredMs = [];
  for (let i = 0; i < Number(values.rounds); i++) {
    const { started: victim, port } = await startService('service');
    const Check = { HTTP: `http://127.0.0.1:${port}/`, Interval: `${EVERY_MS}ms` };
    await put(first.url, 'service/register', { Name: 'victim', Port: port, Check });
    const isOffered = async () => (await (await fetch(`${second.url}/v1/health/service/victim?passing`)).json()).length;
    while (!(await isOffered())) await pause(20);
    // At any moment between two checks.
    await pause(EVERY_MS * (1 + i / Number(values.rounds)));
    victim.kill('SIGKILL');
    const began = performance.now();
    while (await isOffered()) await pause(10);
    offeredMs.push(performance.now() - began);
    await put(first.url, 'service/deregister/victim');
  }
  return offeredMs;
}

function megabytesOf(pid) {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) / 1000;
}

function format(count) {
  return count.toLocaleString('en');
}
