// What the agent's HTTP server costs at 10,000 members: the whole list, a change to 1,000 viewers, and
// whether failures are found later while 1,000 viewers reload.
//
//   node bench/agent/http.mjs [--members 10000] [--viewers 1000] [--rounds 30] [--server node,uws]
//
// One process holds the state of all members and answers their pings (that of bench/cluster/join-large.mjs).
// The agent joins it with the profile `fast`, and serves as `hearsay agent` does. Viewers are sockets of
// another process with a low priority, since on a real network they have their own processors. Real members
// are killed for the third part. uWebSockets.js is taken from out/interop/uws, where `make interop` installs
// it.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { request } from 'node:http';
import { setPriority } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { BroadcastChannel } from 'node:worker_threads';
import { WebSocket } from 'ws';
import { methodLine } from '../../scripts/markers.mjs';
import { CHANNEL } from '../cluster/loop-delay.mjs';

const UWS = fileURLToPath(new URL('../../out/interop/uws/package.json', import.meta.url));
const { values } = parseArgs({
  options: {
    members: { type: 'string', default: '10000' },
    viewers: { type: 'string', default: '1000' },
    rounds: { type: 'string', default: '30' },
    kills: { type: 'string', default: '10' },
    server: { type: 'string', default: existsSync(UWS) ? 'node,uws' : 'node' },
    role: { type: 'string' },
    seed: { type: 'string' },
    url: { type: 'string' },
    name: { type: 'string' },
  },
});
const script = fileURLToPath(import.meta.url);
/** Ms on a clock that all processes of the machine share. */
const nowMs = () => Number(process.hrtime.bigint()) / 1e6;

// No process outlives the one that has started it.
process.on('disconnect', () => process.exit());
const roles = { agent, viewers, member };
if (values.role) await roles[values.role]();
else await main();

async function main() {
  const crowdScript = fileURLToPath(new URL('../cluster/join-large.mjs', import.meta.url));
  const crowd = fork(crowdScript, ['--role', 'crowd', '--honest', '--nodes', values.members]);
  const [{ address }] = await once(crowd, 'message');
  const rows = [];
  for (const server of values.server.split(',')) rows.push(await measure(server, address));
  crowd.kill();
  const lines = table(rows);
  console.log(lines.join('\n'));
}

async function measure(server, seed) {
  const monitor = new URL('../cluster/loop-delay.mjs', import.meta.url).href;
  const subject = start('agent', ['--seed', seed, '--server', server], { execArgv: ['--import', monitor] });
  const [{ url, address }] = await once(subject, 'message');
  const ask = async (what) => {
    subject.send({ what });
    return (await once(subject, 'message'))[0];
  };
  const list = await ask('list');
  note(`${server}: all members in ${list.p50.toFixed(1)} ms`);
  const audience = start('viewers', ['--url', url]);
  setPriority(audience.pid, 10);
  await once(audience, 'message');
  const arrivals = await changes(subject, audience);
  note(`${server}: a change at ${values.viewers} viewers after ${arrivals.p99.toFixed(1)} ms (p99)`);
  const calm = await kills(subject, address, 'calm');
  audience.send({ reload: true });
  const busy = await kills(subject, address, 'busy');
  audience.send({ reload: false });
  // It may still tell of a change that it heard meanwhile.
  let ended;
  do [ended] = await once(audience, 'message');
  while (ended.reloads === undefined);
  const { reloads, refused, seconds } = ended;
  note(`${server}: failures found after ${calm.p50.toFixed(0)} ms, and ${busy.p50.toFixed(0)} ms during reloads`);
  audience.kill();
  subject.kill();
  return { server, list, arrivals, calm, busy, reloadsPerSecond: reloads / seconds, refused };
}

/** The agent changes its tags after a quiet time; all viewers say when they heard of it. */
async function changes(subject, audience) {
  const arrivals = [];
  for (let i = 0; i < Number(values.rounds); i++) {
    await pause(1100 + 50 * (i % 7));
    subject.send({ what: 'change' });
    const [[{ atMs }], [{ heardMs }]] = await Promise.all([once(subject, 'message'), once(audience, 'message')]);
    arrivals.push(...heardMs.map((ms) => ms - atMs));
  }
  return figures(arrivals);
}

/** Kills real members one after the other; the agent says when it knew. */
async function kills(subject, seed, prefix) {
  const names = Array.from({ length: Number(values.kills) }, (_, i) => `${prefix}-${i}`);
  const victims = names.map((name) => start('member', ['--seed', seed, '--name', name]));
  await Promise.all(victims.map((victim) => once(victim, 'message')));
  await pause(3000);
  const found = [];
  for (const [i, victim] of victims.entries()) {
    subject.send({ what: 'watch', name: names[i] });
    await once(subject, 'message');
    const killedMs = nowMs();
    victim.kill('SIGKILL');
    const [{ foundMs }] = await once(subject, 'message');
    found.push(foundMs - killedMs);
    await pause(500);
  }
  return figures(found);
}

async function agent() {
  const { Cluster } = await import('hearsay');
  const load = (path) => import(`../../modules/${path}.js`);
  const [{ listen }, { routesOf }, { View }, { systemClock }, { Catalog }] = await Promise.all(
    ['agent/http/listen', 'agent/api/routes', 'agent/view/view', 'cluster/bridge/system-clock', 'agent/services/catalog'].map(
      load,
    ),
  );
  const cluster = await Cluster.start({ name: 'agent', bind: '127.0.0.1:0', profile: 'fast', seeds: [values.seed] });
  const catalog = new Catalog(cluster);
  const context = { cluster, catalog, services: { follow: () => undefined }, kv: { follow: () => undefined }, settings: {}, version: '', startedAt: Date.now(), metricSources: [] };
  const clock = systemClock(true);
  const view = new View(context, clock);
  const server = await listen({
    addresses: [{ host: '127.0.0.1', port: 0 }],
    server: values.server,
    uwsFrom: UWS,
    routes: routesOf(context, view, clock),
    channels: [view],
  });
  view.publishOn(server);
  while (cluster.members().length < Number(values.members)) await pause(100);
  await pause(2000);
  const url = server.addresses[0];
  process.send({ url, address: cluster.self.address });
  let watched = '';
  cluster.on('dead', ({ name }) => name === watched && process.send({ foundMs: nowMs() }));
  let round = 0;
  process.on('message', async ({ what, name }) => {
    if (what === 'watch') {
      watched = name;
      process.send({});
    } else if (what === 'change') {
      const atMs = nowMs();
      await cluster.setTags({ round: String(++round) });
      process.send({ atMs });
    } else process.send(await measureList(cluster, url));
  });
}

/** Time for the list of all members, and what the engine's thread did meanwhile. */
async function measureList(cluster, url) {
  const first = [];
  const again = [];
  await engineLoop();
  for (let i = 0; i < Number(values.rounds); i++) {
    // So that the table has changed and is read anew.
    await cluster.setTags({ list: String(i) });
    first.push(await timeOf(`${url}/v1/agent/members`));
    again.push(await timeOf(`${url}/v1/agent/members`));
  }
  const busy = await engineLoop();
  await pause(3000);
  const idle = await engineLoop();
  return { ...figures(first), again: figures(again).p50, busy: busy.work?.p99, idle: idle.work?.p99 };
}

function engineLoop() {
  const channel = new BroadcastChannel(CHANNEL);
  return new Promise((resolve) => {
    channel.onmessage = ({ data }) => {
      if (!data.isEngine) return;
      channel.close();
      resolve(data);
    };
    channel.postMessage('read');
  });
}

function timeOf(url, headers = {}) {
  const began = nowMs();
  return new Promise((resolve, reject) => {
    request(url, { headers, agent: false }, (response) => {
      response.resume().on('end', () => resolve(nowMs() - began));
    })
      .on('error', reject)
      .end();
  });
}

async function viewers() {
  const count = Number(values.viewers);
  let heardMs = [];
  const connect = () =>
    new Promise((resolve, reject) => {
      const socket = new WebSocket(`${values.url.replace('http', 'ws')}/v1/hearsay/live`);
      socket.on('message', (data) => {
        // Of the changes of tags only, without reading the JSON a thousand times.
        if (!data.includes('"kind":"updated"')) return;
        heardMs.push(nowMs());
        if (heardMs.length < count) return;
        process.send({ heardMs });
        heardMs = [];
      });
      socket.once('open', () => resolve(socket)).once('error', reject);
    });
  const sockets = [];
  while (sockets.length < count) sockets.push(...(await Promise.all(Array.from({ length: 50 }, connect))));
  process.send({});
  let isReloading = false;
  let reloads = 0;
  let refused = 0;
  process.on('message', async ({ reload }) => {
    isReloading = reload;
    if (!reload) return;
    const began = nowMs();
    const one = async (socket, i) => {
      await pause((1000 * i) / count);
      while (isReloading) {
        socket.terminate();
        try {
          socket = await connect();
          await timeOf(`${values.url}/v1/hearsay/snapshot`, { 'accept-encoding': 'gzip' });
          reloads++;
        } catch {
          // On a busy machine this process may be too slow for the server. It tries again, as a browser does.
          refused++;
        }
        await pause(1000);
      }
    };
    await Promise.all(sockets.map(one));
    process.send({ reloads, refused, seconds: (nowMs() - began) / 1000 });
  });
}

async function member() {
  const { Cluster } = await import('hearsay');
  await Cluster.start({ name: values.name, bind: '127.0.0.1:0', profile: 'fast', seeds: [values.seed] });
  process.send({});
}

function start(role, args, options = {}) {
  const sizes = ['members', 'viewers', 'rounds'].flatMap((name) => [`--${name}`, values[name]]);
  return fork(script, ['--role', role, ...sizes, ...args], options);
}

function figures(numbers) {
  const sorted = [...numbers].sort((a, b) => a - b);
  const at = (share) => sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))];
  return { min: sorted[0], p50: at(0.5), p99: at(0.99), max: sorted.at(-1) };
}

function table(rows) {
  const ms = (value) => (value === undefined ? '' : value.toFixed(1));
  const cells = (title, read) => `| ${title} | ${rows.map(read).join(' | ')} |`;
  const size = Number(values.members).toLocaleString('en');
  const audience = Number(values.viewers).toLocaleString('en');
  return [
    `| ms | ${rows.map(({ server }) => (server === 'uws' ? 'uWebSockets.js' : '`node:http`')).join(' | ')} |`,
    `|---|${'---:|'.repeat(rows.length)}`,
    cells(`\`/v1/agent/members\`, ${size} members, after a change: median`, ({ list }) => ms(list.p50)),
    cells('the same: fastest, which waited for no processor', ({ list }) => ms(list.min)),
    cells('the same, nothing has changed: median', ({ list }) => ms(list.again)),
    cells("turn of the engine's thread meanwhile: CPU time, p99", ({ list }) => ms(list.busy)),
    cells('the same while nobody asks', ({ list }) => ms(list.idle)),
    cells(`one change after a quiet second, at ${audience} viewers: median`, ({ arrivals }) => ms(arrivals.p50)),
    cells('the same: p99', ({ arrivals }) => ms(arrivals.p99)),
    cells('the same: fastest', ({ arrivals }) => ms(arrivals.min)),
    cells(`a killed member is found, ${audience} viewers are quiet: median`, ({ calm }) => ms(calm.p50)),
    cells('the same: slowest', ({ calm }) => ms(calm.max)),
    cells('a killed member is found, all viewers reload: median', ({ busy }) => ms(busy.p50)),
    cells('the same: slowest', ({ busy }) => ms(busy.max)),
    cells('reloads in a second', ({ reloadsPerSecond }) => reloadsPerSecond.toFixed(0)),
    cells('reloads that were tried again', ({ refused }) => String(refused)),
    '',
    methodLine(`node bench/agent/http.mjs ${process.argv.slice(2).join(' ')}`),
  ];
}

function note(text) {
  process.stderr.write(`${text}\n`);
}
