// How many questions a second the agent answers over DNS, on one processor. A real `hearsay agent` is asked
// over UDP by this process, which always has some questions under way.
//
//   node bench/dns/main.mjs [--seconds 5]
//
// Needs `make build`.
import { spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { encode } from 'dns-packet';
import { Cluster } from '../../dist/esm/index.js';
import { methodLine } from '../../scripts/markers.mjs';

const { values } = parseArgs({
  options: { seconds: { type: 'string', default: '5' } },
});
const INSTANCES = 10;
const GOAL = 20_000;
/** Questions without an answer yet. */
const UNDER_WAY = 64;
/** Until the agent's code is compiled, s. */
const WARM_UP = 2;

const folder = mkdtempSync(join(tmpdir(), 'hearsay-dns-'));
const main = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));
const args = ['agent', '--name', 'agent', '--bind', '127.0.0.1:0', '--alone', '--http', 'off', '--dns', '0', '--metrics', '0'];
const agent = spawn(process.execPath, [main, ...args, '--log-format', 'json'], {
  env: { ...process.env, XDG_RUNTIME_DIR: folder },
  stdio: ['ignore', 'ignore', 'pipe'],
});
process.once('exit', () => agent.kill('SIGKILL'));

const found = {};
for await (const line of createInterface({ input: agent.stderr })) {
  const { msg, address, addresses } = JSON.parse(line);
  if (msg.startsWith('DNS')) found.dns = address;
  if (msg.startsWith('metrics')) found.metrics = addresses[0];
  if (msg.endsWith('is ready')) found.gossip = address;
  if (found.gossip) break;
}
agent.stderr.resume();

const cluster = await Cluster.start({ name: 'web-1', bind: '127.0.0.1:0', seeds: [found.gossip] });
for (let i = 0; i < INSTANCES; i++) await cluster.registry().register({ name: 'web', port: 8080 + i });

/** Processor time that the agent has used, s, with the thread that finds failures. */
async function cpuSeconds() {
  const text = await (await fetch(`${found.metrics}/metrics`)).text();
  return Number(/^process_cpu_seconds_total (\S+)/m.exec(text)[1]);
}

/** Asks again and again. Resolves with the answers, and those that were not as expected. */
async function askFor(seconds, name, type, records) {
  const question = encode({ type: 'query', id: 1, questions: [{ name, type }], additionals: [{ type: 'OPT', name: '.', udpPayloadSize: 1232 }] });
  const socket = createSocket('udp4');
  socket.connect(Number(found.dns.split(':')[1]), '127.0.0.1');
  await once(socket, 'connect');
  let answers = 0;
  let wrong = 0;
  socket.on('message', (answer) => {
    answers++;
    if (answer.readUInt16BE(6) !== records) wrong++;
    socket.send(question);
  });
  for (let i = 0; i < UNDER_WAY; i++) socket.send(question);
  await pause(seconds * 1000);
  socket.close();
  return { answers, wrong };
}

const QUESTIONS = [
  ['the addresses of a service', 'web.service.hearsay', 'A', 1],
  [`a service with ${INSTANCES} instances, their ports and addresses (SRV)`, 'web.service.hearsay', 'SRV', INSTANCES],
  ['a service that does not exist', 'db.service.hearsay', 'A', 0],
];
const number = (value) => Math.round(value).toLocaleString('en-US');
const rows = [];
for (const [label, ...question] of QUESTIONS) {
  await askFor(WARM_UP, ...question);
  const before = [performance.now(), await cpuSeconds()];
  const { answers, wrong } = await askFor(Number(values.seconds), ...question);
  const [elapsed, cpu] = [(performance.now() - before[0]) / 1000, (await cpuSeconds()) - before[1]];
  if (wrong > 0) throw new Error(`${wrong} of ${answers} answers to ${question.join(' ')} were not as expected`);
  rows.push(`| ${label} | ${number(GOAL)} | ${number(answers / cpu)} | ${number(answers / elapsed)} |`);
}
const lines = ['| question | goal | answers in a second of processor time | answers a second here |', '|---|---:|---:|---:|', ...rows];
console.log(lines.join('\n'));
console.log(methodLine('node bench/dns/main.mjs'));
await cluster.leave();
agent.kill('SIGTERM');
await once(agent, 'exit');
rmSync(folder, { recursive: true });
