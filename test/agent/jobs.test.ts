// What an agent and Prometheus learn of the members' jobs.
import { expect, test, vi } from 'vitest';
import { problemsIn } from '../../src/agent/program-problems.ts';
import { Programs } from '../../src/agent/programs.ts';
import { jobCoverageOf } from '../../src/agent/view/program-words.ts';
import { isProgramReport, programReportOf } from '../../src/cluster/api/operations/program-report.ts';
import { jobs } from '../../src/extensions/jobs/index.ts';
import { metricsText } from '../../src/extensions/metrics/index.ts';
import { REQUEST_BYTES_MAX } from '../../src/features/layers/messages/requests.ts';
import { Simulation } from '../../src/lab/sim/index.ts';
import { readText } from '../helpers/files.ts';
import { LONG } from '../helpers/long.ts';

const NAME = 'a"b\\\n';
const idle = (name: string) => ({
  name,
  waiting: 0,
  oldestWaitingMs: 0,
  running: 0,
  slots: 1,
  finished: 0,
  failed: 0,
  repeated: 0,
});

function start(sim: Simulation) {
  const names = sim.addNodes(3).map(({ name }) => name);
  sim.joinAll();
  const [agent, a, b] = names.map((name) => sim.cluster(name));
  return { agent, a, b, read: () => new Programs(agent, sim.node('n0').link.clock).read() };
}

test('each counter that an alert reads is 0 before the first call or job', async () => {
  await using sim = new Simulation({ seed: 1 });
  const { a, b } = start(sim);
  for (let i = 0; i < 150; i++) jobs(a, `mail-${i}`);
  a.shards('carts');
  b.shards('carts', { gain: () => undefined, answer: () => '' });
  const text = (await metricsText(a)) + (await metricsText(b));
  const counters = new Set(readText('examples/monitoring/alerts.yml').match(/hearsay_\w+_total/g));
  expect([...counters].filter((name) => !new RegExp(`^${name}\\{.*\\} 0$`, 'm').test(text))).toEqual([]);
  expect(text.match(/^hearsay_jobs_failed_total/gm)).toHaveLength(100);
  for (const code of ['ERR_SEND_QUEUE_FULL', 'ERR_MESSAGE_TOO_LARGE']) expect(text).toContain(`code="${code}"} 0`);
});

test("the agent names what the shipped alerts would find in the members' reports, while it lasts", LONG, async () => {
  await using sim = new Simulation({ seed: 1 });
  const { agent, a, b } = start(sim);
  const programs = new Programs(agent, sim.node('n0').link.clock);
  const problems = () => programs.read().then(() => programs.problems.map(({ text }) => text));
  jobs(b, 'slow').work(() => new Promise(() => {}));
  jobs(b, 'mail').work((i) => (i < 2 ? Promise.reject(new Error('no')) : i));
  for (const i of [1, 2]) void jobs(a, 'slow').submit(i);
  await Promise.allSettled(Array.from({ length: 20 }, (_, i) => jobs(a, 'mail').submit(i)));
  const flags = b.map('flags', { limits: { records: 20 } });
  for (let i = 0; i < 19; i++) flags.set(`${i}`, '');
  b.admin.unsavedFiles = () => 1;
  expect(await problems()).toEqual(['n2 cannot save its state', 'mail fails 10 % of its jobs', 'flags is 95 % full']);
  b.admin.unsavedFiles = () => 0;
  await sim.runAsync(301_000);
  expect(programs.problems).toEqual([]);
  expect(await problems()).toEqual(['slow has a job that has waited for 5 min', 'flags is 95 % full']);
  expect(problemsIn(new Map([['n1', { health: 3 }]]))).toMatchObject([{ text: 'n1 pauses or loses packets' }]);
});

test('the agent sums the jobs of all members, and each member exports its own', async () => {
  await using sim = new Simulation({ seed: 1 });
  const { a, b, read } = start(sim);
  const handlers = { finish: () => 1, fail: () => Promise.reject(new Error('no')), hang: () => new Promise(() => {}) };
  jobs(b, NAME).work((kind) => handlers[kind](), { concurrency: 2 });
  await Promise.allSettled(['finish', 'finish', 'fail'].map((kind) => jobs(a, NAME).submit(kind)));
  for (let i = 0; i < 5; i++) void jobs(a, NAME).submit('hang');
  await sim.runAsync(4000);
  void jobs(b, NAME).submit('hang');
  await sim.runAsync(1000);
  const summary = await read();
  const oldestWaitingMs = expect.closeTo(5000, -2);
  expect(summary.jobs).toEqual([
    { name: NAME, waiting: 4, oldestWaitingMs, running: 2, slots: 2, finished: 2, failed: 1, repeated: 0 },
  ]);
  expect(jobCoverageOf(summary)).toBeUndefined();
  const samples = async (cluster) =>
    [...(await metricsText(cluster)).matchAll(/^hearsay_jobs_(\w+)\{name="a\\"b\\\\\\n"\} (\d+)/gm)].map(
      ([, name, value]) => `${name} ${value}`,
    );
  expect(await samples(a)).toEqual([
    'waiting 3',
    'oldest_waiting_seconds 5',
    'running 0',
    'slots 0',
    'finished_total 2',
    'failed_total 1',
    'repeated_total 0',
  ]);
  expect(await samples(b)).toEqual(expect.arrayContaining(['waiting 1', 'running 2', 'slots 2']));
});

test('a member of 0.8.0, a silent one, and one with too many names each make the figures incomplete', async () => {
  await using sim = new Simulation({ seed: 1 });
  const { agent, read } = start(sim);
  const whole = programReportOf({ backend: 'js', jobs: [idle('__proto__')] });
  const { jobs: _, jobNames: __, ...old } = whole;
  const cut = programReportOf({ backend: 'js', jobs: Array.from({ length: 1000 }, (_, i) => idle(`${i}`)) });
  expect([old, cut].map(isProgramReport)).toEqual([true, true]);
  for (const third of [[['n2', old]], [['n2', cut]], []]) {
    vi.spyOn(agent.admin, 'programs').mockResolvedValue(new Map([['n0', whole], ['n1', whole], ...third]));
    const summary = await read();
    expect(summary.jobs).toContainEqual({ ...idle('__proto__'), slots: 2 });
    expect(jobCoverageOf(summary)).toBe('Jobs and slots may be missing: 2 of 3 members have reported all of theirs.');
  }
  expect(jobCoverageOf({ living: 3 })).toContain('0 of 3');
});

test('a report has the names with waiting jobs first, fits into an answer, and is validated', () => {
  const long = (length: number) => Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(length, '\u0001'));
  const all = [...long(64).map(idle), { ...idle('late'), waiting: 1 }];
  expect(programReportOf({ backend: 'js', jobs: all }).jobs[0].name).toBe('late');
  const topics = long(255).map((topic) => ({ topic }));
  const shards = long(128).map((name) => ({ name }));
  const report = programReportOf({ backend: 'js', jobs: all, topics, warnings: topics, shards });
  expect(JSON.stringify(report).length).toBeLessThan(REQUEST_BYTES_MAX);
  const wrong = [null, [null], [{ ...idle('x'), slots: '1' }], all];
  expect(wrong.filter((jobs) => isProgramReport({ ...programReportOf({ backend: 'js' }), jobs }))).toEqual([]);
});
