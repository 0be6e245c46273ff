import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { testFolder } from '../../../helpers/folders.ts';
import { freePort, runChild, startChild, stopChild } from '../../helpers/children.ts';
import { bench, until } from '../../helpers/harness.ts';
import { AgentProcess } from '../agent-process.ts';

/** Set by scripts/interop/main.mjs: the folder with Debian's prometheus and promtool. */
const PROMETHEUS = process.env['INTEROP_PROMETHEUS'] ?? '';
const { cleanup } = bench();

const promtool = (...args: string[]) => runChild(join(PROMETHEUS, 'promtool'), args, 20_000);
const file = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

test('a Prometheus server collects what two agents see', async () => {
  const [gossip, first, second, web] = await Promise.all([freePort(), freePort(), freePort(), freePort()]);
  const a = await AgentProcess.start('a', '--bind', `127.0.0.1:${gossip}`, '--http', 'off', '--metrics', `${first}`);
  cleanup.add(() => a.stop());
  const b = await AgentProcess.start('b', '--join', `127.0.0.1:${gossip}`, '--http', 'off', '--metrics', `${second}`);
  cleanup.add(() => b.stop());

  const folder = mkdtempSync(join(tmpdir(), 'hearsay-prometheus-'));
  cleanup.add(() => rmSync(folder, { recursive: true }));
  const settings = {
    global: { scrape_interval: '1s' },
    rule_files: [file('../../../../examples/monitoring/alerts.yml')],
    scrape_configs: [{ job_name: 'web', static_configs: [{ targets: [`127.0.0.1:${first}`, `127.0.0.1:${second}`] }] }],
  };
  // JSON is YAML, too.
  writeFileSync(join(folder, 'prometheus.yml'), JSON.stringify(settings));
  const args = [`--config.file=${folder}/prometheus.yml`, `--storage.tsdb.path=${folder}/data`];
  const server = startChild(
    join(PROMETHEUS, 'prometheus'),
    [...args, `--web.listen-address=127.0.0.1:${web}`],
    () => {},
  );
  cleanup.add(() => stopChild(server));

  const query = `http://127.0.0.1:${web}/api/v1/query?query=${encodeURIComponent('hearsay_members{status="alive"}')}`;
  await until('both agents say that two members are alive', 30_000, async () => {
    const answer = await fetch(query).catch(() => undefined);
    if (!answer?.ok) return false;
    const { data } = (await answer.json()) as { data: { result: { value: [number, string] }[] } };
    return data.result.length === 2 && data.result.every(({ value }) => value[1] === '2');
  });
  const checked = await runChild(
    'sh',
    ['-c', `curl -s http://127.0.0.1:${first}/metrics | ${join(PROMETHEUS, 'promtool')} check metrics`],
    20_000,
  );
  expect(checked).toEqual({ code: 0, stdout: '', stderr: '' });
});

test('the alerts that hearsay ships fire when they should', async () => {
  expect(await promtool('check', 'rules', file('../../../../examples/monitoring/alerts.yml'))).toMatchObject({
    code: 0,
  });
  const { code, stdout, stderr } = await promtool('test', 'rules', file('alerts.test.yml'));
  expect([code, stderr, stdout]).toEqual([0, '', expect.stringContaining('SUCCESS')]);
});

/** Eight hosts are replaced, one every `stepS`. Each is scraped once a minute, at an offset of its own. */
function rollingDeploy(stepS: number) {
  const [hosts, beginS, endS] = [8, 300, 1200];
  const startS = (i) => (i < hosts ? 0 : beginS + (i - hosts) * stepS);
  const stopS = (i) => (i < hosts ? beginS + (i + 0.5) * stepS : endS);
  const all = Array.from({ length: 2 * hosts }, (_, i) => i);
  const aliveAt = (s) => all.filter((i) => startS(i) <= s && s < stopS(i));
  const metrics = {
    hearsay_members_checksum: (alive) => alive.reduce((sum, i) => sum + 2 ** i, 0),
    hearsay_shards_expected: () => 72,
    hearsay_shards_open: (alive) => 72 / alive.length,
  };
  const input_series = all.flatMap((i) =>
    Object.entries(metrics).map(([metric, measure]) => {
      const sampleAt = (s) => {
        if (s % 60 !== (i * 25) % 60 || s < startS(i)) return '_';
        return s < stopS(i) ? measure(aliveAt(s)) : 'stale';
      };
      const values = Array.from({ length: endS / 5 }, (_, n) => sampleAt(5 * n)).join(' ');
      return { series: `${metric}{job="web",instance="${i}",name="carts"}`, values };
    }),
  );
  const alert_rule_test = Array.from({ length: endS / 60 }, (_, minute) =>
    ['HearsayMembersDisagree', 'HearsayShardsUnavailable'].map((alertname) => ({ eval_time: `${minute}m`, alertname })),
  ).flat();
  return { interval: '5s', input_series, alert_rule_test };
}

test('no alert fires in a faultless rolling deploy', async () => {
  const path = join(testFolder(), 'deploy.yml');
  const rule_files = [file('../../../../examples/monitoring/alerts.yml')];
  writeFileSync(path, JSON.stringify({ rule_files, tests: [20, 30, 45, 60, 90].map(rollingDeploy) }));
  const { code, stdout, stderr } = await promtool('test', 'rules', path);
  expect([code, stderr, stdout]).toEqual([0, '', expect.stringContaining('SUCCESS')]);
});
