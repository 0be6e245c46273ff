// A program with Spring Cloud Consul uses an agent of hearsay.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { testFolder } from '../../../helpers/folders.ts';
import { freePort, runChild, startChild, stopChild } from '../../helpers/children.ts';
import { EventLog } from '../../helpers/event-log.ts';
import { bench } from '../../helpers/harness.ts';
import { startAgents } from '../agents-with-services.ts';

const SOURCE = fileURLToPath(new URL('Shop.java', import.meta.url));
const TOKEN = 'a-token-for-this-test';
const { cleanup } = bench();
const eventually = (read) => expect.poll(read, { timeout: 60_000, interval: 200 });

test.each([
  [4, 'without'],
  [4, 'with'],
  [5, 'without'],
  [5, 'with'],
])(
  'Spring Cloud Consul %i registers, discovers and refreshes its configuration, %s tokens',
  async (major, tokens) => {
    const folder = testFolder();
    const hasTokens = tokens === 'with';
    writeFileSync(join(folder, 'tokens'), TOKEN);
    const flags = hasTokens ? ['--http-tokens', join(folder, 'tokens')] : [];
    const [agent] = await startAgents(cleanup, ['a'], '--log-level', 'debug', ...flags);
    const ask = (path, init = {}) =>
      fetch(`${agent.url}/v1/${path}`, { headers: { 'x-consul-token': TOKEN }, ...init });
    const put = (path, body) => ask(path, { method: 'PUT', body });
    await put('kv/config/shop/greeting', 'hello');
    await put('agent/service/register', JSON.stringify({ Name: 'stock', Port: 81 }));

    // scripts/interop/main.mjs sets the folder with the libraries.
    const classes = `${process.env[`INTEROP_SPRING_${major}`]}/*:${folder}`;
    expect(await runChild('javac', ['-proc:none', '-cp', classes, '-d', folder, SOURCE], 120_000)).toMatchObject({
      code: 0,
    });
    const port = await freePort();
    const properties = {
      'server.address': '127.0.0.1',
      'server.port': port,
      'spring.application.name': 'shop',
      'spring.config.import': 'consul:',
      'spring.cloud.consul.host': '127.0.0.1',
      'spring.cloud.consul.port': new URL(agent.url).port,
      'spring.cloud.consul.discovery.hostname': '127.0.0.1',
      'spring.cloud.consul.discovery.health-check-interval': '1s',
      ...(hasTokens && { 'spring.cloud.consul.token': TOKEN, 'management.health.consul.enabled': false }),
    };
    const log = new EventLog<string>('Spring');
    const args = Object.entries(properties).map(([name, value]) => `--${name}=${value}`);
    const shop = startChild('java', ['-XX:TieredStopAtLevel=1', '-cp', classes, 'shop.Shop', ...args], (line) =>
      log.push(line),
    );
    cleanup.add(() => stopChild(shop));
    await log.wait('start', (line) => line.includes('Started Shop'), 120_000);

    const shown = async (path) => (await fetch(`http://127.0.0.1:${port}/${path}`)).text();
    const passing = async () =>
      (await (await ask('health/service/shop?passing')).json()).map(({ Service }) => Service.Port);
    await eventually(passing).toEqual([port]);
    expect([await shown('stock'), await shown('greeting')]).toEqual(['[81]', 'hello']);
    await put('kv/config/shop/greeting', 'good evening');
    await eventually(() => shown('greeting')).toBe('good evening');
    expect(log.filter((line) => / ERROR |\b401\b.*token/.test(line))).toEqual([]);

    await stopChild(shop, 'SIGTERM');
    expect(Object.keys(await (await ask('agent/services')).json())).toEqual(['stock']);
    expect(agent.process.log.filter((line) => line.includes(TOKEN))).toEqual([]);
  },
  300_000,
);
