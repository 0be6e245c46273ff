// `make bench NAME=name`: all measurements. With ARGS=--write, those with a published table write it.
import { fileURLToPath } from 'node:url';
import { type NamedCommands, runNamed } from '../scripts/helpers/named-commands.ts';

const RUN = 'scripts/run';
const WITH_GC = `NODE_OPTIONS=--expose-gc ${RUN}`;
const LARGE = `${RUN} --max-old-space-size=16384 --max-semi-space-size=128`;
/** Installs the clients of Redis and NATS. */
const CLIENTS =
  'cmp -s bench/pubsub/clients.json out/pubsub/installed.json || { mkdir -p out/pubsub; ' +
  'cp bench/pubsub/clients.json out/pubsub/package.json; ' +
  'npm install --prefix out/pubsub --no-audit --no-fund --loglevel=error; ' +
  'cp bench/pubsub/clients.json out/pubsub/installed.json; };';

const prepare = (suite: string): string => `${RUN} scripts/interop/main.mjs --prepare ${suite};`;

export const BENCHMARKS: NamedCommands = {
  engine: ['a program, the engine and the kernels beside alternatives (BENCH=name picks)', `${RUN} bench/main.mjs`],

  // On sockets.
  growth: ['each feature at a usual size and at ten times that (3 minutes; Linux)', `${RUN} bench/growth/main.ts`],
  detection: ['5 to 10,000 members beside memberlist (30 minutes; needs Go)', `${RUN} bench/fast/detection.ts`],
  forming: ['250 to 1,000 members start at once (4 minutes; needs Go)', `${RUN} bench/services/forming.ts`],
  services: ['the founding scenario (ARGS="--instances 100")', `${RUN} bench/services/founding-sockets.ts`],
  'discovery-speed': [
    'the agent beside Consul, and registry.fetch beside fetch (3 minutes)',
    `${prepare('ecosystem')} ${RUN} bench/discovery/main.ts`,
  ],
  'map-speed': ['maps beside Redis (3 minutes; needs redis-server)', `${CLIENTS} ${RUN} bench/state/speed.ts`],
  'many-maps': ['two members with 10 to 1,000 maps (4 minutes)', `${RUN} --expose-gc bench/state/many-maps.ts`],
  pubsub: ['topics beside Redis and NATS (7 minutes; needs both servers)', `${CLIENTS} ${RUN} bench/pubsub/main.ts`],
  subscriptions: ['the cost of many subscriptions', `${RUN} --expose-gc bench/pubsub/subscriptions.ts`],
  isolation: ['what one slow receiver does to the others (4 minutes; Linux)', `${RUN} bench/pubsub/isolation.ts`],
  'socket-io': [
    'the adapter beside that for Redis (5 minutes; needs redis-server)',
    `${prepare('adapters')} ${RUN} bench/socket-io.ts`,
  ],
  calls: ['calls to another process beside undici (90 s)', `${RUN} bench/calls/main.ts`],
  jobs: ['jobs beside NATS (3 minutes; needs nats-server)', `${CLIENTS} ${WITH_GC} bench/jobs/main.ts`],
  actors: ['durable actors beside plain UPDATEs (2 minutes)', `${prepare('postgres')} ${WITH_GC} bench/actors.ts`],
  alarms: ['the lateness of alarms on PostgreSQL (3 minutes)', `${prepare('postgres')} ${WITH_GC} bench/alarms.ts`],
  picture: ['draws the picture of docs/loadtest.md', `${RUN} scripts/diagrams/loadtest.ts`],
  release: ['frequent calls beside the last release', `${RUN} bench/release/main.ts`],

  // In virtual time.
  papers: ['published figures beside ours (PAPER=name picks)', `${RUN} bench/papers/main.mjs`],
  fast: ['the fast profile, simulated (ARGS="--nodes 1000 --part targets")', `${RUN} bench/fast/experiments.mjs`],
  changes: ['packets and time for each kind of change, simulated (10 minutes)', `${LARGE} bench/fast/changes.ts`],
  founding: ['the founding scenario, simulated (ARGS="--members 150")', `${LARGE} bench/services/founding.ts`],
  zones: ['three zones and their WAN links, simulated (5 minutes)', `${RUN} bench/zones/main.mjs`],
  overlay: ['broadcasts to 10,000 members, simulated (10 minutes)', `${RUN} bench/overlay/main.mjs`],
  leaves: ['100,000 simulated leaves, and 2,000 on sockets (10 minutes)', `${LARGE} bench/leaves/main.mjs`],
  'delta-bytes': ['the bytes of one push-pull among 10,000 members', `${RUN} bench/cluster/delta-bytes.mjs`],
  maps: ['maps over a simulated week (8 minutes; ARGS="--days 1")', `${RUN} --expose-gc bench/state/over-time.ts`],
  strategies: ['the strategies that reconcile maps, by size and difference', `${RUN} bench/state/strategies.mjs`],
  'shards-day': ['a simulated day of actors with deploys (5 minutes)', `${RUN} --expose-gc bench/shards-day.ts`],
};

if (process.argv[1] === fileURLToPath(import.meta.url)) runNamed('bench', BENCHMARKS);
