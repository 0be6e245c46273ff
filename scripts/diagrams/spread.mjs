// Sends one message among the same number of members in three ways, in virtual time, and notes who sent it to
// whom. Needs `make build`.
import { Simulation } from '../../src/lab/sim/index.ts';
import { PartialCluster } from '../overlay/partial-cluster.ts';

const MEMBERS = 50;
const SEED = 4;
/** Longer than all other packets, so that copies can be told by their size. */
const DATA = Uint8Array.from({ length: 1000 }, (_, i) => (i * i * 7919) >> 3);
const ROUND_MS = 3000;

/** For each way: its name, the places of the members, and a line for each copy of the message. */
export async function threeWays() {
  const ways = [
    ['rumor: everybody tells random members', byEngines((engine, now) => engine.broadcast(now, DATA))],
    ['Plumtree: members with a partial view', await byPlumtree()],
    [
      'computed tree: members that know all',
      byEngines((engine, now) => engine.commandLayer(now, 'broadcast', 'send', { data: DATA, wantsReport: false })),
    ],
  ];
  return ways.map(([title, copies]) => ({ title, ...placed(copies) }));
}

/** All packets take the same time, so copies arrive in the order in which they were sent. */
function byEngines(send) {
  const sim = new Simulation({ seed: SEED, profile: 'lan', network: { latency: { kind: 'fixed', ms: 1 } } });
  sim.addNodes(MEMBERS);
  sim.acquaint();
  sim.run(ROUND_MS);
  const copies = [];
  sim.network.add(({ from, to, kind, lengthBytes }) => {
    if (kind === 'packet' && lengthBytes > DATA.length) copies.push([from, to]);
    return undefined;
  });
  sim.act('n0', send);
  sim.run(ROUND_MS);
  return copies;
}

async function byPlumtree() {
  const cluster = new PartialCluster({ seed: SEED });
  for (let i = 0; i < MEMBERS; i++) {
    cluster.add(...cluster.nodes.slice(0, 1));
    cluster.run(ROUND_MS);
  }
  const copies = [];
  cluster.passed = (from, to) => copies.push([from.self.name, to.self.name]);
  // The first messages build the tree.
  for (let i = 0; i < 5; i++) {
    copies.length = 0;
    cluster.broadcast(cluster.nodes[0]);
    cluster.run(ROUND_MS);
  }
  return copies;
}

/**
 * Puts the sender in the centre and each other member on the circle of its number of hops, near the member
 * from which it got the message first.
 */
function placed(copies) {
  const children = new Map([['n0', []]]);
  const lines = copies.map(([from, to]) => {
    const isFirst = !children.has(to);
    if (isFirst) {
      children.set(to, []);
      children.get(from).push(to);
    }
    return { from, to, isFirst };
  });
  const places = new Map();
  const place = (name, hops, start, end) => {
    const angle = (start + end) / 2;
    places.set(name, { name, hops, x: hops * Math.cos(angle), y: hops * Math.sin(angle) });
    const sizes = children.get(name).map(leavesOf);
    const all = sizes.reduce((sum, size) => sum + size, 0);
    let at = start;
    for (const [i, child] of children.get(name).entries()) {
      const next = at + ((end - start) * sizes[i]) / all;
      place(child, hops + 1, at, next);
      at = next;
    }
  };
  const leavesOf = (name) =>
    Math.max(
      1,
      children.get(name).reduce((sum, child) => sum + leavesOf(child), 0),
    );
  place('n0', 0, 0, 2 * Math.PI);
  return {
    members: [...places.values()],
    lines: lines.map((line) => ({ ...line, a: places.get(line.from), b: places.get(line.to) })),
  };
}
