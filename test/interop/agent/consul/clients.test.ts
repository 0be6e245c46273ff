// Programs that were written for Consul use an agent of hearsay: HashiCorp's own client for Go, the npm
// package `consul`, and Prometheus.
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, test } from 'vitest';
import { freePort, runChild, startChild, stopChild } from '../../helpers/children.ts';
import { bench, until } from '../../helpers/harness.ts';
import { register, startAgents, startWeb } from '../agents-with-services.ts';
import { Transcript } from '../transcript.ts';

/** Set by scripts/interop/main.mjs: the Go program, and the folder with the npm package. */
const { INTEROP_CONSUL_GO: GO_CLIENT = '', INTEROP_CONSUL_NPM: NPM_FOLDER = '' } = process.env;
/** A Prometheus that can ask Consul. Empty when it could not be installed here. */
const PROMETHEUS = process.env['INTEROP_CONSUL_PROMETHEUS'] ?? '';
const { cleanup } = bench();
const WITHIN_MS = 40_000;

const page = readFileSync(new URL('../../../../docs/consul.md', import.meta.url), 'utf8');
const transcript = new Transcript();
afterAll(() => transcript.write('consul'));

/** One line of what Prometheus answers to a query. */
interface Sample {
  readonly metric: { readonly member: string };
  readonly value: readonly [seconds: number, value: string];
}

test("HashiCorp's client for Go registers a service, checks it, watches it, and stores a key", async () => {
  const [agent] = await startAgents(cleanup, ['web-1', 'web-2']);
  const { code, stdout } = await runChild(GO_CLIENT, [`${agent?.url}`], WITHIN_MS);
  expect([stdout.trim().split('\n'), code]).toEqual([
    [
      'the agent web-1 sees 2 members',
      'db is registered, and the watch has it since its check passes',
      'a blocking query has waited until db had a warning',
      'the key app/limit has the value 10',
      '501 cas: this needs consensus, which hearsay does not have. Nothing was written.',
      'db is deregistered, and the watch has heard of it',
    ],
    0,
  ]);
  transcript.add('`github.com/hashicorp/consul/api` (Go)', './client http://127.0.0.1:8500', stdout);
});

test('the npm package consul registers a service, checks it, watches it, and stores a key', async () => {
  const [agent] = await startAgents(cleanup, ['web-1']);
  const client = join(NPM_FOLDER, 'client.mjs');
  copyFileSync(fileURLToPath(new URL('client.mjs', import.meta.url)), client);
  const { code, stdout, stderr } = await runChild(process.execPath, [client, `${agent?.url.split(':')[2]}`], WITHIN_MS);
  expect([stdout.trim().split('\n'), stderr, code]).toEqual([
    [
      'the watch has found cache at web-1, port 6379',
      'the key app/colour has the value blue',
      'its check fails, and the watch has heard of it',
      '0 instances are left',
    ],
    '',
    0,
  ]);
  transcript.add('`consul` (npm)', 'node client.mjs 8500', stdout);
});

test.runIf(PROMETHEUS)(
  'Prometheus finds services with consul_sd_configs, and follows crashes',
  async () => {
    const agents = await startAgents(cleanup, ['web-1', 'web-2', 'web-3']);
    const servers = await Promise.all(agents.map((_, i) => startWeb(cleanup, `web-${i + 1}`)));
    for (const [i, agent] of agents.entries()) {
      const port = servers[i]?.port;
      const Check = { HTTP: `http://127.0.0.1:${port}/`, Interval: '1s' };
      await register(agent, { Name: 'web', Port: port, Address: '127.0.0.1', Tags: ['v1'], Check });
    }

    const folder = mkdtempSync(join(tmpdir(), 'hearsay-discovery-'));
    cleanup.add(() => rmSync(folder, { recursive: true }));
    const [, settings = ''] = /```yaml\n(# prometheus\.yml\n.*?)```/s.exec(page) ?? [];
    const here = settings.replace('127.0.0.1:8500', agents[0]?.url.slice('http://'.length) ?? '');
    writeFileSync(join(folder, 'prometheus.yml'), `global: { scrape_interval: 1s }\n${here}`);
    const port = await freePort();
    const places = [`--config.file=${folder}/prometheus.yml`, `--storage.tsdb.path=${folder}/data`];
    const server = startChild(PROMETHEUS, [...places, `--web.listen-address=127.0.0.1:${port}`], () => {});
    cleanup.add(() => stopChild(server));

    /** The members whose instance Prometheus collects from. '' while one of them does not answer it. */
    const collected = async (): Promise<string> => {
      const answer = await fetch(`http://127.0.0.1:${port}/api/v1/query?query=sum(up)by(member)`).catch(
        () => undefined,
      );
      if (!answer?.ok) return '';
      const { data } = (await answer.json()) as { data: { result: Sample[] } };
      if (data.result.some(({ value }) => value[1] !== '1')) return '';
      return data.result
        .map(({ metric }) => metric.member)
        .sort()
        .join(' ');
    };
    transcript.usualPort(9090, port);
    const show = () => transcript.play('Prometheus', "curl -s '127.0.0.1:9090/api/v1/query?query=sum(up)by(member)'");
    await until('it collects from all instances', WITHIN_MS, async () => (await collected()) === 'web-1 web-2 web-3');
    await show();
    servers[1]?.server.close();
    servers[1]?.server.closeAllConnections();
    await until('the crashed instance is gone', WITHIN_MS, async () => (await collected()) === 'web-1 web-3');
    await show();
    await agents[2]?.process.stop('SIGKILL');
    await until('so is that of the crashed member', WITHIN_MS, async () => (await collected()) === 'web-1');
    await show();
  },
  120_000,
);
