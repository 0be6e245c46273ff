// `make diagrams`: makes all pictures of docs/diagrams from data. None of them is drawn by hand.
//
//   scripts/run scripts/diagrams/main.mjs [--only name,name] [--list]     needs `make build`
//
// Plots use docs/data/*.json, which measurements write (`make bench NAME=papers`, bench/cluster/delta-bytes.mjs
// --write). The picture of one message on three ways is a simulation. The picture of the architecture is the
// graph of imports in src/. The states come from the rules of the member table, and the overview from
// docs/diagrams/gossip.mmd. Vega-Lite draws plots and Graphviz draws graphs, both without a browser. The
// background is white, so that pictures can be read on light and dark pages.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { instance } from '@viz-js/viz';
import { buildSync } from 'esbuild';
import * as vega from 'vega';
import { compile } from 'vega-lite';
import { PRECEDENCE, supersedes } from '../../src/core/kernels/js/precedence.ts';
import { STATE_MACHINES } from '../../src/core/protocol/detector/transitions.ts';
import { ANY } from '../../src/core/util/state-machine.ts';
import { STATUS } from '../../src/core/wire/constants.ts';
import { plots } from './plots.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));
const folder = join(root, 'docs/diagrams');

const LABELS = {
  root: 'the public surface',
  cli: 'commands',
  cluster: 'Cluster, its thread, shared members',
  protocol: 'SWIM, Lifeguard: no clock, no sockets',
  state: 'replicated state and its reconciliation',
  loadtest: 'real nodes by the thousand',
  sim: 'virtual time, network, checkers',
  wire: "memberlist's formats",
  kernels: 'arenas; twins in TypeScript',
  transport: 'UDP, TCP',
  pool: 'work for other processors',
  agent: 'one view of a node: HTTP, settings, logs',
  dashboard: 'the page in the browser',
  metrics: 'Prometheus text',
  registry: 'services, checks, watching',
  shards: 'shards, singletons, handoff',
  calls: 'requests over a link',
  leaf: 'a client without a member list',
  actors: 'typed objects on shards',
  jobs: 'a job for one of several workers',
  'socket-io': 'the Socket.IO adapter',
  driver: 'carries out what an engine asks for',
  layers: 'protocols beside membership',
};

const STYLE =
  'rankdir=TB; bgcolor=white; pad=0.2; nodesep=0.35; ranksep=0.5; labelloc=b; fontname="Helvetica"; fontsize=11; fontcolor="#444444"; node [shape=box, style="rounded,filled", fillcolor="#e8f1fb", color="#0b5cad", fontname="Helvetica", fontsize=12, fontcolor="#111111", margin="0.28,0.1"]; edge [color="#666666", fontname="Helvetica", fontsize=10, fontcolor="#333333", arrowsize=0.7]';

const graphs = {
  parts,
  zones,
  choosing,
  architecture,
  'member-states': memberStates,
  detector,
  gossip: gossipOverview,
};
const names = [...Object.keys(graphs), ...Object.keys(plots)];

const { values } = parseArgs({ options: { only: { type: 'string' }, list: { type: 'boolean', default: false } } });
const wanted = values.only?.split(',') ?? names;
for (const name of wanted) {
  if (names.includes(name)) continue;
  console.error(`diagrams: --only: expected some of ${names.join(', ')}, got ${name}`);
  process.exit(2);
}
if (values.list) console.log(names.join('\n'));
else for (const name of wanted) await draw(name);

async function draw(name) {
  const svg = name in graphs ? await graph(await graphs[name]()) : await plot(await plots[name](dataOf));
  const path = join(folder, `${name}.svg`);
  writeFileSync(path, `${svg.trimEnd()}\n`);
  console.log(`${relative(root, path)}  ${svg.length.toLocaleString('en-US')} bytes`);
}

function dataOf(file) {
  const path = join(root, 'docs/data', file);
  try {
    return JSON.parse(readFileSync(path, 'utf8'));
  } catch (error) {
    throw new Error(
      `diagrams: ${relative(root, path)} cannot be read (${error.message}); \`make bench NAME=papers ARGS=--write\` writes it`,
    );
  }
}

async function plot(spec) {
  const view = new vega.View(vega.parse(compile(spec).spec), { renderer: 'none' });
  return view.toSVG();
}

async function graph(dot) {
  const viz = await instance();
  // Remove the XML declaration in the first line, because pages that embed the picture do not accept it.
  return centred(viz.renderString(dot, { format: 'svg' }))
    .replace(/^[\s\S]*?(?=<svg)/, '')
    .replaceAll('font-family="Helvetica,sans-Serif"', 'font-family="Helvetica, Arial, Liberation Sans, sans-serif"');
}

/**
 * Graphviz computes the place of each line in a label with another font than the browser's. So each line of a
 * node becomes a separate text that is centred in its box.
 */
function centred(svg) {
  return svg.replace(/<g id="[^"]*" class="node">[\s\S]*?<\/g>/g, (node) => {
    const outline = /<(?:path|polygon)[^>]* (?:d|points)="([^"]*)"/.exec(node)?.[1];
    if (!outline) return node;
    const xs = [...outline.matchAll(/(-?[\d.]+),-?[\d.]+/g)].map(([, x]) => Number(x));
    const middle = (Math.min(...xs) + Math.max(...xs)) / 2;
    return node.replace(/text-anchor="start" x="[^"]*"/g, `text-anchor="middle" x="${middle.toFixed(2)}"`);
  });
}

/** The folders of src/ and their imports, read from the files. */
async function architecture() {
  const { roomOf, importsOf, resolvePath } = await houseRules();
  /** Which rooms each room imports. */
  const imports = new Map();
  const sizes = new Map();
  for (const path of sources('src')) {
    const text = readFileSync(join(root, path), 'utf8');
    const room = simple(roomOf(path));
    sizes.set(room, (sizes.get(room) ?? 0) + text.split('\n').length);
    for (const specifier of importsOf(text)) {
      if (!specifier.startsWith('.')) continue;
      const exact = roomOf(resolvePath(path, specifier));
      const target = simple(exact);
      if (target === room || target === 'util' || exact === 'wire/constants' || exact.endsWith('/port')) continue;
      if (!imports.has(room)) imports.set(room, new Set());
      imports.get(room).add(target);
    }
  }
  sizes.delete('util');
  const lines = [...sizes].map(
    ([room, count]) =>
      `"${room}" [label=<${LABELS[room] ? `<b>${room}</b><br/>${LABELS[room]}` : `<b>${room}</b>`}<br/><font point-size="10" color="#666666">${count.toLocaleString('en-US')} lines</font>>]`,
  );
  lines.push(
    '"native" [label=<<b>native/</b><br/>the kernels in C++, batched UDP>, fillcolor="#fdeee0", color="#b3431b"]',
    '"kernels" -> "native" [style=dashed, label=" Node-API, once per batch", fontsize=10]',
  );
  const leadsTo = (from, to) => from === to || [...(imports.get(from) ?? [])].some((next) => leadsTo(next, to));
  for (const [from, targets] of imports) {
    for (const to of targets) {
      const isImplied = [...targets].some((other) => other !== to && leadsTo(other, to));
      if (!isImplied) lines.push(`"${from}" -> "${to}"`);
    }
  }
  return `digraph { ${STYLE} label="The rooms of src/. A room may import the rooms below it that arrows lead to, directly or by way of others; all import util, the wire's constants and the ports. Source: the import statements"; ${lines.join(';')} }`;
}

function simple(room) {
  return room.split('/')[0];
}

/** How the parts of a running node work together. */
function parts() {
  const box = (name, title, text, style = '') =>
    `"${name}" [label=<<b>${title}</b><br/>${text}>${style && `, ${style}`}]`;
  const agent = 'fillcolor="#eef7ee", color="#2e7d32"';
  const native = 'fillcolor="#fdeee0", color="#b3431b"';
  return `digraph { ${STYLE} compound=true; label="Your process. The engine has a thread of its own, so a busy application does not look dead."; labelloc=b;
    subgraph cluster_app { label="application thread"; labelloc=t; style=rounded; color="#999999"; fontsize=12;
      ${box('program', 'your program', 'or hearsay agent: HTTP, dashboard, metrics', agent)}
      ${box('cluster', 'Cluster', 'members, events, maps, services')} }
    subgraph cluster_engine { label="engine thread"; labelloc=t; style=rounded; color="#999999"; fontsize=12;
      ${box('driver', 'driver', 'clock, sockets, streams')}
      ${box('engine', 'engine', 'SWIM, Lifeguard: no clock, no sockets')}
      ${box('layers', 'layers', 'messages, maps, coordinates, yours')}
      ${box('kernels', 'kernels', 'member table, codec, queue in C++ or TypeScript', native)} }
    ${box('others', 'other members', 'hearsay, Serf, Consul, memberlist', 'fillcolor="#f3f3f3", color="#777777"')}
    "program" -> "cluster"; "cluster" -> "driver" [dir=both, label="  commands, events  "];
    "cluster" -> "kernels" [style=dashed, constraint=false, label="  reads the members in shared memory  "];
    "driver" -> "engine" [dir=both]; "engine" -> "layers" [dir=both]; "engine" -> "kernels";
    "driver" -> "others" [dir=both, label="  UDP, TCP  "] }`;
}

async function detector() {
  const clusters = STATE_MACHINES.map((machine, i) => {
    const stages = new Set(machine.transitions.flatMap(({ from, to }) => [from, to]));
    const nodes = [...stages].map((stage) => {
      if (stage === ANY) return `"${i} ${stage}" [label="any stage", style="rounded,dashed"]`;
      return `"${i} ${stage}" [label="${stage}"${machine.isFinal(stage) ? ', fillcolor="#eceff1", color="#546e7a"' : ''}]`;
    });
    const edges = machine.transitions.map(
      ({ from, event, to }) => `"${i} ${from}" -> "${i} ${to}" [label=" ${event} "]`,
    );
    return `subgraph cluster_${i} { label="${machine.name}"; labelloc=t; fontsize=14; color="#bbbbbb"; ${[...nodes, ...edges].join(';')} }`;
  });
  return `digraph { ${STYLE} rankdir=LR; nodesep=0.25; label="Source: src/core/protocol/detector/transitions.ts"; ${clusters.reverse().join(' ')} }`;
}

async function houseRules() {
  const { outputFiles } = buildSync({
    entryPoints: [join(root, 'test/house/rules.ts')],
    bundle: true,
    write: false,
    format: 'esm',
    platform: 'node',
  });
  return import(`data:text/javascript;base64,${Buffer.from(outputFiles[0].contents).toString('base64')}`);
}

function sources(dir) {
  return readdirSync(join(root, dir), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith('.ts'))
    .map((entry) =>
      relative(root, join(entry.parentPath ?? entry.path, entry.name))
        .split('\\')
        .join('/'),
    );
}

/** What an update does to a member that is known: every combination is put to the rules that the table uses. */
async function memberStates() {
  const edges = new Map();
  const known = 5;
  for (const [from, status] of Object.entries(STATUS)) {
    for (const [update, newStatus] of Object.entries(STATUS)) {
      const accepted = ['lower', 'the same', 'a higher'].filter(
        (_, i) => supersedes(status, known, newStatus, known - 1 + i, 0) === PRECEDENCE.accept,
      );
      if (accepted.length === 0) continue;
      if (from === update) continue;
      const when = accepted
        .map((name) => ({ lower: '<', 'the same': '=', 'a higher': '>' })[name])
        .reverse()
        .join(' or ');
      edges.set(`${from} ${update}`, `${update}, ${when}`);
    }
  }
  const color = { alive: '#2e7d32', suspect: '#b26a00', dead: '#b71c1c', left: '#546e7a' };
  const fill = { alive: '#e6f4e7', suspect: '#fff4dd', dead: '#fbe4e4', left: '#eceff1' };
  const nodes = Object.keys(STATUS).map(
    (name) => `"${name}" [fillcolor="${fill[name]}", color="${color[name]}", label=<<b>${name}</b>>]`,
  );
  const lines = [...edges].map(
    ([key, label]) => `"${key.split(' ')[0]}" -> "${key.split(' ')[1]}" [label="  ${label.replaceAll('>', '&gt;')}  "]`,
  );
  lines.push(
    '"start" [shape=point, width=0.12, color="#444444"]',
    '"start" -> "alive" [label="  first heard of  "]',
    '"suspect" -> "dead" [style=dashed, label="  timer runs out  "]',
  );
  return `digraph { ${STYLE} rankdir=LR; nodesep=0.7; ranksep=1.3; label="What an update about a member changes. > and =: its incarnation against the known one; anything else is ignored. The member itself answers suspect and dead with a higher one.\\lSource: supersedes() in src/core/kernels/js/precedence.ts, asked for every combination (SWIM §4.2, protocol §9)\\l"; ${nodes.join(';')}; ${lines.join(';')} }`;
}

/** Three zones: the members of each talk to each other, and the oldest three talk to the other zones. */
function zones() {
  const names = ['paris', 'rome', 'oslo'];
  const relay = 'fillcolor="#0b5cad", fontcolor=white';
  const parts = names.map((zone) => {
    const nodes = [1, 2, 3, 4, 5, 6].map((i) => `"${zone}-${i}" [${i <= 3 ? relay : ''}]`);
    const inside = [1, 2, 3, 4, 5, 6].map(
      (i) => `"${zone}-${i}" -> "${zone}-${(i % 6) + 1}" [dir=none, color="#9bbfe3"]`,
    );
    return `subgraph cluster_${zone} { label="${zone}"; labelloc=t; style="rounded,filled"; fillcolor="#f6f9fc"; color="#b9c7d6"; fontsize=13; ${[...nodes, ...inside].join('; ')} }`;
  });
  const lines = names.flatMap((zone, i) =>
    [1, 2].map((n) => `"${zone}-${n + 1}" -> "${names[(i + 1) % 3]}-${n}" [dir=both, color="#b3431b", penwidth=1.4]`),
  );
  return `digraph { ${STYLE} layout=fdp; K=0.45; node [margin="0.12,0.05", fontsize=11]; label="Members find failures inside their zone. The three oldest of each zone (dark) tell the other zones."; ${[...parts, ...lines].join('; ')} }`;
}

/** Where the keys A, B and C live with each feature. */
function choosing() {
  const group = (name, title, lines) =>
    `subgraph cluster_${name} { label=<${title}>; labelloc=t; style="rounded,filled"; fillcolor="#f6f9fc"; color="#b9c7d6"; fontsize=12; ${lines.join('; ')} }`;
  const processes = (name, texts) =>
    texts.map((text, i) => `${name}${i} [label=<process ${i + 1}<br/><b>${text}</b>>, margin="0.14,0.1"]`);
  const groups = [
    group('map', '<b>map</b><br/>each process has all keys', [
      ...processes('m', ['A B C', 'A B C', 'A B C']),
      'edge [dir=both]; m0 -> m1 [label=" gossip "]; m0 -> m2; m1 -> m2 [constraint=false]',
    ]),
    group('actors', '<b>shards and actors</b><br/>each key has one owner', [
      ...processes('a', ['A', 'B', 'C']),
      'a0 -> a1 [label=" call for B "]; a0 -> a2 [label=" call for C "]',
      'store [shape=cylinder, style=filled, label="store (actors only)", fillcolor="#fdeee0", color="#b3431b"]',
      'edge [style=dashed]; a1 -> store [label=" commit "]; a2 -> store',
    ]),
    group('singleton', '<b>singleton</b><br/>one process has the job', [
      ...processes('s', ['runs it', 'stands by', 'stands by']),
      'edge [style=dashed]; s0 -> s1 [label=" failover "]; s0 -> s2 [style=invis]',
    ]),
  ];
  return `digraph { ${STYLE} ${groups.join('; ')} }`;
}

/**
 * The graph that the project began with, as written down in docs/diagrams/gossip.mmd (the part of mermaid
 * that it uses).
 */
function gossipOverview() {
  const out = [];
  let clusters = 0;
  for (const raw of readFileSync(join(folder, 'gossip.mmd'), 'utf8').split('\n')) {
    const text = raw.trim();
    const group = /^subgraph "(.*)"$/.exec(text);
    const node = /^(\w+)\[(.*)\]$/.exec(text);
    const edge = /^(\w+) (-->|-\.->) (\w+)$/.exec(text);
    if (group)
      out.push(
        `subgraph cluster${clusters++} { label="${group[1]}"; labelloc=t; style=rounded; color="#999999"; fontsize=12`,
      );
    else if (text === 'end') out.push('}');
    else if (node) out.push(`"${node[1]}" [label=<${node[2].replaceAll('&', '&amp;')}>]`);
    else if (edge) out.push(`"${edge[1]}" -> "${edge[3]}"${edge[2] === '-.->' ? ' [style=dashed]' : ''}`);
    else if (text !== '' && !text.startsWith('graph ') && !text.startsWith('style '))
      throw new Error(`diagrams: gossip.mmd: this line is not understood: ${text}`);
  }
  return `digraph { ${STYLE} label="What gossip does. Source: docs/diagrams/gossip.mmd"; ${out.join('\n')} }`;
}
