// `make bench NAME=isolation`: what one troubled receiver does to the others. Four processes of the packaged build, each in a
// network namespace. Exits with 1 when a limit is missed. --write puts the table into docs/internals/figures.md, and
// --fault TEXT runs only the faults whose names contain it.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Lan } from '../../scripts/chaos/lan.ts';
import type { Scope } from '../../scripts/chaos/member.ts';
import { NamespaceTestbed } from '../../scripts/chaos/namespace-testbed.ts';
import { makeProject } from '../../scripts/chaos/project.ts';
import { form, within } from '../../scripts/chaos/scenario.ts';
import { pageOf } from '../../scripts/docs/figure-pages.ts';
import { methodLine, writeBetween } from '../../scripts/docs/markers.mjs';
import { pack } from '../../scripts/package/pack.ts';
import { ChaosRun } from '../../src/lab/sim/chaos/run.ts';
import { quantile } from '../statistics.ts';

const LOAD = { seconds: 30, topics: ['broadcast 400', 'broadcast 16000', 'broadcast 100000', 'publish 16000'] };
const P99_MS_MAX = 500;
const ROTATION_MS_MAX = 1000;
const BACKLOG = 150_000;

type Listening = Scope & { latenciesMs?: Record<string, number[]> };

function listen(scope: Listening, { topics }: typeof LOAD): Promise<void> {
  scope.latenciesMs = Object.fromEntries(topics.map((topic) => [topic, []]));
  for (const topic of topics)
    scope.cluster.subscribe(topic, ({ data }) =>
      scope.latenciesMs?.[topic]?.push(Date.now() - new DataView(data.buffer, data.byteOffset).getFloat64(0)),
    );
  return scope.cluster.subscribed();
}

/** Sends ten messages a second on each topic. */
async function send({ cluster }: Scope, { seconds, topics }: typeof LOAD): Promise<void> {
  for (let i = 0; i < 10 * seconds; i++) {
    for (const topic of topics) {
      const data = Buffer.alloc(Number(topic.split(' ')[1]));
      data.writeDoubleBE(Date.now());
      void (topic.startsWith('publish') ? cluster.publish(topic, data) : cluster.broadcast(data, { topic }));
    }
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

function listenSlowly({ cluster }: Scope, ms: number): void {
  const never = new Int32Array(new SharedArrayBuffer(4));
  cluster.subscribe('broadcast', () => Atomics.wait(never, 0, 0, ms), { prefix: true });
}

function block(_: Scope, ms: number): void {
  setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms));
}

async function filter(testbed: NamespaceTestbed, rules: string): Promise<void> {
  const chains = ['input', 'output'].map((hook) => `chain ${hook} { type filter hook ${hook} priority 0\n${rules}\n}`);
  await (await testbed.host('victim')).edge.setTable('trouble', chains.join('\n'));
}

const FAULTS: Record<string, (testbed: NamespaceTestbed) => Promise<unknown>> = {
  'a slow listener': (testbed) => testbed.member('victim').evaluate(listenSlowly, 100),
  'a blocked program': (testbed) => testbed.member('victim').evaluate(block, 1000 * LOAD.seconds),
  'half-open connections': (testbed) => filter(testbed, 'tcp flags syn ct mark set 1\nmeta l4proto tcp ct mark 0 drop'),
  'no TCP': (testbed) => filter(testbed, 'meta l4proto tcp drop'),
  'TCP at 4 Mbit/s': (testbed) => filter(testbed, 'meta l4proto tcp limit rate over 500 kbytes/second drop'),
};

async function inCluster<R>(measure: (testbed: NamespaceTestbed) => Promise<R>): Promise<R> {
  const done = new AbortController();
  const testbed = new NamespaceTestbed(await Lan.create(), project, done.signal);
  try {
    await form(new ChaosRun(testbed, 1), 'sender', 'b', 'c', 'victim');
    return await measure(testbed);
  } finally {
    done.abort();
  }
}

async function rowOf(testbed: NamespaceTestbed, fault: string): Promise<string> {
  const rss = () =>
    Promise.all(['sender', 'victim'].map((name) => testbed.member(name).evaluate(() => process.memoryUsage.rss())));
  for (const name of ['b', 'c', 'victim']) await testbed.member(name).evaluate(listen, LOAD);
  await testbed.member('sender').evaluate(send, { ...LOAD, seconds: 1 });
  const before = await rss();
  await FAULTS[fault]?.(testbed);
  await testbed.member('sender').evaluate(send, LOAD);
  const grown = (await rss()).map((bytes, i) => Math.round((bytes - (before[i] as number)) / 1e6));
  await testbed.wait(P99_MS_MAX);
  const heard = await Promise.all(
    ['b', 'c'].map((name) => testbed.member(name).evaluate(({ latenciesMs }: Listening) => latenciesMs)),
  );
  const cells = LOAD.topics.map((topic) => {
    const sorted = heard.flatMap((one) => one?.[topic]?.slice(10) ?? []).sort((a, b) => a - b);
    const missing = 20 * LOAD.seconds - sorted.length;
    if (missing !== 0 || quantile(sorted, 0.99) >= P99_MS_MAX) process.exitCode = 1;
    return missing === 0 ? `${quantile(sorted, 0.99).toFixed(0)} / ${sorted.at(-1)} ms` : `${missing} missing`;
  });
  return `| ${fault} | ${cells.join(' | ')} | ${grown.join(' / ')} MB |`;
}

async function rotationMs(testbed: NamespaceTestbed): Promise<number> {
  const victim = testbed.member('victim');
  const instances = () => victim.evaluate(({ cluster }) => cluster.registry().instances('doomed').length);
  await testbed.member('c').evaluate(({ cluster }) => void cluster.registry().register({ name: 'doomed', port: 80 }));
  await within(testbed, 10_000, 'the instance is known', async () => (await instances()) === 1);
  await victim.evaluate(listenSlowly, 0.3);
  await testbed.member('sender').evaluate(async ({ cluster }, length) => {
    await Promise.all(Array.from({ length }, () => cluster.broadcast(new Uint8Array(20), { topic: 'broadcast' })));
  }, BACKLOG);
  const killedMs = testbed.nowMs;
  // testbed.stop() would also unplug the host. A crash is only confirmed if its host still refuses connections.
  await testbed.member('c').stop('kill');
  while ((await instances()) > 0) await testbed.wait(10);
  const goneMs = Math.round(testbed.nowMs - killedMs);
  const failure = await victim.evaluate(({ cluster }) => cluster.member('c')?.failure);
  if (failure !== 'crashed') throw new Error(`expected the killed member to be reported as crashed, got ${failure}`);
  return goneMs;
}

const { values } = parseArgs({ options: { write: { type: 'boolean' }, fault: { type: 'string', default: '' } } });
const scratch = mkdtempSync(join(tmpdir(), 'hearsay-isolation-'));
process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));
const project = await makeProject(scratch, pack(scratch).tarball);
const lines = [
  `| one receiver has | ${LOAD.topics.map((topic) => `${topic} B`).join(' | ')} | RSS growth: sender / receiver |`,
  `|---|${'--:|'.repeat(LOAD.topics.length + 1)}`,
];
for (const fault of Object.keys(FAULTS).filter((name) => name.includes(values.fault)))
  lines.push(await inCluster((testbed) => rowOf(testbed, fault)));
const goneMs = await inCluster(rotationMs);
if (goneMs >= ROTATION_MS_MAX) process.exitCode = 1;
lines.push(
  '',
  `Ten messages of each kind per second, in the first ${LOAD.seconds} s of the fault. Behind ${BACKLOG.toLocaleString('en')} messages to a slow listener, a killed instance leaves the rotation after ${goneMs} ms. ${methodLine('make bench NAME=isolation')}`,
);
console.log(lines.join('\n'));
if (values.write) writeBetween(pageOf('isolation'), 'isolation', lines);
