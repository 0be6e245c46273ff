// Writes what the agent can be asked over HTTP: docs/openapi.json.
//
//   scripts/run scripts/docs/openapi.mjs
//
// test/agent/api/openapi.test.ts compares the document with what an agent serves.
import { writeFileSync } from 'node:fs';
import { Cluster } from '../../dist/esm/index.js';
import { routesOf } from '../../src/agent/api/routes.ts';
import { Catalog } from '../../src/agent/services/catalog.ts';
import { View } from '../../src/agent/view/view.ts';
import { systemClock } from '../../src/cluster/bridge/system-clock.ts';

const cluster = await Cluster.start({ name: 'docs', bind: '127.0.0.1:0' });
const agent = {
  cluster,
  catalog: new Catalog(cluster),
  shards: { all: [] },
  services: { follow: () => undefined, followOutputs: () => undefined },
  kv: { follow: () => undefined },
  settings: {},
  version: '',
  metricSources: [],
};
const clock = systemClock(true);
const routes = routesOf(agent, new View(agent, clock), clock);
const { body } = await routes.find(({ path }) => path === '/v1/openapi.json').handle({});
writeFileSync(new URL('../../docs/openapi.json', import.meta.url), `${JSON.stringify(JSON.parse(body), null, 2)}\n`);
await cluster.stop();
