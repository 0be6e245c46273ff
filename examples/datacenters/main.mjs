// `make datacenters`: one cluster in three datacenters. All nodes run in this process, with real sockets, and
// the network between the zones is slow and loses packets. Members crash, a zone is cut off and comes back,
// and the members that connect the zones die. At the end it compares what happened with the predictions; the
// exit code is 0 when they were right.
//
//   node examples/datacenters/main.mjs [--members 6] [--delay 40] [--loss 0.02]
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Cluster, FaultyNetwork, FaultyTransport, NetTransport } from 'hearsay';

const ZONES = ['paris', 'rome', 'oslo'];
/** The three oldest members of a zone tell the other zones what happens there. */
const RELAYS = 3;
const WAIT_MS = 60_000;

const { members, delay, loss } = readArguments();
const began = performance.now();
const say = (text) => console.log(`${((performance.now() - began) / 1000).toFixed(1).padStart(5)} s  ${text}`);

/** All nodes that have started: { name, zone, cluster, deaths }. */
const nodes = [];
const network = new FaultyNetwork(1);
/** The zones of the nodes, by their ports. */
const zoneAt = new Map();
/** The zone that is cut off. */
let lost;
network.add(({ from, to, kind }, random) => {
  const ends = [zoneAt.get(from.port), zoneAt.get(to.port)];
  if (ends[0] === ends[1]) return undefined;
  const isLost = ends.includes(lost) || (kind === 'packet' && random.unit() < loss);
  return isLost ? 'drop' : { delayMs: delay };
});

/** Sockets in a zone, with the faults of the network. */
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
}

async function start(zone, i) {
  const name = `${zone}-${i}`;
  const seeds = nodes.slice(0, 2).map(({ cluster }) => cluster.self.address);
  // The last two lines are only for this demonstration.
  const cluster = await Cluster.start({
    name,
    zone,
    seeds,
    thread: 'inline',
    transport: new ZoneTransport(zone),
  });
  const deaths = new Set();
  cluster.on('dead', (member) => deaths.add(member.name));
  nodes.push({ name, zone, cluster, deaths });
}

const running = () => nodes.filter(({ cluster }) => !cluster.isStopped);
const node = (name) => nodes.find((one) => one.name === name);
const outside = (zone) => running().filter((one) => one.zone !== zone);

/** Waits until a condition holds for each of some nodes. Returns how many ms it took. */
async function until(some, holds) {
  const from = performance.now();
  while (!some.every(holds)) {
    if (performance.now() - from > WAIT_MS) throw new Error(`it did not happen within ${WAIT_MS / 1000} s`);
    await sleep(1);
  }
  return Math.round(performance.now() - from);
}

const results = [];
const expectAtMost = (what, limit, unit, measured) => results.push({ what, limit, unit, measured });

try {
  await start(ZONES[0], 1);
  for (let i = 1; i <= RELAYS; i++) for (const zone of ZONES) if (!node(`${zone}-${i}`)) await start(zone, i);
  // Ages are compared in whole seconds.
  await sleep(1100);
  for (let i = RELAYS + 1; i <= members; i++) await Promise.all(ZONES.map((zone) => start(zone, i)));
  await until(nodes, ({ cluster }) => cluster.members().length === nodes.length);
  say(`${nodes.length} members in ${ZONES.join(', ')} know each other; a packet between two zones takes ${delay} ms, and ${100 * loss} % are lost`);

  for (const zone of ZONES) {
    const registry = node(`${zone}-${members}`).cluster.registry();
    await registry.register({ name: 'web', port: 8000 + ZONES.indexOf(zone) });
  }
  const caller = node('paris-1').cluster.registry();
  await caller.ready('web', { atLeast: ZONES.length, signal: AbortSignal.timeout(WAIT_MS) });
  const web = caller.upstream('web');
  const called = new Set(Array.from({ length: 30 }, () => web.pick().instance.member));
  say(`paris knows the service web in ${ZONES.length} zones, and calls ${[...called].join(', ')}`);
  expectAtMost('instances that paris calls in other zones', 0, '', [...called].filter((name) => !name.startsWith('paris')).length);

  // A crash.
  const victim = `rome-${members - 1}`;
  const knows = (name) => ({ deaths }) => deaths.has(name);
  await node(victim).cluster.stop();
  const homeMs = await until(running().filter(({ zone }) => zone === 'rome'), knows(victim));
  const moreMs = await until(outside('rome'), knows(victim));
  say(`${victim} crashed: rome knew it after ${homeMs} ms, the others ${moreMs} ms later`);
  expectAtMost('a crash is known in the other zones, after its own zone', delay + 200, ' ms', moreMs);

  // A zone is cut off.
  const events = new Map(running().map(({ name }) => [name, 0]));
  for (const { name, cluster } of outside('oslo')) cluster.on('zoneUnreachable', () => events.set(name, events.get(name) + 1));
  for (const { deaths } of nodes) deaths.clear();
  lost = 'oslo';
  const lostMs = await until(outside('oslo'), ({ name }) => events.get(name) > 0);
  say(`oslo is cut off: all members of the other zones were told after ${lostMs} ms`);
  await sleep(5000);
  const dead = running().reduce((sum, { deaths }) => sum + deaths.size, 0);
  expectAtMost('members that were declared dead because a zone was cut off', 0, '', dead);
  expectAtMost('events at each member because a zone was cut off', 1, '', Math.max(...events.values()));
  await node(`oslo-${members}`).cluster.setTags({ build: '2' });
  const back = Promise.all(outside('oslo').map(({ cluster }) => once(cluster, 'zoneReachable')));
  lost = undefined;
  const healed = await until(outside('oslo'), ({ cluster }) => cluster.member(`oslo-${members}`).tags.build === '2');
  await back;
  say(`oslo is back: what happened there was known everywhere after ${healed} ms`);
  expectAtMost('an update from a zone that was cut off arrives after', 5000, ' ms', healed);

  // The members that connect the zones.
  await killed([1], 'one of the relays of paris', 1000);
  await killed([2, 3], 'all other old relays of paris', 3000);
} finally {
  await Promise.all(running().map(({ cluster }) => cluster.stop()));
}

/** Kills members of paris, and measures how long the next update takes to reach the other zones. */
async function killed(which, what, limitMs) {
  await Promise.all(which.map((i) => node(`paris-${i}`).cluster.stop()));
  const build = `after ${which}`;
  const from = performance.now();
  await node(`paris-${members}`).cluster.setTags({ build });
  await until(outside('paris'), ({ cluster }) => cluster.member(`paris-${members}`).tags.build === build);
  const tookMs = Math.round(performance.now() - from);
  say(`${what} died: the next update reached the other zones after ${tookMs} ms`);
  expectAtMost(`an update crosses after the death of ${what}`, limitMs, ' ms', tookMs);
}

console.log('');
for (const { what, limit, unit, measured } of results) {
  const isRight = measured <= limit;
  if (!isRight) process.exitCode = 1;
  const verdict = isRight ? 'as predicted' : 'WRONG       ';
  console.log(`${verdict}  ${what}: at most ${limit}${unit}, was ${measured}${unit}`);
}

function readArguments() {
  const options = { members: { type: 'string', default: '6' }, delay: { type: 'string', default: '40' }, loss: { type: 'string', default: '0.02' } };
  try {
    const { values } = parseArgs({ options });
    const [count, delayMs, ratio] = [values.members, values.delay, values.loss].map(Number);
    if (!Number.isInteger(count) || count < 5 || count > 100) throw new Error(`--members: expected a whole number from 5 to 100, got ${values.members}`);
    if (!(delayMs >= 0 && delayMs <= 1000)) throw new Error(`--delay: expected 0 to 1000 ms, got ${values.delay}`);
    if (!(ratio >= 0 && ratio <= 0.5)) throw new Error(`--loss: expected a share from 0 to 0.5, got ${values.loss}`);
    return { members: count, delay: delayMs, loss: ratio };
  } catch (error) {
    console.error(`datacenters: ${error.message}`);
    process.exit(2);
  }
}
