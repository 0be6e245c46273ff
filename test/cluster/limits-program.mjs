// Goes past the limit of docs/limits.md that its argument names, and prints the refusal.
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { Cluster, Leaf } from 'hearsay';
import { actors } from 'hearsay/actors';
import { jobs } from 'hearsay/jobs';

const MIB = 2 ** 20;
const ignore = () => {};
const never = () => new Promise(ignore);
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };
const OPTIONS = { bind: '127.0.0.1:0' };
/** It has 400 MB as JSON. */
const HUGE = Array(400).fill('x'.repeat(MIB));

/** Repeats a call without awaiting it, and rejects as the first one that is refused. */
async function flood(count, call) {
  let refusal;
  const note = (error) => {
    refusal ??= error;
  };
  for (let i = 0; i < count && !refusal; i++) {
    call(i)?.catch?.(note);
    if (i % 1000 === 999) await new Promise(setImmediate);
  }
  await new Promise(setImmediate);
  if (refusal) throw refusal;
}

/** Starts the member `b`, whose program subscribes to `t` and then blocks. */
async function blockPeer(cluster) {
  const gate = new Int32Array(new SharedArrayBuffer(4)).fill(1);
  const options = { ...OPTIONS, name: 'b', seeds: [cluster.self.address] };
  const joined = once(cluster, 'join');
  const peer = new Worker(new URL('../helpers/program-thread.mjs', import.meta.url), { workerData: { options, gate } });
  await Promise.all([once(peer, 'message'), joined]);
  for (const step of ["(cluster) => { cluster.on('message', () => {}).subscribe('t', () => {}); }", 'block']) {
    peer.postMessage(step);
    await once(peer, 'message');
  }
}

const leafOf = (cluster) => Leaf.start({ seeds: [cluster.self.address], requireJoin: true, logger });
const shardsOf = (cluster, name = 's') => cluster.shards(name, { count: 1, gain: ignore, answer: never });
const methods = { grow: (state) => void state.push(HUGE), fill: (state) => void state.push(HUGE[0].slice(100)) };
const actorOf = (cluster) => actors(cluster, 'a', { count: 1, init: () => [], methods });

function floodJobs(cluster, job, options = ignore) {
  const queue = jobs(cluster, 'q');
  queue.work(never);
  return flood(1e6, (i) => queue.submit({ i, job }, options(i)));
}

const LIMITS = {
  sends: (cluster) => blockPeer(cluster).then(() => flood(2e6, () => cluster.send('b', 'x'))),
  broadcasts: (cluster) => blockPeer(cluster).then(() => flood(2e6, () => cluster.broadcast('x'))),
  message: (cluster) => cluster.publish('t', new Uint8Array(16 * MIB + 1)),
  'JSON message': (cluster) => cluster.publishJson('t', HUGE),
  topics: (cluster) => flood(1_000_001, (i) => cluster.subscribe(`t${i}`, ignore)),
  confirmations: (cluster) =>
    blockPeer(cluster).then(() => flood(70_000, () => cluster.publish('t', 'x', { confirm: true }))),
  'topics of a leaf': (cluster) => leafOf(cluster).then((leaf) => flood(1025, (i) => leaf.subscribe(`t${i}`, ignore))),
  'messages of a leaf': async (cluster) => {
    const leaf = await leafOf(cluster);
    await Promise.all(Array.from({ length: 400 }, () => leaf.publish('t', new Uint8Array(60_000))));
  },
  requests: async (cluster) => {
    cluster.answer(never);
    const { errors } = await Promise.race(Array.from({ length: 1025 }, () => cluster.ask([cluster.name], 'x')));
    return errors.get(cluster.name);
  },
  jobs: (cluster) => floodJobs(cluster, ''),
  'jobs outside ASCII': (cluster) => floodJobs(cluster, `€${'x'.repeat(10_000)}`),
  'jobs with signals': (cluster) => floodJobs(cluster, '', () => ({ signal: new AbortController().signal })),
  'followed jobs': (cluster) => {
    cluster.interceptCalls((_, next) => next());
    return floodJobs(cluster, '', (i) => ({ id: `order-${i}`, onStart() {}, onProgress() {} }));
  },
  workers: (cluster) => flood(10_001, (i) => jobs(cluster, `q${i}`).work(never)),
  maps: (cluster) => flood(10_001, (i) => cluster.map(`m${i}`)),
  'JSON value': (cluster) => cluster.map('m').setJson('k', HUGE),
  'names of shards': (cluster) => flood(1025, (i) => shardsOf(cluster, `s${i}`)),
  'data of a call': (cluster) => shardsOf(cluster).ask('k', new Uint8Array(MIB + 1)),
  calls: (cluster) => {
    const shards = shardsOf(cluster);
    return flood(1e6, () => shards.ask('k', 'x', { timeoutMs: 600_000 }));
  },
  'state of an actor': (cluster) => actorOf(cluster).get('k').grow(),
  'shard of actors': async (cluster) => {
    const set = actorOf(cluster);
    for (let i = 0; i < 20; i++) await set.get(`k${i}`).fill();
  },
  instances: (cluster) => flood(1001, (i) => cluster.registry().register({ name: `s${i}`, port: 1 })),
  'JSON of an instance': (cluster) => cluster.registry().register({ name: 's', port: 1, meta: { HUGE } }),
};

const cluster = await Cluster.start({ ...OPTIONS, name: 'a', logger });
const outcome = await (async () => LIMITS[process.argv[2]](cluster))().catch(
  (error) => `${error.code}: ${error.message}`,
);
process.stdout.write(`${outcome}\n`, () => process.kill(process.pid, 'SIGKILL'));
