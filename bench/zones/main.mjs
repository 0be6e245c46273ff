// `make bench NAME=zones`: what a cluster of three zones costs on the lines between them, and what it survives, in
// virtual time.
//
//   scripts/run bench/zones/main.mjs [--members 1000] [--part zones|flat|memberlist|faults]
//
// Needs `make build`. Three clusters are compared: with zones, without them, and of members that send only
// what memberlist sends. Exit code 1 when a figure misses its limit. --part measures only this part, and
// takes the others from earlier runs of this commit.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { Simulation } from '../../dist/esm/sim.js';
import { commit, methodLine } from '../../scripts/docs/markers.mjs';

const { values } = parseArgs({
  options: {
    members: { type: 'string', default: '1000' },
    part: { type: 'string' },
  },
});
const members = whole('members');
/** Where results are kept for later runs with --part. */
const KEPT = new URL('../../out/zones.json', import.meta.url);

const ZONES = ['paris', 'rome', 'oslo'];
/** One way between two zones, ms. */
const LINE_MS = 40;
const UDP_HEADER_BYTES = 28;
const TCP_HEADER_BYTES = 40;
/** How long the news of an event may take, with all repetitions, s. */
const EVENT_S = 10;
/** Now and then two members of different zones exchange their lists, so the time of rest has to cover several, s. */
const REST_S = 50;
const DAY_S = 86_400;
const KINDS = {
  zones: { hasZones: true },
  flat: {},
  memberlist: { profile: 'lan', tuning: { extensions: false, deltaSync: false } },
};

/** What each part measures. */
const PARTS = {
  zones: () => costOf(KINDS.zones),
  flat: () => costOf(KINDS.flat),
  memberlist: () => costOf(KINDS.memberlist),
  faults: () => ({ crashMs: crash(), cut: cutOff(), relaysMs: relaysKilled(), suspected: lossy() }),
};
if (values.part !== undefined && !(values.part in PARTS)) {
  console.error(`zones: --part: expected one of ${Object.keys(PARTS).join(', ')}, got ${values.part}`);
  process.exit(2);
}
const results = values.part === undefined ? {} : kept();
for (const part of values.part === undefined ? Object.keys(PARTS) : [values.part]) {
  results[part] = PARTS[part]();
  process.stderr.write(`${part}: ${JSON.stringify(results[part])}\n`);
}
mkdirSync(new URL('.', KEPT), { recursive: true });
writeFileSync(KEPT, JSON.stringify({ commit: commit(), members, results }));
if (Object.keys(PARTS).every((part) => part in results)) report(results);

/** Results of the other parts, if they are of this commit. */
function kept() {
  if (!existsSync(KEPT)) return {};
  const before = JSON.parse(readFileSync(KEPT, 'utf8'));
  return before.commit === commit() && before.members === members ? before.results : {};
}

function report({ zones, flat, memberlist, faults }) {
  const { crashMs, cut, relaysMs, suspected } = faults;
  const beside = (field, unit) => `without zones ${size(flat[field])}${unit}, memberlist's messages ${size(memberlist[field])}${unit}`;
  const count = `${ZONES.length} x ${members.toLocaleString('en')}`;
  /** What, measured, at most, how to show it, for comparison. */
  const rows = [
    [`${count} members, each restarts once a day: all lines together`, zones.perSecond, 5000, (value) => `${size(value)}/s`, beside('perSecond', '/s')],
    ['a member changes its tags: all lines together', zones.change, 1000, size, beside('change', '')],
    ['a crash is known to all members of the other zones, after it is known at home and a packet has crossed the line', crashMs, 50, ms, ''],
    ['one of three zones is cut off for ten minutes: members that are declared dead', cut.dead, 0, String, ''],
    ['the same: events at each member', cut.events, 1, String, ''],
    ['the same: exchanges between two zones until all know the same again', cut.exchanges, 3, String, `after ${ms(cut.healedMs)}`],
    ['all three relays of a zone are killed: the next news reaches the other zones after', relaysMs, 2000, ms, ''],
    ['half of all packets between the zones are lost for ten minutes: members that are suspected', suspected, 0, String, ''],
  ];
  const table = ['| | measured | at most | for comparison |', '|---|---|---|---|'];
  for (const [what, value, limit, show, note] of rows) {
    const text = value > limit ? `**${show(value)}**` : show(value);
    table.push(`| ${what} | ${text} | ${show(limit)} | ${note} |`);
    if (value > limit) process.exitCode = 1;
  }
  console.log(table.join('\n'));
  console.log(methodLine(`make bench NAME=zones ARGS="--members ${members}"`));
}

function whole(name) {
  const value = Number(values[name]);
  if (Number.isInteger(value) && value > 0) return value;
  console.error(`zones: --${name}: expected a whole number from 1 up, got ${values[name]}`);
  process.exit(2);
}

function ms(value) {
  return `${Math.round(value).toLocaleString('en')} ms`;
}

function size(bytes) {
  if (bytes < 1000) return `${Math.round(bytes)} B`;
  const [value, unit] = bytes < 1e6 ? [bytes / 1000, 'kB'] : [bytes / 1e6, 'MB'];
  return `${value.toFixed(value < 10 ? 1 : 0)} ${unit}`;
}

/** Three zones of `count` members that know each other, with lines that count and can be broken. */
function start(count, { hasZones = false, profile = 'fast', tuning } = {}, history = 0) {
  const sim = new Simulation({ seed: 1, profile, history, ...(tuning && { tuning }) });
  const lines = { bytes: 0, loss: 0, lost: undefined, ends: 0 };
  const zoneOf = new Map();
  sim.rule(({ from, to, kind, lengthBytes }, random) => {
    const ends = [zoneOf.get(from), zoneOf.get(to)];
    if (ends[0] === ends[1]) return undefined;
    lines.bytes += lengthBytes + (kind === 'packet' ? UDP_HEADER_BYTES : TCP_HEADER_BYTES);
    if (kind === 'stream' && lengthBytes === 0) lines.ends++;
    const isLost = kind === 'packet' && random.unit() < lines.loss;
    return isLost || ends.includes(lines.lost) ? 'drop' : { delayMs: LINE_MS };
  });
  for (const zone of ZONES) {
    for (let i = 0; i < count; i++) {
      zoneOf.set(`${zone}-${i}`, zone);
      // The first three of each zone are older than the others.
      sim.addNode(`${zone}-${i}`, hasZones ? { zone, tags: { started: i < 3 ? '0' : '1' } } : {});
    }
  }
  sim.acquaint();
  // At first the members search for their neighbours.
  sim.run(5000);
  return { sim, lines, namesOf: (zone) => [...zoneOf].filter(([, its]) => its === zone).map(([name]) => name) };
}

/** Bytes on all lines: in a second at rest and with one restart per member and day, and for one change. */
function costOf(kind) {
  return { perSecond: bytesPerSecond(kind), change: bytesOfChange(kind) };
}

function bytesDuring({ sim, lines }, s, act = () => {}) {
  const before = lines.bytes;
  act();
  sim.run(s * 1000);
  return lines.bytes - before;
}

/**
 * The difference between two runs that are equal up to the change. The periodic exchanges are off, because one of them
 * costs more than the change.
 */
function bytesOfChange(kind) {
  const bytesOf = (act) => {
    const cluster = start(members, { ...kind, tuning: { ...kind.tuning, pushPullIntervalMs: 0 } });
    return bytesDuring(cluster, EVENT_S, () => cluster.sim.act('rome-10', act));
  };
  return bytesOf((engine, now) => engine.setMeta(now, engine.self.meta.slice())) - bytesOf(() => {});
}

function bytesPerSecond(kind) {
  const cluster = start(members, kind);
  const { sim } = cluster;
  // Without zones such exchanges are frequent.
  const restS = kind.hasZones ? REST_S : EVENT_S;
  const rest = bytesDuring(cluster, restS) / restS;
  const restart = bytesDuring(cluster, EVENT_S, () => {
    sim.crash('rome-6');
    sim.run(2000);
    sim.restart('rome-6');
    sim.act('rome-6', (engine, now) => engine.join(now, [sim.node('rome-0').address]));
  });
  const restarts = (ZONES.length * members) / DAY_S;
  const ofRestart = Math.max(0, restart - rest * (EVENT_S + 2));
  process.stderr.write(`at rest ${size(rest)}/s, a restart ${size(ofRestart)}\n`);
  return rest + restarts * ofRestart;
}

/** The longest of ten times until the other zones know a crash, without the time at home and on the line. */
function crash() {
  const { sim, namesOf } = start(100, KINDS.zones);
  let longest = 0;
  for (let i = 10; i < 20; i++) {
    const victim = `rome-${i}`;
    sim.crash(victim);
    const knows = (name) => !sim.node(name).isUp || sim.node(name).engine.member(victim)?.status === 2;
    const isKnownIn = (zone) => namesOf(zone).every(knows);
    sim.until(() => isKnownIn('rome'), 5000);
    const homeMs = sim.nowMs;
    sim.until(() => isKnownIn('paris') && isKnownIn('oslo'), 15_000);
    longest = Math.max(longest, sim.nowMs - homeMs - LINE_MS);
    sim.run(3000);
  }
  return longest;
}

function cutOff() {
  const { sim, lines } = start(100, KINDS.zones, 10_000);
  const events = new Map();
  sim.check({
    name: 'zones',
    event: ({ name }, event) => {
      if (event.type === 'layer' && event.layer === 'zones') events.set(name, (events.get(name) ?? 0) + 1);
    },
  });
  lines.lost = 'oslo';
  sim.run(600_000);
  const dead = sim.up.reduce((sum, node) => sum + node.events.filter(({ type }) => type === 'dead').length, 0);
  // The members of the lost zone have lost two zones.
  const most = Math.max(...sim.up.map(({ name }) => (events.get(name) ?? 0) / (name.startsWith('oslo') ? 2 : 1)));
  sim.crash('oslo-50');
  sim.crash('paris-50');
  sim.run(5000);
  lines.lost = undefined;
  lines.ends = 0;
  const healedMs = sim.until(() => sim.isConverged(), 120_000);
  // A stream has four packets without data: two open it, two close it.
  return { dead, events: most, exchanges: Math.ceil(lines.ends / 4 / 2), healedMs };
}

function relaysKilled() {
  const { sim, namesOf } = start(100, KINDS.zones);
  for (const i of [0, 1, 2]) sim.crash(`rome-${i}`);
  sim.run(100);
  sim.act('rome-9', (engine, now) => engine.setStalled(now, true));
  const others = [...namesOf('paris'), ...namesOf('oslo')].map((name) => sim.node(name).engine);
  return sim.until(() => others.every((engine) => engine.member('rome-9')?.stalled), 60_000);
}

function lossy() {
  const { sim, lines } = start(100, KINDS.zones, 10_000);
  lines.loss = 0.5;
  sim.run(600_000);
  return sim.up.reduce((sum, node) => sum + node.events.filter(({ type }) => type === 'suspect').length, 0);
}
