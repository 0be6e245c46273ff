// What a program does for the cluster: listeners, answer() handlers, shards, and its own late calls.
import { expect } from 'vitest';
import { clean, type Row } from './scene.ts';

const STOPPED = /^(warning|hearsay): .* has failed during the end of this node: the cluster was stopped/;

/** Publishes 100 messages a second, and ends the program once a listener is busy. */
export async function underTraffic(scene) {
  scene.steadily(() => scene.witness.publish('jobs', 'job').catch(() => {}));
  await scene.until('busy');
  return scene.ending();
}

export const QUERYING_LISTENER = "cluster.subscribe('jobs', async () => (log('busy'), pool.query(200)));";

/** The only host saves its shards with the pool. `/` calls a shard well after the signal. */
export const ONLY_HOST = `
  let saved = 0;
  const lose = async () => (await pool.query(5), ++saved === 16 && log('saved'), '');
  const shards = cluster.shards('s', { count: 16, gain: () => ({}), answer: () => 'shard', lose, onLoss() {} });
  await shards.ready();
  const callShard = async (ms = 600) => (log('busy'), await signalled, await pool.query(ms), String(Buffer.from(await shards.ask('k'))));`;

/** Leaves out the warning that nobody has taken the shards' state. */
export async function callOnlyHost(scene) {
  const answer = scene.body();
  await scene.until('busy');
  const { lines, ...ending } = await scene.ending();
  return [await answer, { ...ending, lines: lines.filter((line) => !line.startsWith('warning: s: ')) }];
}

async function askAndEnd(scene) {
  const asked = scene.witness.ask(['a'], '', { topic: 'q', timeoutMs: 100_000 });
  await scene.until('busy');
  const [{ answers }, ending] = await Promise.all([asked, scene.ending()]);
  return [[...answers.values()].map((data) => String(Buffer.from(data))), ending];
}

async function publishAndEnd(scene, count = 1) {
  for (let i = 0; i < count; i++) void scene.witness.publish('jobs', 'job');
  await scene.until('busy\n'.repeat(count));
  return scene.ending();
}

export const WORK_ROWS: Row[] = [
  // Guarantee shutdown-2
  ...['[server, pool.end]', "server.on('close', pool.end)", 'pool.end'].map((close) => ({
    name: `all listeners finish before the pool ends: ${close}`,
    program: `const server = await listen(http.createServer()); ${QUERYING_LISTENER} cluster.shutdownOnSignals({ close: ${close} });`,
    observe: underTraffic,
    expected: clean('pool ended'),
  })),
  {
    name: 'a listener and two loops save all that they were handed before the pool ends',
    program: `
      const counts = [0, 0, 0];
      const save = (i, ms) => pool.query(ms).then(() => counts[i]++);
      let messages = 0;
      cluster.on('message', async () => (++messages === 200 && log('busy messages'), await signalled, save(0, 300)));
      const map = cluster.map('m').on('change', () => map.size === 200 && log('busy changes'));
      (async () => { for await (const { type } of cluster.events()) if (type === 'message') await signalled, await save(1, 2); })();
      (async () => { for await (const _ of map.subscribe()) await signalled, await save(2, 2); })();
      cluster.shutdownOnSignals({ close: [pool.end, () => log(...counts)] });`,
    async observe(scene) {
      for (let i = 0; i < 200; i++) {
        void scene.witness.send('a', '');
        scene.witness.map('m').set(`${i}`, '');
      }
      await Promise.all([scene.until('busy messages'), scene.until('busy changes')]);
      return scene.ending();
    },
    expected: clean('pool ended', '200 200 200'),
  },
  {
    name: 'a member leaves beside a holder of its map that computes for 6 s, and warns of no loss',
    program: `
      const { Worker } = await import('node:worker_threads');
      const map = cluster.map('m');
      const code = \`const { Cluster } = require('hearsay');
        Cluster.start({ name: 'b', bind: '127.0.0.1:0', seeds: ['\${cluster.self.address}'], profile: 'lan' }).then(async (b) => {
          await b.map('m').synced();
          require('node:worker_threads').parentPort.postMessage(0);
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 6000);
        });\`;
      await once(new Worker(code, { eval: true }), 'message');
      map.set('k', 'v');
      cluster.shutdownOnSignals();`,
    observe: (scene) => scene.ending(),
    expected: clean(),
  },
  {
    name: 'a file has every message that was delivered, and no write follows its end',
    program: `
      const fs = await import('node:fs');
      const file = fs.createWriteStream('messages');
      let count = 0;
      cluster.subscribe('jobs', () => void (log('busy'), count++, file.write('x')));
      const compare = async () => (await sleep(100), log(fs.statSync('messages').size - count));
      cluster.shutdownOnSignals({ close: [() => once(file.end(), 'close'), compare] });`,
    observe: underTraffic,
    expected: clean('0'),
  },
  {
    name: 'an entry that uses the cluster is refused unless the cluster follows it in the list',
    program: "cluster.shutdownOnSignals({ close: () => cluster.publish('bye', '').catch(({ code }) => log(code)) });",
    observe: (scene) => scene.ending(),
    expected: clean('ERR_CLUSTER_STOPPED'),
  },
  ...['server', '() => new Promise((resolve) => server.close(resolve))'].map((entry) => ({
    name: `a running request gets messages, and an entry before the cluster publishes: ${entry}`,
    program: `
      const server = await listen(http.createServer(async (_, response) => {
        await (log('busy'), signalled.then(() => sleep(500)));
        cluster.subscribe('jobs', () => response.writableEnded || response.end('message'));
      }));
      cluster.subscribe('other', () => {});
      cluster.shutdownOnSignals({ close: [${entry}, () => cluster.publish('bye', ''), cluster] });`,
    async observe(scene) {
      const bye = new Promise((resolve) => scene.witness.subscribe('bye', ({ from }) => resolve(from)));
      await scene.witness.subscribed();
      return Promise.all([scene.body(), bye, underTraffic(scene)]);
    },
    expected: ['message', 'a', clean()],
  })),
  ...[
    '{ server, close: (done) => (pool.end(), server.close(done)) }',
    '[{ server, close: pool.end }, metrics]',
    '[server, metrics, pool.end]',
  ].map((close) => ({
    name: `requests reach the only host's shards, which are saved before the pool ends: ${close}`,
    program: `${ONLY_HOST}
        const server = await listen(http.createServer(async (_, response) => response.end(await callShard())));
        const metrics = await listen(http.createServer());
        cluster.shutdownOnSignals({ close: ${close} });`,
    observe: callOnlyHost,
    expected: ['shard', clean('saved', 'pool ended')],
  })),
  ...['undefined', '0'].map((timeoutMs) => ({
    name: `under a wrapper, a request of over 8 s reaches the only host's shards: timeoutMs ${timeoutMs}`,
    program: `${ONLY_HOST}
      const server = await listen(http.createServer(async (_, response) => response.end(await callShard(8200))));
      cluster.shutdownOnSignals({ close: { server, close: pool.end }, timeoutMs: ${timeoutMs} });`,
    observe: callOnlyHost,
    expected: ['shard', clean('saved', 'pool ended')],
  })),
  {
    name: 'a queue of jobs that fail late, and that the program catches, ends no process',
    program: `
      let last = signalled;
      cluster.subscribe('jobs', () => {
        const job = last.then(() => pool.query(30)).then(() => Promise.reject(new Error('no row')));
        last = job.catch(() => {});
        return log('busy'), job;
      });
      cluster.shutdownOnSignals({ close: pool.end });`,
    observe: (scene) => publishAndEnd(scene, 10),
    expected: clean(
      'warning: the listener of "jobs" has failed during the end of this node: Error: no row',
      'pool ended',
    ),
  },
  {
    name: 'the results of listeners are collected',
    program: `
      (await import('node:v8')).setFlagsFromString('--expose-gc');
      const gc = (await import('node:vm')).runInNewContext('gc');
      let first;
      cluster.subscribe('jobs', () => ((result) => ((first ??= new WeakRef(result)), log('busy'), Promise.resolve(result)))({}));
      process.on('SIGTERM', () => (gc(), log(first.deref())));
      cluster.shutdownOnSignals();`,
    observe: (scene) => publishAndEnd(scene, 10),
    expected: clean('undefined'),
  },
  ...['[server, pool.end]', 'pool.end'].map((close) => ({
    name: `a listener that needs 4 s finishes: ${close}`,
    program: `
      const server = await listen(http.createServer());
      cluster.subscribe('jobs', async () => (log('busy'), await signalled, log(await pool.query(4000))));
      cluster.shutdownOnSignals({ close: ${close} });`,
    observe: publishAndEnd,
    expected: clean('row', 'pool ended'),
  })),
  ...['leave({ timeoutMs: 0 })', 'shutdown({ timeoutMs: 600_000 })'].map((end) => ({
    name: `a listener awaits something and then ${end}, and the others finish`,
    program: `
      cluster.subscribe('jobs', async () => (await signalled, log(await pool.query(500))));
      cluster.subscribe('jobs', async () => {
        await sleep(10);
        await cluster.${end};
        log('ended');
      });
      await cluster.subscribed();`,
    observe: (scene) => scene.witness.publish('jobs', '').then(() => scene.ending(null)),
    expected: clean('row', 'ended'),
  })),
  {
    name: 'an answer() handler that works for 2 s answers before the pool ends',
    program: `
      cluster.answer(async () => (log('busy'), await signalled, pool.query(2000)), { topic: 'q' });
      cluster.shutdownOnSignals({ close: pool.end });`,
    observe: askAndEnd,
    expected: [['row'], clean('pool ended')],
  },
  {
    name: 'an answer() handler that hangs is named, and does not block the exit',
    program:
      "cluster.answer(() => new Promise(() => log('busy')), { topic: 'q' }); cluster.shutdownOnSignals({ timeoutMs: 2500 });",
    observe: askAndEnd,
    expected: [
      [],
      clean('warning: after 2500 ms, this node goes on before these have finished: the answer() handler of "q"'),
    ],
  },
  ...[
    "() => cluster.publish('room', 'hello', { self: false })",
    "async () => await cluster.publish('room', 'hello')",
    "() => cluster.broadcast('hello')",
  ].map((tick) => ({
    name: `a timer's refused call is a warning: ${tick}`,
    program: `
      cluster.subscribe('room', () => {});
      setInterval(${tick}, 1);
      cluster.shutdownOnSignals();`,
    async observe(scene) {
      const { lines, ...ending } = await scene.ending();
      return {
        ...ending,
        lines: lines.filter((line) => !STOPPED.test(line) && !line.includes('before all its messages')),
      };
    },
    expected: clean(),
  })),
  {
    name: 'with its own handler, a caller that awaits learns of the refusal, and any other is warned',
    program: `
      process.on('unhandledRejection', () => process.exit(1));
      process.once('SIGTERM', async () => {
        await cluster.shutdown();
        await cluster.publish('t', '').catch(({ code }) => log(code));
        for (const call of ['publish', 'broadcast', 'send']) void cluster[call]('witness', call === 'broadcast' ? {} : '');
        void cluster.setTags({});
      });`,
    observe: (scene) => scene.ending(),
    expected: clean('ERR_CLUSTER_STOPPED', expect.stringMatching(STOPPED)),
  },
  ...['', "await import('node:domain');"].map((load) => ({
    name: `the program's own late error is printed, the member leaves, and the exit code is 1 ${load}`,
    program: `${load} cluster.shutdownOnSignals({ close: [pool.end, () => void pool.query(), () => sleep(100)] });`,
    observe: (scene) => scene.ending(),
    expected: {
      ...clean('pool ended', 'hearsay: the program has failed during the end of this node: Error: the pool has ended'),
      code: 1,
    },
  })),
  {
    name: "after the program's own listener for uncaught errors has gone, a further error ends no shutdown",
    program: `
      process.once('uncaughtException', () => log('own'));
      const fail = () => (void pool.query(), sleep(50));
      cluster.shutdownOnSignals({ close: [pool.end, fail, fail, () => log('saved')] });`,
    observe: (scene) => scene.ending(),
    expected: {
      ...clean(
        'pool ended',
        'own',
        'hearsay: the program has failed during the end of this node: Error: the pool has ended',
        'saved',
      ),
      code: 1,
    },
  },
  {
    name: "a listener for uncaught errors that exits only when it is alone, like Sentry's, still does",
    program: `
      process.on('uncaughtException', ({ message }) => process.listenerCount('uncaughtException') === 1 && (log(message), process.exit(1)));
      cluster.shutdownOnSignals({ close: [pool.end, () => void pool.query(), () => sleep(100)] });`,
    async observe(scene) {
      scene.program.signal('SIGTERM');
      return [await scene.program.ended(), scene.program.output.split('\n').at(-2)];
    },
    expected: [1, 'the pool has ended'],
  },
];
