// Programs with workers of hearsay/jobs, which no entry has to list.
import { jobs } from 'hearsay/jobs';
import { clean, type Row } from './scene.ts';

const JOBS = "const { jobs } = await import('hearsay/jobs');";

async function submitAndEnd(scene) {
  const result = jobs(scene.witness, 'q')
    .submit(0, { attempts: 1 })
    .catch(({ code }) => code);
  await scene.until('busy');
  return Promise.all([result, scene.ending()]);
}

export const JOB_ROWS: Row[] = [
  // Guarantee job-8
  ...['pool.end', '[worker, pool.end]', '[worker, server, pool.end]'].map((close) => ({
    name: `a job that outlasts the deadline of an entry finishes: ${close}`,
    program: `${JOBS}
      const server = await listen(http.createServer());
      const worker = jobs(cluster, 'q').work(async () => (log('busy'), await signalled, pool.query(10_500)));
      cluster.shutdownOnSignals({ close: ${close} });`,
    observe: submitAndEnd,
    expected: ['row', clean('pool ended')],
  })),
  {
    name: 'the jobs that a server has accepted run before its process exits',
    program: `${JOBS}
      const server = await listen(http.createServer((_, response) => (jobs(cluster, 'q').submit(0), response.end('accepted'))));
      cluster.shutdownOnSignals({ close: server });`,
    async observe(scene) {
      let count = 0;
      const answers = await Promise.all(Array.from({ length: 40 }, () => scene.body()));
      const ending = scene.ending();
      jobs(scene.witness, 'q').work(() => new Promise((resolve) => setTimeout(resolve, 20, ++count)), {
        concurrency: 1,
      });
      return [new Set(answers), await ending, count];
    },
    expected: [new Set(['accepted']), clean(), 40],
  },
  {
    name: 'a job that hangs holds the later entries until `timeoutMs`',
    program: `${JOBS}
      const worker = jobs(cluster, 'q').work(() => new Promise(() => log('busy')));
      cluster.shutdownOnSignals({ close: [worker, pool.end], timeoutMs: 3000 });`,
    observe: submitAndEnd,
    expected: [
      'ERR_OUTCOME_UNKNOWN',
      clean('warning: after 3000 ms, this node goes on before its jobs have finished', 'pool ended'),
    ],
  },
  {
    name: "a job calls the only host's actors",
    program: `${JOBS}
      const { actors } = await import('hearsay/actors');
      const counters = actors(cluster, 'c', { init: () => ({ n: 0 }), methods: { add: (one) => ++one.n } });
      await counters.shards.ready();
      const worker = jobs(cluster, 'q').work(async () => (log('busy'), await signalled, await sleep(300), counters.get('k').add()));
      cluster.shutdownOnSignals({ close: worker });`,
    observe: (scene) => submitAndEnd(scene).then(([result, { code }]) => [result, code]),
    expected: [1, 0],
  },
  {
    name: "a running request and a running job still reach this member's other worker",
    program: `${JOBS}
      const inner = jobs(cluster, 'inner');
      inner.work(() => pool.query());
      const nested = async () => (log('busy'), await signalled, await sleep(300), inner.submit(0));
      jobs(cluster, 'q').work(nested);
      const server = await listen(http.createServer(async (_, response) => response.end(await nested())));
      cluster.shutdownOnSignals({ close: [server, pool.end] });`,
    async observe(scene) {
      const results = [scene.body(), jobs(scene.witness, 'q').submit(0)];
      await scene.until('busy\nbusy');
      return Promise.all([...results, scene.ending()]);
    },
    expected: ['row', 'row', clean('pool ended')],
  },
  {
    name: 'while a server drains, none of twelve workers takes a job of another member',
    program: `${JOBS}
      const workers = Array.from({ length: 12 }, (_, i) => jobs(cluster, 'q' + i).work(() => 'a'));
      const server = await listen(http.createServer(async (_, response) => {
        await (log('busy'), signalled);
        log('busy draining');
        await once(cluster, 'message');
        response.end();
      }));
      cluster.shutdownOnSignals({ close: [server, ...workers] });`,
    async observe(scene) {
      const queues = Array.from({ length: 12 }, (_, i) => jobs(scene.witness, `q${i}`));
      const submitAll = async () => [...new Set(await Promise.all(queues.map((queue) => queue.submit(0))))];
      const before = await submitAll();
      void scene.body();
      await scene.until('busy');
      const ending = scene.ending();
      await scene.until('draining');
      for (const queue of queues) queue.work(() => 'witness');
      const during = await submitAll();
      await scene.witness.send('a', '', { reliable: true });
      return [before, during, await ending];
    },
    expected: [['a'], ['witness'], clean()],
  },
];
