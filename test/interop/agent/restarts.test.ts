// consul-template and Prometheus follow a healthy service through an agent that has no seeds, no data folder, and
// restarts twenty times. Neither may ever lose an instance.
import { Resolver } from 'node:dns/promises';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { freePort, startChild, stopChild } from '../helpers/children.ts';
import { bench } from '../helpers/harness.ts';
import { AgentProcess } from './agent-process.ts';
import { register, startWeb } from './agents-with-services.ts';

const { INTEROP_CONSUL_TEMPLATE: CONSUL_TEMPLATE = '', INTEROP_CONSUL_PROMETHEUS: PROMETHEUS = '' } = process.env;
const { cleanup } = bench();
const RESTARTS = 20;
/**
 * How long the agent is down, in turn. Prometheus retries after 15 s, and so meets an agent that has just started.
 * After 30 s the others no longer try their seed each second.
 */
const DOWN_MS = [0, 14_000, 1000, 14_500, 35_000];
const POLL = { timeout: 90_000, interval: 100 };
const BOTH = 'web-1 web-2';
const TEMPLATE = `render {{ range service "web" }}{{ .Node }} {{ end }}| {{ keyOrDefault "round" "none" }}\n`;

/** Asks until the test ends, and counts each result. */
function follow(ask: () => Promise<string>): Map<string, number> {
  const counts = new Map<string, number>();
  let isOver = false;
  const asking = (async () => {
    while (!isOver) {
      const result = await ask();
      counts.set(result, (counts.get(result) ?? 0) + 1);
      await pause(20);
    }
  })();
  cleanup.add(() => {
    isOver = true;
    return asking;
  });
  return counts;
}

test(`consul-template and Prometheus keep all instances through ${RESTARTS} restarts of their agent`, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-restarts-'));
  cleanup.add(() => rmSync(folder, { recursive: true }));
  const [gossip, http, dns, web] = [await freePort(), await freePort(), await freePort(), await freePort()];
  const places = ['--bind', `127.0.0.1:${gossip}`, '--http', `${http}`, '--dns', `127.0.0.1:${dns}`];
  const start = () => AgentProcess.startWith([`XDG_STATE_HOME=${folder}`], 'first', ...places);
  let first = await start();
  cleanup.add(() => first.stop());

  const others = [];
  for (const name of BOTH.split(' ')) {
    const port = await freePort();
    const process = await AgentProcess.start(name, '--http', `${port}`, '--join', `127.0.0.1:${gossip}`);
    cleanup.add(() => process.stop());
    others.push({ process, url: `http://127.0.0.1:${port}`, Port: (await startWeb(cleanup, name)).port });
  }
  /** A change elsewhere in the cluster, which shows that both programs still follow. */
  const announce = async (round: number) => {
    for (const agent of others) await register(agent, { Name: 'web', Port: agent.Port, Tags: [`${round}`] });
    await fetch(`${others[0].url}/v1/kv/round`, { method: 'PUT', body: `${round}` });
  };
  const health = async () => {
    const answer = await fetch(`http://127.0.0.1:${http}/v1/health/service/web?passing`);
    return answer.ok ? (await answer.json()).map(({ Node }) => Node.Node).join(' ') : `${answer.status}`;
  };
  await announce(0);
  await expect.poll(health, POLL).toBe(BOTH);

  const renders: string[] = [];
  writeFileSync(join(folder, 'web.tpl'), TEMPLATE);
  const retries = ['-consul-retry-attempts=0', '-consul-retry-backoff=50ms', '-consul-retry-max-backoff=50ms'];
  const template = startChild(
    CONSUL_TEMPLATE,
    ['-dry', `-consul-addr=127.0.0.1:${http}`, ...retries, `-template=${folder}/web.tpl:${folder}/web.txt`],
    (line) => line.startsWith('render ') && renders.push(line.slice('render '.length)),
  );
  cleanup.add(() => stopChild(template));

  const discovery = { server: `127.0.0.1:${http}`, refresh_interval: '100ms' };
  const settings = { scrape_configs: [{ job_name: 'web', consul_sd_configs: [discovery] }] };
  writeFileSync(join(folder, 'prometheus.yml'), JSON.stringify(settings));
  const files = [`--config.file=${folder}/prometheus.yml`, `--storage.tsdb.path=${folder}/data`];
  const prometheus = startChild(PROMETHEUS, [...files, `--web.listen-address=127.0.0.1:${web}`], () => {});
  cleanup.add(() => stopChild(prometheus));
  const targets = async (label: string) => {
    const { data } = await (await fetch(`http://127.0.0.1:${web}/api/v1/targets`)).json();
    const values = data.activeTargets.map(({ discoveredLabels }) => discoveredLabels[`__meta_consul_${label}`]);
    return values.sort().join(' ');
  };
  const bothFollow = async (round: number) => {
    await expect.poll(() => renders.at(-1), POLL).toBe(`${BOTH} | ${round}`);
    await expect.poll(() => targets('tags'), POLL).toBe(`,${round}, ,${round},`);
  };
  await bothFollow(0);

  const resolver = new Resolver({ timeout: 200, tries: 1 });
  resolver.setServers([`127.0.0.1:${dns}`]);
  const seen = {
    prometheus: follow(() => targets('node')),
    http: follow(() => health().catch(() => 'down')),
    dns: follow(() =>
      resolver.resolveSrv('web.service.hearsay').then(
        ({ length }) => `${length}`,
        ({ code }) => code,
      ),
    ),
  };
  for (let round = 1; round <= RESTARTS; round++) {
    await first.stop(round % 2 === 1 ? 'SIGTERM' : 'SIGKILL');
    await pause(DOWN_MS[(round - 1) % DOWN_MS.length]);
    first = await start();
    await announce(round);
    await bothFollow(round);
  }

  console.log(`${renders.length} renderings`, seen);
  const unexpected = (counts: Map<string, number>, ...expected: string[]) =>
    [...counts].filter(([result]) => !expected.includes(result));
  expect({
    renders: renders.filter((text) => !text.startsWith(`${BOTH} | `) || text.endsWith('none')),
    prometheus: unexpected(seen.prometheus, BOTH),
    http: unexpected(seen.http, BOTH, 'down', '503'),
    dns: unexpected(seen.dns, '2', 'ECONNREFUSED', 'ETIMEOUT', 'ESERVFAIL'),
  }).toEqual({ renders: [], prometheus: [], http: [], dns: [] });
}, 1_800_000);
