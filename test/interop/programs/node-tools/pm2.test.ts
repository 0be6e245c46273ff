import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster } from 'hearsay';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { sweep } from '../../../helpers/sweep.ts';
import { PATIENCE, Project, recipe, TOOLS } from './project.ts';

const project = new Project();
afterAll(() => project.remove());

const [RELOADS, WORKERS, ACTORS] = [sweep(2, 10), 3, 200];

test('reloads of PM2 under load lose no request and no actor, and a crash no actor', { timeout: 900_000 }, async () => {
  const counter = `${recipe('counter.mjs')}cluster.on('message', () => { throw new Error('broken'); });`;
  project.write({ 'counter.mjs': counter, 'ecosystem.config.cjs': recipe('ecosystem.config.cjs') });
  const PM2_HOME = mkdtempSync(join(tmpdir(), 'pm2-'));
  // Without this file, PM2 looks for updates at its first start.
  writeFileSync(join(PM2_HOME, 'touch'), '');
  const env = { PM2_HOME, PM2_DISABLE_VERSION_CHECK: 'true', PM2_NO_INTERACTION: 'true' };
  const pm2 = (...args: string[]) => project.run([join(TOOLS, 'node_modules/pm2/bin/pm2'), ...args], env);
  try {
    await pm2('start', 'ecosystem.config.cjs');
    const caller = await Cluster.start({ name: 'caller', bind: '127.0.0.1:0', seeds: ['127.0.0.1'] });
    onTestFinished(() => caller.stop());
    let left = 0;
    caller.on('leave', () => left++);
    const registry = caller.registry();
    await registry.ready('counter');

    const counts = new Array(ACTORS).fill(0);
    const failures: string[] = [];
    const running = new Map<number, Promise<unknown>>();
    const add = async (key: number) => {
      const response = registry.fetch(`http://counter.service.hearsay/${key}`, { method: 'POST' });
      const answer = await response.then((one) => one.text()).catch((error) => `${error} ${error.cause}`);
      if (answer !== `${counts[key] + 1}`) failures.push(`actor ${key} at ${counts[key]}, ${left} left: ${answer}`);
      counts[key] = Number(answer) || counts[key];
      running.delete(key);
    };
    for (const key of counts.keys()) await add(key);
    const post = async (path: string) =>
      (await registry.fetch(`http://counter.service.hearsay/${path}`, { method: 'POST' })).text();
    const flood = await Promise.all(Array.from({ length: 500 }, () => post('flood')));
    expect(flood.map(Number).sort((a, b) => a - b)).toEqual(flood.map((_, i) => i + 1));
    expect(await post('k'.repeat(1100))).toMatch(/key: expected .*1,?024/);
    let turn = 0;
    const load = setInterval(() => {
      const key = turn++ % ACTORS;
      if (!running.has(key)) running.set(key, add(key));
    }, 20);
    onTestFinished(() => clearInterval(load));
    for (let i = 0; i < RELOADS && failures.length === 0; i++) await pm2('reload', 'ecosystem.config.cjs');
    clearInterval(load);
    await Promise.all(running.values());
    for (const key of counts.keys()) await add(key);

    const { name, startedAt } = caller.members().find(({ isSelf }) => !isSelf);
    await caller.send(name, '');
    const workers = () => caller.members().filter((one) => !one.isSelf && one.startedAt !== startedAt);
    await expect.poll(workers, PATIENCE).toHaveLength(WORKERS);
    await caller.shards('counters').settled();
    for (const key of counts.keys()) await add(key);

    const errors = await pm2('logs', '--nostream', '--err');
    expect(failures, errors).toEqual([]);
    expect(errors).toContain('Error: broken');
    expect(Math.min(...counts)).toBeGreaterThan(RELOADS);
    await expect.poll(() => left, PATIENCE).toBe(RELOADS * WORKERS);
    console.log(`${counts.reduce((a, b) => a + b)} requests`);
  } finally {
    await pm2('kill');
  }
});
