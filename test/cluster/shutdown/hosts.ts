// Hosts of state in memory that have not called shutdownOnSignals(), or that end in another way than by its signals.
import { once } from 'node:events';
import { actors } from 'hearsay/actors';
import { STAGE } from '../../../src/features/shards/hosts.ts';
import type { Row } from './scene.ts';

const COUNTERS = { init: () => ({ count: 0 }), methods: { add: (one) => ++one.count } };
const HOST = `
  const { actors } = await import('hearsay/actors');
  await actors(cluster, 'counters', { init: ${COUNTERS.init}, methods: { add: ${COUNTERS.methods.add} } }).shards.ready();`;

/** Counts 100 keys up on two hosts, ends the program, and counts again. */
function counting(end) {
  return async (scene) => {
    const counters = actors(scene.witness, 'counters', COUNTERS);
    await counters.shards.settled();
    const add = (_, i) => counters.get(`${i}`, { timeoutMs: 60_000 }).add();
    const addAll = async () => [...new Set(await Promise.all(Array.from({ length: 100 }, add)))];
    await addAll();
    await end(scene);
    const code = await scene.program.ended();
    await counters.shards.settled();
    const said = scene.program.output.match(/^(\w*Error: [\w ]+|own.*)/gm) ?? [];
    return [await addAll(), code ?? scene.program.endingSignal, ...said];
  };
}

const signal = (name) => counting(({ program }) => program.signal(name));
const message = counting(({ witness }) => witness.send('a', '', { reliable: true }));

export const HOST_ROWS: Row[] = [
  // Guarantee actor-2
  ...['SIGTERM', 'SIGINT', 'SIGHUP'].map((name) => ({
    name: `a host hands its actors over, and then dies of ${name}`,
    program: HOST,
    observe: signal(name),
    expected: [[2], name],
  })),
  ...[
    ["throw new TypeError('broken')", '', 1, 'TypeError: broken'],
    ["void Promise.reject(new Error('rejected'))", 'cluster.shutdownOnSignals();', 1, 'Error: rejected'],
    ['process.exit(3)', '', 3],
    ['process.kill(process.pid)', "process.on('SIGTERM', () => process.exit());", 0],
  ].map(([end, before, ...ending]) => ({
    name: `the actors of a host survive ${end} ${before}`,
    program: `${HOST} ${before} cluster.on('message', () => { ${end} });`,
    observe: message,
    expected: [[2], ...ending],
  })),
  {
    name: 'an exit of the program during the handover keeps the actors, and the signal',
    program: `${HOST}
      cluster.on('message', () => {
        process.kill(process.pid);
        setInterval(() => cluster.map('hearsay.shards').own.getJson('counters').stage === ${STAGE.draining} && process.exit(), 1);
      });`,
    observe: message,
    expected: [[2], 'SIGTERM'],
  },
  {
    name: 'no callback runs after an uncaught error, also beside node:domain',
    program: `await import('node:domain'); ${HOST}
      cluster.on('message', () => {
        setImmediate(() => process.exit(0));
        throw new TypeError('broken');
      });`,
    async observe({ witness, program }) {
      await witness.send('a', '', { reliable: true });
      return [await program.ended(), program.output.match(/^TypeError: broken/gm)];
    },
    expected: [1, ['TypeError: broken']],
  },
  ...[
    ['SIGTERM', ''],
    [0, "process.on('SIGTERM', () => process.exit());"],
  ].map(([end, handler]) => ({
    name: `the host of a singleton announces its end: ${end}`,
    program: `await cluster.singleton('job', { gain() {} }).ready(); ${handler}`,
    async observe({ witness, program }) {
      await witness.singleton('job').ready();
      const hosts = witness.map('hearsay.shards');
      if (!hosts.of('a').get('job')) await once(hosts, 'change');
      const changed = once(hosts, 'change');
      program.signal('SIGTERM');
      const [code, [{ value }]] = await Promise.all([program.ended(), changed]);
      return [code ?? program.endingSignal, JSON.parse(Buffer.from(value)).stage];
    },
    expected: [end, STAGE.draining],
  })),
  {
    name: "a listener that raises the signal again only when it is alone, like signal-exit's, still ends a host",
    program: `${HOST}
      process.on('SIGTERM', function own() {
        if (process.listenerCount('SIGTERM') > 1) return;
        log('own');
        process.off('SIGTERM', own).kill(process.pid, 'SIGTERM');
      });`,
    observe: signal('SIGTERM'),
    expected: [[2], 'SIGTERM', 'own'],
  },
  {
    name: 'a host that listens for the signal decides itself how it ends',
    program: `${HOST}
      process.on('SIGTERM', async () => {
        await sleep(100);
        log('own', (await cluster.stats()).shards[0].open > 0);
        await cluster.leave();
        process.exit(7);
      });`,
    observe: signal('SIGTERM'),
    expected: [[2], 7, 'own true'],
  },
  {
    name: "another member's shutdownOnSignals() ends the process only after the handover",
    program: `${HOST} (await start('b')).shutdownOnSignals();`,
    observe: signal('SIGTERM'),
    expected: [[2], 0],
  },
  {
    name: 'only a running host listens, and only for state in memory or the default quorum',
    program: `
      const count = () => log(['SIGTERM', 'uncaughtException'].map((event) => process.listenerCount(event)).join());
      cluster.singleton('job', { gain() {}, quorum: 1 });
      count();
      ${HOST}
      count();
      await cluster.stop();
      count();`,
    observe: async (scene) => scene.program.output,
    expected: '0,0\n1,0\n0,0\nready\n',
  },
];
