// The recipe for NestJS of docs/recipes.md, as printed, in two processes.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify, stripVTControlCharacters } from 'node:util';
import { Cluster } from 'hearsay';
import { expect, onTestFinished, test } from 'vitest';
import { ROOT, readText, repoPath } from '../../../helpers/files.ts';
import { freePort, stopChild } from '../../helpers/children.ts';

const POLL = { timeout: 120_000, interval: 50 };
const { INTEROP_FRAMEWORKS = '', INTEROP_NEWEST_NODE = '' } = process.env;

test('a mutation at one NestJS process reaches a GraphQL subscription at another', { timeout: 300_000 }, async () => {
  const folder = mkdtempSync(join(INTEROP_FRAMEWORKS, 'nestjs-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  await using seed = await Cluster.start({ name: 'seed', bind: '127.0.0.1:0', profile: 'lan' });
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(ROOT, join(folder, 'node_modules/hearsay'));
  const options = `bind: '127.0.0.1:0', profile: 'lan', name: process.env.PORT, seeds: ['${seed.self.address}']`;
  for (const [, name, code] of readText('docs/recipes.md').matchAll(/```ts\n\/\/ (nest-\S+)\n(.*?)```/gs))
    writeFileSync(join(folder, name), code.replace("seeds: ['127.0.0.1']", options));
  const decorators = { experimentalDecorators: true, emitDecoratorMetadata: true };
  const compilerOptions = { ...decorators, strict: true, module: 'nodenext', target: 'es2022', skipLibCheck: true };
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  const compiled = promisify(execFile)(process.execPath, [repoPath('node_modules/typescript/bin/tsc'), '-p', folder]);
  expect(await compiled.catch((error) => error)).toMatchObject({ stdout: '' });

  const start = async () => {
    const port = await freePort();
    const child = spawn(INTEROP_NEWEST_NODE, ['nest-main.js'], {
      cwd: folder,
      env: { ...process.env, PORT: `${port}` },
    });
    onTestFinished(() => stopChild(child));
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
    await expect.poll(() => output, POLL).toMatch(/cluster started.*successfully started/s);
    // Each call of the logger is one entry on one line, with its text before its fields.
    const entries = stripVTControlCharacters(output).match(/(?<=\[hearsay\] ).*/g);
    expect(entries?.filter((entry) => !/^\w.* \{.*\}$/.test(entry))).toEqual([]);
    const post = (text: string, room = '17') =>
      fetch(`http://127.0.0.1:${port}/graphql`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ query: `mutation { post(room: "${room}", text: "${text}") }` }),
      }).then((response) => response.json());
    await expect.poll(() => post('for nobody').catch(String), POLL).toEqual({ data: { post: true } });
    return { port, child, post };
  };
  const [a, b] = await Promise.all([start(), start()]);
  const subscribers = async (): Promise<number> => {
    const reports = await seed.admin.programs([`${b.port}`]);
    return reports.get(`${b.port}`)?.topics[0]?.subscribers ?? 0;
  };

  const require = createRequire(join(folder, 'tsconfig.json'));
  const client = require('graphql-ws').createClient({
    url: `ws://127.0.0.1:${b.port}/graphql`,
    webSocketImpl: require('ws'),
    retryAttempts: 0,
  });
  const heard: unknown[] = [];
  const sink = {
    next: ({ data }) => heard.push(data.posted.text),
    error: ({ code }) => heard.push(code),
    complete() {},
  };
  const subscribe = (room = '17') =>
    client.subscribe({ query: `subscription { posted(room: "${room}") { text } }` }, sink);
  const unsubscribe = subscribe();
  await expect.poll(() => a.post('early').then(() => heard), POLL).toContain('early');
  await a.post('hello');
  await expect.poll(() => heard.at(-1), POLL).toBe('hello');
  unsubscribe();
  await expect.poll(subscribers, POLL).toBe(0);
  const room = '€'.repeat(1100);
  subscribe(room);
  await expect.poll(() => a.post('long', room).then(() => heard), POLL).toContain('long');
  await a.post('stray', `${room}2`);
  const flood = Array.from({ length: 500 }, (_, i) => `${i}`);
  await Promise.all(flood.map((text) => a.post(text, room)));
  await expect.poll(() => heard.filter((text) => /^\d+$|stray/.test(`${text}`)).sort(), POLL).toEqual(flood.sort());

  b.child.kill('SIGTERM');
  expect(await once(b.child, 'exit')).toEqual([0, null]);
  await expect.poll(() => [heard.at(-1), seed.member(`${b.port}`)?.status], POLL).toEqual([1001, 'left']);
});
