// Core members and leaves in virtual time. Core members are whole engines, with probes, gossip and their own
// verdicts about who is dead. Leaves are the state machines of production, each with its own timers. Packets
// take 0.2 ms and more, and 1 % of them are lost.
import { LATENCY, Simulation } from '../../src/lab/sim/index.ts';
import { bytesOf, textOf } from '../../src/core/util/bytes.ts';
import { Prng } from '../../src/core/util/prng.ts';

const LOSS = 0.01;
/** Longer than any other packet for a leaf, so that copies can be counted. */
const TEXT_BYTES = 1000;
const SEEDS = 8;
const LOOK_MS = 100;
const PATIENCE_MS = 30_000;
const SETTLE_MS = 3000;

/** Answers the account of one run. `log` gets a line for each step. */
export function simulate({ members, leaves: count, seed, log }) {
  const sim = new Simulation({ seed, profile: 'lan', history: 0, network: { latency: LATENCY.lan, loss: LOSS } });
  const random = new Prng(seed);
  sim.addNodes(members);
  sim.acquaint();
  sim.run(2000);

  const got = [];
  let copies = 0;
  /** When each message was sent, and the longest time until a leaf had one. */
  const sentMs = [];
  let slowestMs = 0;
  const seeds = Array.from({ length: SEEDS }, (_, i) => `n${Math.floor((i * members) / SEEDS)}`);
  const leaves = [];
  const startMs = sim.nowMs;
  // They come within 5 s, as after a power cut.
  for (let i = 0; i < count; i++) {
    const leaf = sim.addLeaf(`leaf${i}`, seeds);
    const heard = new Set();
    let twice = 0;
    leaf.onEvent = (event) => {
      if (event.type !== 'message') return;
      const text = textOf(event.payload.subarray(0, 8));
      if (heard.has(text)) twice++;
      heard.add(text);
      slowestMs = Math.max(slowestMs, sim.nowMs - sentMs[Number(text)]);
    };
    const { addPacket } = leaf;
    leaf.addPacket = (from, bytes) => {
      if (bytes.length > TEXT_BYTES) copies++;
      addPacket.call(leaf, from, bytes);
    };
    got.push({ heard, twice: () => twice });
    leaves.push(leaf);
    if (i % Math.ceil(count / 50) === 0) sim.run(LOOK_MS);
  }
  const complete = () => leaves.every(({ engine }) => engine.isComplete);
  const attachedMs = waitFor(sim, complete) - startMs;
  log(`${count} leaves attached after ${attachedMs} ms`);

  let sent = 0;
  const broadcast = (names) => {
    // Compression must not make it shorter.
    const data = Uint8Array.from({ length: TEXT_BYTES }, () => random.next());
    data.set(bytesOf(String(sent++).padStart(8)));
    sentMs.push(sim.nowMs);
    // Every fifth one comes from a leaf.
    if (sent % 5 === 0) leaves[random.below(count)].act((engine, now) => engine.broadcast(now, data, 10_000, () => {}));
    else
      sim.act(names[random.below(names.length)], (engine, now) =>
        engine.commandLayer(now, 'broadcast', 'send', { data, wantsReport: true }),
      );
  };
  const names = [...sim.nodes.keys()];
  for (let i = 0; i < 10; i++) {
    broadcast(names);
    sim.run(LOOK_MS);
  }
  const settled = () => {
    sim.run(SETTLE_MS);
    let sum = account(got, sent, copies, leaves);
    for (const endMs = sim.nowMs + PATIENCE_MS; sum.delivered < sum.expected && sim.nowMs < endMs; ) {
      sim.run(SETTLE_MS);
      sum = account(got, sent, copies, leaves);
    }
    return { ...sum, slowestMs };
  };
  const calm = settled();
  log(`calm: ${JSON.stringify(calm)}`);

  const victims = names.filter((_, i) => i % 2 === 1);
  const survivors = names.filter((_, i) => i % 2 === 0);
  const gone = new Set(victims.map((name) => sim.node(name).address));
  for (const name of victims) sim.crash(name);
  const killedMs = sim.nowMs;
  let againMs;
  const isMended = () => complete() && leaves.every(({ engine }) => !engine.cores.some((core) => gone.has(core)));
  while (againMs === undefined && sim.nowMs < killedMs + PATIENCE_MS) {
    if ((sim.nowMs - killedMs) % 1000 < LOOK_MS) broadcast(survivors);
    sim.run(LOOK_MS);
    if (isMended()) againMs = sim.nowMs - killedMs;
  }
  log(`attached again after ${againMs} ms`);
  const after = settled();
  log(`after the loss of half of the core: ${JSON.stringify(after)}`);
  return { members, leaves: count, attachedMs, againMs, calm, after };
}

/** How many of the expected deliveries have happened. A leaf does not get its own broadcasts. */
function account(got, sent, copies, leaves) {
  let delivered = 0;
  let twice = 0;
  for (const one of got) {
    delivered += one.heard.size;
    twice += one.twice();
  }
  const own = Math.floor(sent / 5);
  const expected = sent * leaves.length - own;
  return { sent, expected, delivered, twice, extra: copies / delivered - 1 };
}

function waitFor(sim, isTrue) {
  for (let i = 0; i < 600 && !isTrue(); i++) sim.run(LOOK_MS);
  return sim.nowMs;
}
