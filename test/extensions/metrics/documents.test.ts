import { expect, test } from 'vitest';
import { Folder } from '../../../scripts/helpers/programs.mjs';
import { Names } from '../../../src/agent/dns/names.ts';
import { DnsResponder } from '../../../src/agent/dns/responder.ts';
import { Handlers } from '../../../src/agent/handlers/handlers.ts';
import { countRequests, metricsRoutes } from '../../../src/agent/metrics/routes.ts';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { fakeContext } from '../../agent/fake-context.ts';
import { readText } from '../../helpers/files.ts';
import { LONG } from '../../helpers/long.ts';

const namesIn = (text: string): Set<string> => new Set(text.match(/\b(?:hearsay|process)_[a-z_]+\b/g));

/** Names of all metrics that an agent has. */
async function names(): Promise<Set<string>> {
  const sim = new Simulation();
  sim.addNode('a');
  const context = fakeContext(sim.cluster('a'));
  const handlers = new Handlers(context.cluster, context.log, []);
  const server = { domains: ['hearsay'], ttl: 0, server: '127.0.0.1' };
  const dns = new DnsResponder(new Names(context.cluster, context.catalog, { now: () => 0 }), server);
  const agent = { ...context, metricSources: [() => handlers.metrics(), () => dns.metrics()] };
  const route = countRequests(agent, metricsRoutes(agent)).find(({ path }) => path === '/metrics');
  const answer = await route?.handle({} as Parameters<typeof route.handle>[0]);
  return new Set([...String(answer?.body).matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name as string));
}

test('docs/metrics.md explains exactly the metrics that an agent has', async () => {
  expect([...namesIn(readText('docs/metrics.md'))].sort()).toEqual([...(await names())].sort());
});

test.each(['alerts.yml', 'grafana.json'])('%s asks only for metrics that exist', async (file) => {
  const known = await names();
  const asked = [...namesIn(readText(`examples/monitoring/${file}`))].map((name) => name.replace(/_bucket$/, ''));
  expect(asked.length).toBeGreaterThan(1);
  expect(asked.filter((name) => !known.has(name))).toEqual([]);
});

test('each alert fires in a scenario that promtool runs', () => {
  const all = (file, pattern) => new Set([...readText(file).matchAll(pattern)].map(([, name]) => name));
  expect(all('test/interop/agent/prometheus/alerts.test.yml', /alertname: (\w+)\n +exp_alerts:\n +- /g)).toEqual(
    all('examples/monitoring/alerts.yml', /- alert: (\w+)/g),
  );
});

test('the program of docs/metrics.md serves the metrics of its node', LONG, async () => {
  const [, program = ''] = /```js\n(.*?)```/s.exec(readText('docs/metrics.md')) ?? [];
  const folder = new Folder();
  try {
    const onThisMachine = program
      .replace('Cluster.start()', "Cluster.start({ name: 'a', bind: '127.0.0.1:0' })")
      .replace('.listen(9101)', ".listen(0, '127.0.0.1', function () { console.log('port', this.address().port); })");
    folder.write('server.mjs', onThisMachine);
    const server = folder.node(['server.mjs']);
    await server.until(/^port /m);
    const [, port] = /^port (\d+)$/m.exec(server.output) ?? [];
    const answer = await fetch(`http://127.0.0.1:${port}/metrics`);
    expect(answer.headers.get('content-type')).toMatch(/^text\/plain; version=/);
    expect(await answer.text()).toContain('\nhearsay_members{status="alive"} 1\n');
  } finally {
    await folder.end();
  }
});
