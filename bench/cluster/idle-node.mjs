// The cost of one idle node in a cluster of N: CPU time, memory and traffic of a process that is only a
// member.
//
//   node bench/cluster/idle-node.mjs [--nodes 1000] [--seconds 60] [--profile lan] [--backend auto]
//                                    [--json FILE] [--agent]
//
// The other N - 1 members run inline in a few other processes (the "crowd"), each with its own sockets. The
// measured node is a separate process with one cluster, as a user would have it. The cost of the crowd is not
// measured. With --agent the measured process is `hearsay agent` (Linux only, because /proc tells its cost),
// and beside it runs a process that does as little as a member can (empty.mjs).
import { execFile, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { Cluster } from 'hearsay';

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '1000' },
    seconds: { type: 'string', default: '60' },
    profile: { type: 'string', default: 'lan' },
    backend: { type: 'string', default: 'auto' },
    json: { type: 'string' },
    agent: { type: 'boolean', default: false },
    role: { type: 'string' },
    seed: { type: 'string' },
    prefix: { type: 'string' },
    count: { type: 'string' },
  },
});
const nodes = Number(values.nodes);
const { profile, backend } = values;
/** Number of joins at the same time. A join is a full exchange of state on both sides. */
const JOINS_AT_ONCE = 4;
/** Number of processes for the crowd. */
const CROWDS = 2;
/** After the join. News ends within seconds, but V8 collects what the start has left behind until now. */
const SETTLED_MS = 60_000;

if (values.role === 'crowd') await crowd();
else if (values.role === 'subject') await (values.agent ? agentSubject() : subject());
else await main();

async function crowd() {
  const base = { thread: 'inline', profile, backend, bind: '127.0.0.1:0', rejoinIntervalMs: 0 };
  const names = Array.from({ length: Number(values.count) }, (_, i) => `${values.prefix}${i}`);
  const first = await Cluster.start({ ...base, name: names.pop(), seeds: values.seed ? [values.seed] : [] });
  process.send({ address: first.self.address });
  await Promise.all(
    Array.from({ length: JOINS_AT_ONCE }, async () => {
      for (let name = names.pop(); name; name = names.pop()) {
        await joined({ ...base, name, seeds: [first.self.address], requireJoin: true });
      }
    }),
  );
  await untilAll(first, nodes - 1);
  process.send({ isUp: true });
}

/** On a busy machine a join may take too long. */
async function joined(options) {
  for (let left = 5; ; left--) {
    try {
      return await Cluster.start(options);
    } catch (error) {
      if (left === 0 || error.code !== 'ERR_JOIN_FAILED') throw error;
    }
  }
}

async function subject() {
  const bareBytes = process.memoryUsage().rss;
  const cluster = await Cluster.start({ name: 'subject', profile, backend, bind: '127.0.0.1:0', seeds: [values.seed], requireJoin: true });
  await untilAll(cluster, nodes);
  process.send({ joined: cluster.members().length });
  // The news of the join must be over before the measured minute begins. The parent says when.
  await once(process, 'message');
  const before = { cpu: process.cpuUsage(), atMs: performance.now(), stats: (await cluster.stats()).transport };
  await once(process, 'message');
  const cpu = process.cpuUsage(before.cpu);
  const seconds = (performance.now() - before.atMs) / 1000;
  const { transport, engine } = await cluster.stats();
  process.send({
    backend: cluster.backend.name,
    members: cluster.members().length,
    seconds,
    cpuPercent: (cpu.user + cpu.system) / 1e4 / seconds,
    rssBytes: process.memoryUsage().rss,
    bareRssBytes: bareBytes,
    packetsPerSecond: (transport.packetsSent + transport.packetsReceived - before.stats.packetsSent - before.stats.packetsReceived) / seconds,
    bytesOutPerSecond: (transport.bytesSent - before.stats.bytesSent) / seconds,
    bytesInPerSecond: (transport.bytesReceived - before.stats.bytesReceived) / seconds,
    suspicions: engine.suspicionsStarted,
  });
  await cluster.stop();
  process.disconnect();
}

/** The same for an agent, which is a separate program. */
async function agentSubject() {
  const runtime = mkdtempSync(join(tmpdir(), 'hearsay-idle-'));
  const main = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));
  const args = ['--name', 'subject', '--profile', profile, '--bind', '127.0.0.1:0', '--join', values.seed];
  const agent = spawn(process.execPath, [main, 'agent', ...args], {
    env: { ...process.env, XDG_RUNTIME_DIR: runtime, HEARSAY_BACKEND: backend },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  agent.stderr.resume();
  const empty = spawn(process.execPath, [fileURLToPath(new URL('empty.mjs', import.meta.url))], { stdio: 'ignore' });
  process.on('exit', () => {
    agent.kill('SIGKILL');
    empty.kill('SIGKILL');
  });
  const info = async () => {
    const { stdout } = await promisify(execFile)(process.execPath, [main, 'info', '--format', 'json'], {
      env: { ...process.env, XDG_RUNTIME_DIR: runtime },
    });
    return JSON.parse(stdout);
  };
  await once(agent.stderr, 'data');
  process.send({ joined: 0 });
  await once(process, 'message');
  const before = { cpuMs: cpuMs(agent.pid), emptyMs: cpuMs(empty.pid), atMs: performance.now() };
  await once(process, 'message');
  const seconds = (performance.now() - before.atMs) / 1000;
  const used = cpuMs(agent.pid) - before.cpuMs;
  const emptyMs = cpuMs(empty.pid) - before.emptyMs;
  const rssBytes = Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${agent.pid}/status`, 'utf8'))[1]) * 1024;
  const { members, protocol, runtime: system } = await info();
  process.send({
    backend: system.kernels,
    members: Number(members.alive),
    seconds,
    cpuPercent: used / 10 / seconds,
    emptyPercent: emptyMs / 10 / seconds,
    rssBytes,
    suspicions: Number(protocol.suspicions),
  });
  agent.kill('SIGKILL');
  empty.kill('SIGKILL');
  rmSync(runtime, { recursive: true });
  process.disconnect();
}

/** The CPU time of all threads of a process since its start, in ms. */
function cpuMs(pid) {
  const threads = readdirSync(`/proc/${pid}/task`);
  return threads.reduce((sum, id) => sum + Number(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'utf8').split(' ')[0]) / 1e6, 0);
}

async function untilAll(cluster, count) {
  const events = cluster.events();
  if (cluster.members().length >= count) return;
  for await (const _ of events) if (cluster.members().length >= count) return;
}

async function main() {
  const seconds = Number(values.seconds);
  const common = ['--nodes', String(nodes), '--profile', profile, '--backend', backend];
  const script = new URL(import.meta.url).pathname;
  const children = [];
  const start = (role, extra = []) => {
    const child = fork(script, ['--role', role, ...common, ...extra]);
    children.push(child);
    child.on('exit', (code) => {
      if (code === 0 || isOver) return;
      console.error(`the ${role} process ended with code ${code}`);
      process.exitCode = 1;
      stop();
    });
    return child;
  };
  let isOver = false;
  const stop = () => {
    isOver = true;
    for (const child of children) child.kill();
  };
  try {
    const began = performance.now();
    let address = '';
    const crowds = [];
    for (let i = 0, left = nodes - 1; i < CROWDS; i++) {
      const count = i === CROWDS - 1 ? left : Math.floor((nodes - 1) / CROWDS);
      left -= count;
      const child = start('crowd', ['--prefix', `c${i}-`, '--count', String(count), ...(address ? ['--seed', address] : [])]);
      [{ address }] = await once(child, 'message');
      crowds.push(child);
    }
    await Promise.all(crowds.map((child) => once(child, 'message')));
    const subjectProcess = start('subject', ['--seed', address, ...(values.agent ? ['--agent'] : [])]);
    await once(subjectProcess, 'message');
    console.log(`${nodes} members up after ${((performance.now() - began) / 1000).toFixed(1)} s; measuring ${seconds} s`);
    await pause(SETTLED_MS);
    subjectProcess.send('begin');
    await pause(seconds * 1000);
    const result = once(subjectProcess, 'message');
    subjectProcess.send('end');
    const [figures] = await result;
    const ratio = (figures.cpuPercent / figures.emptyPercent).toFixed(1);
    const mib = (bytes) => `${(bytes / 2 ** 20).toFixed(1)} MiB`;
    console.log(`one idle ${values.agent ? 'agent' : 'node'} of ${figures.members}, profile ${profile}, backend ${figures.backend}, Node ${process.version}, ${cpus()[0].model} x ${cpus().length}`);
    console.log(`  CPU        ${figures.cpuPercent.toFixed(2)} % of one core over ${figures.seconds.toFixed(0)} s`);
    if (values.agent) console.log(`             ${ratio} times as much as a process that does as little as a member can`);
    const bare = values.agent ? '' : `, of which ${mib(figures.bareRssBytes)} before the cluster was started`;
    console.log(`  memory     ${mib(figures.rssBytes)} RSS${bare}`);
    if (!values.agent)
      console.log(`  traffic    ${figures.packetsPerSecond.toFixed(1)} packets/s, ${figures.bytesOutPerSecond.toFixed(0)} B/s out, ${figures.bytesInPerSecond.toFixed(0)} B/s in`);
    console.log(`  suspicions ${figures.suspicions}`);
    if (values.json) writeFileSync(values.json, `${JSON.stringify({ nodes, profile, node: process.version, cpu: cpus()[0].model, ...figures }, null, 2)}\n`);
  } finally {
    stop();
  }
}

function pause(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
