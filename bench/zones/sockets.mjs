// The same as `make zones`, on real sockets: what three zones cost on the lines between them, and how soon
// the other zones know of a crash. All nodes run in this process, and packets between zones are delayed.
// Beside it stands what the simulator says for as many members.
//
//   node bench/zones/sockets.mjs [--members 100]
//
// Needs `make build`.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { Cluster, FaultyNetwork, FaultyTransport, NetTransport } from '../../dist/esm/index.js';
import { commit, methodLine } from '../../scripts/markers.mjs';

const { values } = parseArgs({
  options: { members: { type: 'string', default: '100' } },
});
const members = Number(values.members);
const ZONES = ['paris', 'rome', 'oslo'];
const LINE_MS = 40;
const UDP_HEADER_BYTES = 28;
const RELAYS = 3;
const EVENT_S = 3;
/** As in `make zones`, the middle one counts. */
const TIMES = 3;
const CRASHES = 5;
const STARTED_AT_ONCE = 20;

const network = new FaultyNetwork(1);
const zoneAt = new Map();
/** Of packets between zones. Members exchange their lists by stream, which is not counted. */
let bytes = 0;
network.add(({ from, to }) => (zoneAt.get(from.port) === zoneAt.get(to.port) ? undefined : { delayMs: LINE_MS }));

/** Sockets in a zone. */
class ZoneTransport extends FaultyTransport {
  #zone;

  constructor(zone) {
    super(new NetTransport({ bind: { ip: Uint8Array.of(127, 0, 0, 1), port: 0 } }), network);
    this.#zone = zone;
  }

  async start(handlers) {
    const address = await super.start(handlers);
    zoneAt.set(address.port, this.#zone);
    return address;
  }

  send(to, packet) {
    if (zoneAt.get(to.port) !== this.#zone) bytes += packet.length + UDP_HEADER_BYTES;
    super.send(to, packet);
  }
}

const nodes = new Map();
/** When each member heard of a death, by the name of the dead one. Lists of members would be slow to ask. */
const deaths = new Map();
/** Names of the members that know the last change. */
const told = new Set();
/** Tags of the member that changes last. */
const LAST_BUILD = '3';
async function start(zone, i) {
  const seeds = [...nodes.values()].slice(0, 2).map(({ self }) => self.address);
  const name = `${zone}-${i}`;
  const cluster = await Cluster.start({ name, zone, seeds, thread: 'inline', transport: new ZoneTransport(zone) });
  cluster.on('dead', (member) => {
    if (!deaths.has(member.name)) deaths.set(member.name, new Map());
    deaths.get(member.name).set(name, performance.now());
  });
  cluster.on('update', ({ tags }) => tags.build === LAST_BUILD && told.add(name));
  nodes.set(name, cluster);
}
const middle = (all) => [...all].sort((a, b) => a - b)[all.length >> 1];

/** Waits until this holds for all, and answers how many ms it took. */
async function until(all, holds) {
  const began = performance.now();
  while (!all.every(holds)) {
    if (performance.now() - began > 120_000) throw new Error('it did not happen within two minutes');
    await pause(1);
  }
  return performance.now() - began;
}

async function kill(name) {
  const cluster = nodes.get(name);
  nodes.delete(name);
  await cluster.stop();
}

/** Bytes on all lines in EVENT_S. The beats of the relays count too, so the time must always be the same. */
async function during(act) {
  const before = bytes;
  const end = pause(EVENT_S * 1000);
  await act?.();
  await end;
  return bytes - before;
}

for (let i = 0; i < RELAYS; i++) for (const zone of ZONES) await start(zone, i);
// Ages are compared in whole seconds.
await pause(1100);
const others = ZONES.flatMap((zone) => Array.from({ length: members - RELAYS }, (_, i) => [zone, RELAYS + i]));
while (others.length > 0) await Promise.all(others.splice(0, STARTED_AT_ONCE).map(([zone, i]) => start(zone, i)));
await until([...nodes.values()], (cluster) => cluster.members().length === nodes.size);
process.stderr.write(`${nodes.size} members know each other\n`);
await pause(5000);

const rests = [];
const changes = [];
for (let i = 0; i < TIMES; i++) {
  rests.push(await during());
  changes.push(await during(() => nodes.get(`rome-${RELAYS + i}`).setTags({ build: '2' })));
}
const crashes = [];
for (let i = 1; i <= CRASHES; i++) {
  const victim = `rome-${members - i}`;
  await kill(victim);
  await until([victim], () => deaths.get(victim)?.size === nodes.size);
  const lastIn = (isHome) =>
    Math.max(...[...deaths.get(victim)].map(([name, atMs]) => (name.startsWith('rome') === isHome ? atMs : 0)));
  crashes.push(lastIn(false) - lastIn(true) - LINE_MS);
}
await Promise.all(Array.from({ length: RELAYS }, (_, i) => kill(`rome-${i}`)));
const speaker = nodes.get(`rome-${RELAYS}`);
speaker.setTags({ build: LAST_BUILD });
const abroad = [...nodes.keys()].filter((name) => !name.startsWith('rome'));
const relaysMs = await until(abroad, (name) => told.has(name));
await Promise.all([...nodes.values()].map((cluster) => cluster.stop()));

const simulated = simulate();
const ms = (value) => `${Math.max(0, Math.round(value)).toLocaleString('en')} ms`;
const size = (value) => `${Math.max(0, Math.round(value)).toLocaleString('en')} B`;
const { zones, faults } = simulated;
const rows = [
  ['packets on all lines together, at rest, in a second', size(rests.reduce((sum, one) => sum + one) / TIMES / EVENT_S), size(zones.perSecond)],
  ['a member changes its tags: packets on all lines together', size(middle(changes) - middle(rests)), size(zones.change)],
  ['a crash is known to all members of the other zones, after it is known at home and a packet has crossed the line', ms(Math.max(...crashes)), ms(faults.crashMs)],
  ['all three relays of a zone are killed: the next news reaches the other zones after', ms(relaysMs), ms(faults.relaysMs)],
];
const table = [`| ${ZONES.length} x ${members} members | on sockets | in the simulator |`, '|---|---:|---:|', ...rows.map((row) => `| ${row.join(' | ')} |`)];
console.log(table.join('\n'));
console.log(methodLine('node bench/zones/sockets.mjs'));

/** What `make zones` measures for as many members. It keeps its results for each commit. */
function simulate() {
  const kept = new URL('../../out/zones.json', import.meta.url);
  const before = existsSync(kept) ? JSON.parse(readFileSync(kept, 'utf8')) : {};
  const isOurs = before.commit === commit() && before.members === members;
  if (isOurs && before.results.zones && before.results.faults) return before.results;
  for (const part of ['zones', 'faults']) {
    const args = [fileURLToPath(new URL('main.mjs', import.meta.url)), '--members', values.members, '--part', part];
    spawnSync(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  }
  return JSON.parse(readFileSync(kept, 'utf8')).results;
}
