// @module-tag long
// An agent without seeds restarts, and no member looks for it: they have joined it by a command, and it has left.
// `make interop ARGS=restarts` is the long form, with consul-template and Prometheus.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { freePort } from '../../scripts/helpers/programs.mjs';
import { nextEvent, startNode } from '../helpers/clusters.ts';
import { readText } from '../helpers/files.ts';
import { Machine } from './machine.ts';

let machine: Machine;
let bind: string;
beforeEach(async () => {
  machine = new Machine();
  bind = `127.0.0.1:${await freePort()}`;
});
afterEach(() => machine.end());

async function start(...flags: string[]) {
  const program = await machine.agent('first', '--bind', bind, ...flags);
  const url = /dashboard: (http:\S+?)\/?\s/.exec(program.output)?.[1];
  return { program, url };
}

/** Leaves an agent that has run beside `web`, and has ended. */
async function runBesideWeb(end = (program) => program.signal('SIGTERM'), ...flags: string[]) {
  const { program } = await start(...flags);
  const web = await startNode('web', { rejoinIntervalMs: 0 });
  await web.registry().register({ name: 'web', port: 80 });
  await web.join([bind]);
  await program.until(/member joined/);
  await Promise.all([nextEvent(web, 'leave'), end(program), program.ended()]);
  return web;
}

it.each(['in the state folder', 'in its data folder'])('an agent remembers its members %s', async (where) => {
  const flags = where === 'in its data folder' ? ['--data-dir', join(machine.runtime, 'data')] : [];
  await runBesideWeb(undefined, ...flags);
  const { url } = await start(...flags);
  // On a busy machine it may say that it does not know yet.
  let answer: Response;
  do answer = await fetch(`${url}/v1/health/service/web`);
  while (answer.status === 503);
  expect((await answer.json()).map(({ Node }) => Node.Node)).toEqual(['web']);
});

it('an agent does not join an unknown node at the address of a former member', async () => {
  const web = await runBesideWeb();
  const { address } = web.self;
  await web.stop();
  await startNode('stranger', { bind: address });
  expect((await start()).program.output).toContain('alone: ');
});

it('an agent forgets its members at `hearsay leave`', async () => {
  await runBesideWeb(() => machine.run(['leave']));
  expect((await start()).program.output).toContain('alone: ');
});

it('an agent with other seeds does not return to its former cluster', async () => {
  await runBesideWeb();
  expect((await start('--join', `127.0.0.1:${await freePort()}`)).program.output).toContain('alone: ');
});

it('a damaged file of members is set aside, and one of a newer version stays', async () => {
  const folder = join(machine.runtime, 'data');
  mkdirSync(folder);
  const texts = ['{"format":1,"seeds":"","members":7}', '{"format":2}'];
  for (const text of texts) {
    writeFileSync(join(folder, 'members.json'), text);
    const { program } = await start('--data-dir', folder);
    await program.stop();
    expect(program.output).toMatch(/could not be loaded whole|from a newer version/);
  }
  const files = readdirSync(folder).filter((name) => name.startsWith('members.json'));
  expect(files.map((name) => readFileSync(join(folder, name), 'utf8')).sort()).toEqual(texts);
});

// Guarantee release-2
it('an agent returns to the members that release 0.4.0 has saved', async () => {
  const folder = join(machine.runtime, 'data');
  mkdirSync(folder);
  const web = await startNode('web');
  // The recorded port may be taken here.
  const saved = readText('test/released/a49107c7/members.json').replace(/127\.0\.0\.1:\d+/, web.self.address);
  writeFileSync(join(folder, 'members.json'), saved);
  await start('--alone', '--data-dir', folder);
  await expect.poll(() => web.member('first')?.status, { timeout: 60_000 }).toBe('alive');
});
