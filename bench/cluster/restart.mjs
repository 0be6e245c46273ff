// How long a service is missing after a crash and a restart: the table of docs/production.md.
//
//   node bench/cluster/restart.mjs [--members 5] [--runs 3]
//
// Needs dist/ (`make build`), and Go for the rows with memberlist.
//
// A member ends without telling the others. It restarts with the same name, at its old address or at another
// one, and joins through the first member. The result is the time from this start until every other member
// knows it as alive at its present address.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { build } from 'esbuild';
import { Cluster } from 'hearsay';
import { methodLine } from '../../scripts/markers.mjs';

const { values } = parseArgs({
  options: {
    members: { type: 'string', default: '5' },
    runs: { type: 'string', default: '3' },
  },
});
const members = Number(values.members);
const runs = Number(values.runs);
/**
 * Longer than any row should take. memberlist reserves a dead member's name for its old address for half a
 * minute and more.
 */
const LIMIT_MS = 120_000;
const LOOK_MS = 10;
const root = fileURLToPath(new URL('../..', import.meta.url));

/**
 * A pool of real memberlist processes; undefined without Go. It uses the driver of the interoperability
 * tests.
 */
async function memberlistHost() {
  if (spawnSync('go', ['version']).status !== 0) return undefined;
  mkdirSync(`${root}out/interop`, { recursive: true });
  execFileSync('go', ['build', '-trimpath', '-o', `${root}out/interop/peer`, '.'], {
    cwd: `${root}test/interop/peer`,
    env: { ...process.env, CGO_ENABLED: '0' },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const outfile = `${root}out/bench/go-peer.mjs`;
  await build({ entryPoints: [`${root}test/interop/go-peer.ts`], outfile, bundle: true, format: 'esm', platform: 'node', target: 'node20' });
  const { GoHost } = await import(outfile);
  return GoHost.start(`${root}out/interop/peer`);
}

/** The two kinds of processes, with the functions that this measurement needs. */
const hearsay = (profile) => ({
  start: (name, seeds, port = 0) => Cluster.start({ name, seeds, profile, bind: `127.0.0.1:${port}` }),
  addressOf: (node) => node.self.address,
  seenAt: async (node, name) => node.members().find((member) => member.name === name && member.status === 'alive')?.address,
  crash: (node) => node.stop(),
});
const memberlist = (host) => ({
  start: (name, seeds, port = 0) => host.node({ name, seeds, profile: 'lan', port, watch: false }),
  addressOf: (node) => node.address,
  seenAt: async (node, name) =>
    (await node.members()).find((member) => member.name === name && member.state === 'alive')?.address,
  crash: (node) => node.kill(),
});

/** One restart. Returns the time until all see the service again, ms; undefined when it exceeds the limit. */
async function restart(pool, service, { isElsewhere, afterMs }) {
  const first = await pool.start('m0', []);
  const seeds = [pool.addressOf(first)];
  const others = [first];
  for (let i = 1; i < members - 1; i++) others.push(await pool.start(`m${i}`, seeds));
  const started = await service.start('service', seeds);
  const seenBy = async (address) => {
    for (const node of others) if ((await pool.seenAt(node, 'service')) !== address) return false;
    return true;
  };
  while (!(await seenBy(service.addressOf(started)))) await delay(LOOK_MS);
  const port = Number(service.addressOf(started).split(':')[1]);
  await service.crash(started);
  await delay(afterMs);
  const began = performance.now();
  const starting = service.start('service', seeds, isElsewhere ? 0 : port);
  const again = await starting;
  let tookMs;
  while (tookMs === undefined && performance.now() - began < LIMIT_MS) {
    if (await seenBy(service.addressOf(again))) tookMs = performance.now() - began;
    else await delay(LOOK_MS);
  }
  await service.crash(again);
  await Promise.all(others.map((node) => pool.crash(node)));
  return tookMs;
}

const host = await memberlistHost();
const pools = [
  ['hearsay, `fast`', hearsay('fast'), hearsay('fast')],
  ['hearsay, `lan`', hearsay('lan'), hearsay('lan')],
  ...(host
    ? [
        ['hearsay among memberlist processes', memberlist(host), hearsay('lan')],
        ['memberlist', memberlist(host), memberlist(host)],
      ]
    : []),
];
const cases = [
  { isElsewhere: false, afterMs: 100 },
  { isElsewhere: true, afterMs: 100 },
  { isElsewhere: true, afterMs: 15_000 },
];
const seconds = (ms) => (ms === undefined ? `not in ${LIMIT_MS / 1000} s` : `${(ms / 1000).toFixed(1)} s`);

const rows = [];
for (const [title, pool, service] of pools) {
  const cells = [];
  for (const one of cases) {
    const took = [];
    for (let run = 0; run < runs; run++) took.push(await restart(pool, service, one));
    const worst = took.includes(undefined) ? undefined : Math.max(...took);
    cells.push(seconds(worst));
    console.log(title, one, took.map(seconds).join(', '));
  }
  rows.push(`| ${title} | ${cells.join(' | ')} |`);
}
await host?.kill();
const table = [
  '| the service runs | same address | other address, at once | other address, 15 s later |',
  '| --- | ---: | ---: | ---: |',
  ...rows,
  '',
  `The longest of ${runs} runs, in a cluster of ${members} members on one machine. ${methodLine('node bench/cluster/restart.mjs')}`,
];
console.log(table.join('\n'));
