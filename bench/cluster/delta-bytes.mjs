// Bytes of one periodic exchange between two members of a cluster of 10,000: delta push-pull compared with
// memberlist's full exchange.
//
//   scripts/run bench/cluster/delta-bytes.mjs [--write] [--json FILE]     needs `make build`
//
// It uses two engines in virtual time (hearsay/sim), so the bytes are the same on every machine and with both
// backends. It counts the messages on the stream before label, encryption and TCP. The full exchange also
// runs, with and without LZW. Its bytes are those of memberlist with EnableCompression true and false
// (test/core/wire compares them). Every member has different metadata, which is the worst case for a dictionary.
// After every exchange it checks that both sides have the same table.
//
// --write puts the numbers into docs/data, for
// `make diagrams`. It does not measure the headers of TCP and IP, nor the time (see bench/versus).
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { Simulation } from '../../dist/esm/sim.js';
import { Prng } from '../../src/core/util/prng.ts';
import { encodeNodeState, encodePushPullHeader } from '../../src/core/wire/messages.ts';
import { commit } from '../../scripts/docs/markers.mjs';

const { values } = parseArgs({ options: { write: { type: 'boolean', default: false }, json: { type: 'string' } } });
const root = fileURLToPath(new URL('../..', import.meta.url));

const SEED = 1;
const MEMBERS = 10_000;
const DIFFERING = [0, 1, 10, 100, 1000, 10_000];
/** Node states per message when a table is filled. */
const TOLD_AT_ONCE = 5000;
const FROM = { ip: Uint8Array.of(10, 200, 0, 1), port: 4000 };
const VSN = Uint8Array.of(1, 5, 2, 0, 0, 0);
const KINDS = {
  delta: { deltaSync: true, compression: true },
  full: { deltaSync: false, compression: false },
  compressed: { deltaSync: false, compression: true },
};
const text = new TextEncoder();

/** The members that both sides know, besides themselves. */
const everybody = (() => {
  const prng = new Prng(SEED);
  const pick = (list) => list[prng.below(list.length)];
  return Array.from({ length: MEMBERS }, (_, i) => ({
    name: `node-${String(i).padStart(5, '0')}`,
    ip: Uint8Array.of(10, 1 + (i >> 16), (i >> 8) & 255, i & 255),
    incarnation: 1 + prng.below(50),
    meta: `role=${pick(['web', 'worker', 'cache', 'ingest'])} zone=${pick(['a', 'b', 'c'])} id=${hex(prng)}`,
  }));
})();

/**
 * `differing` members, evenly spread, have changed their metadata. These changes alternate: one is known only
 * to a, the next only to b.
 */
function tables(differing) {
  const prng = new Prng(SEED + differing);
  const a = everybody.slice();
  const b = everybody.slice();
  for (let i = 0; i < differing; i++) {
    const index = Math.floor(((i + 0.5) * MEMBERS) / differing);
    const old = everybody[index];
    const changed = { ...old, incarnation: old.incarnation + 1, meta: `${old.meta.slice(0, -8)}${hex(prng)}` };
    (i % 2 === 0 ? a : b)[index] = changed;
  }
  return { a, b };
}

const rows = [
  ...DIFFERING.map((differing) => ({ label: differing.toLocaleString('en-US'), differing, ...tables(differing) })),
  { label: 'initiator empty', a: [], b: everybody },
  { label: 'acceptor empty', a: everybody, b: [] },
].map(({ a, b, label, differing }) => {
  const row = { label, differing };
  for (const [kind, tuning] of Object.entries(KINDS)) row[kind] = exchange(a, b, tuning);
  console.log(line(row));
  return row;
});

const source = `bench/cluster/delta-bytes.mjs, seed ${SEED}, commit ${commit()}`;
if (values.json) writeFileSync(values.json, `${JSON.stringify({ source, members: MEMBERS, rows }, undefined, 1)}\n`);
if (values.write) {
  writeFileSync(`${root}docs/data/delta-bytes.json`, `${JSON.stringify({ source: `Source: ${source}.`, members: MEMBERS, rows }, undefined, 1)}\n`);
}

/** Lengths of the messages of one exchange that a opens, in bytes and in order. */
function exchange(a, b, tuning) {
  const quiet = { probeIntervalMs: 0, gossipIntervalMs: 0, gossipNodes: 0, pushPullIntervalMs: 0 };
  const sim = new Simulation({ profile: 'lan', seed: SEED, tuning: { ...quiet, ...tuning } });
  sim.addNodes(2);
  sim.joinAll();
  tell(sim, 'n0', a);
  tell(sim, 'n1', b);
  const messages = [];
  sim.rule(({ kind, lengthBytes }) => {
    if (kind === 'stream' && lengthBytes > 0) messages.push(lengthBytes);
    return undefined;
  });
  sim.act('n0', (engine, now) => engine.exchange(now, 'n1'));
  // Lists of 10,000 members are merged in many turns.
  sim.run(60_000);
  const [left, right] = ['n0', 'n1'].map((name) => view(sim.node(name).engine));
  if (left !== right) throw new Error('the tables differ after the exchange');
  return messages;
}

function tell(sim, name, members) {
  for (let i = 0; i < members.length; i += TOLD_AT_ONCE) {
    const part = members.slice(i, i + TOLD_AT_ONCE);
    const out = new Uint8Array(256 + part.length * 200);
    let at = encodePushPullHeader(out, 0, { nodes: part.length, userStateLength: 0, join: false });
    for (const { name, ip, incarnation, meta } of part) {
      const state = { name: text.encode(name), addr: ip, port: 7946, meta: text.encode(meta), incarnation, state: 0, vsn: VSN };
      at = encodeNodeState(out, at, state);
    }
    sim.act(name, (engine, now) => engine.handleStream(now, FROM, out.subarray(0, at)));
    sim.run(20_000);
  }
  const { memberCount } = sim.node(name).engine;
  if (memberCount !== members.length + 2) throw new Error(`${name} holds ${memberCount} members after being told ${members.length}`);
}

function view(engine) {
  return engine
    .members()
    .map(({ name, status, incarnation, meta }) => `${name} ${status} ${incarnation} ${Buffer.from(meta).toString('hex')}`)
    .sort()
    .join('\n');
}

function line({ label, delta, full, compressed }) {
  const cells = [label, show(sum(delta)), delta.length, show(sum(full)), show(sum(compressed)), `${show(sum(compressed) / sum(delta))}x`];
  return `| ${cells.join(' | ')} |`;
}

function sum(list) {
  return list.reduce((total, each) => total + each, 0);
}

function show(value) {
  return value.toLocaleString('en-US', value < 10 ? { maximumFractionDigits: 1 } : { maximumFractionDigits: 0 });
}

function hex(prng) {
  return prng.next().toString(16).padStart(8, '0');
}
