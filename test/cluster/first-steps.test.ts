// @module-tag long

import { hostname } from 'node:os';
import { Cluster } from 'hearsay';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Folder, freePort } from '../../scripts/helpers/programs.mjs';
import { programsOf } from '../helpers/documents.ts';
import { HAS_LOOPBACK_RANGE } from '../helpers/loopback.ts';
import { AWAITS_PORTS, freeAddress, holdDefaultPorts } from '../helpers/servers.ts';

const [a, b, c] = ['node-a', 'node-b', 'node-c'] as const;
let folder: Folder;

beforeEach(async () => {
  await holdDefaultPorts();
  folder = new Folder();
  folder.write('node.mjs', programsOf('README.md')['node.mjs'] as string);
}, AWAITS_PORTS.timeout);
afterEach(() => folder.end());

// Other systems have no second loopback address.
it.runIf(HAS_LOOPBACK_RANGE)('two machines with the same host name get different node names', async () => {
  const first = await Cluster.start({ bind: await freeAddress() });
  const { address, name } = first.self;
  const port = address.slice(address.indexOf(':') + 1);
  const second = await Cluster.start({ bind: `127.0.0.2:${port}`, seeds: [address] });
  try {
    expect(name).toBe(`${hostname()}-${port}`);
    expect(second.name).toBe(`${hostname()}-127.0.0.2-${port}`);
    expect(second.members().map((member) => member.name)).toEqual(expect.arrayContaining([name, second.name]));
  } finally {
    await Promise.all([first.stop(), second.stop()]);
  }
});

describe('the first example, copied and pasted into terminals', () => {
  it('the first example shows each node the other one, a failure, and the return of the first node', async () => {
    const first = folder.node(['node.mjs', a]);
    await first.until(`${a} is here`);
    const second = folder.node(['node.mjs', b]);
    await Promise.all([first.until(`${b} is here`), second.until(`${a} is here`)]);
    await first.stop();
    await second.until(`${a} failed`);
    const again = folder.node(['node.mjs', a]);
    await Promise.all([again.until(`${b} is here`), second.until(new RegExp(`${a} failed\n[^]*${a} is here\n`))]);
    for (const { output } of [first, second, again]) expect(output).not.toContain('Warning');
  });

  it('the first example works when all nodes start at the same time', async () => {
    const programs = [a, b, c].map((name) => folder.node(['node.mjs', name]));
    await Promise.all(programs.flatMap((program) => [a, b, c].map((name) => program.until(`${name} is here`))));
  });

  it('the first example works without names: a node is called after its host, and its port if needed', async () => {
    const programs = [folder.node(['node.mjs']), folder.node(['node.mjs'])];
    await Promise.all(programs.map((program) => program.until(' is here\n')));
    const names = programs.map((program) => /^(.*) is here$/m.exec(program.output)?.[1] as string);
    expect(new Set(names).size).toBe(2);
    for (const name of names) expect(name).toMatch(new RegExp(`^${hostname()}(-\\d+)?$`));
    await Promise.all(programs.flatMap((program) => names.map((name) => program.until(`${name} is here`))));
  });
});

it("the README's caller reaches the README's service", async () => {
  for (const [file, text] of Object.entries(programsOf('README.md'))) folder.write(file, text);
  await folder.node(['web.mjs', `${await freePort()}`]).until('offers web');
  const caller = folder.node(['call.mjs']);
  await caller.until('hello from');
  expect(caller.output).toMatch(/^hello from \S+\n/);
});

it("the README's processes hear each other in a room", async () => {
  folder.write('room.mjs', programsOf('README.md')['room.mjs'] as string);
  const both = [folder.node(['room.mjs']), folder.node(['room.mjs'])];
  await Promise.all(both.map((program) => program.until(' says hello\n')));
  expect(new Set(both.map(({ output }) => /^(\S+) says/m.exec(output)?.[1])).size).toBe(2);
});

it("the README's job runs in the worker's process", async () => {
  folder.write('jobs.mjs', programsOf('README.md')['jobs.mjs'] as string);
  const worker = folder.node(['jobs.mjs', 'worker']);
  await folder.node(['jobs.mjs']).until(/^49, says \S+$/m);
  worker.signal('SIGTERM');
  expect(await worker.ended()).toBe(0);
});

it("the README's flag changes in the process that runs already", async () => {
  folder.write('flags.mjs', programsOf('README.md')['flags.mjs'] as string);
  const first = folder.node(['flags.mjs']);
  await first.until('theme is light\n');
  folder.node(['flags.mjs', 'dark']);
  await first.until('theme is dark\n');
  expect(first.output).toBe('theme is light\ntheme is dark\n');
});

it("the README's counter goes on when the process that holds it is stopped", async () => {
  folder.write('count.mjs', programsOf('README.md')['count.mjs'] as string);
  const counts = ({ output }: { readonly output: string }) => (output.match(/(?<=visits: )\d+/g) ?? []).map(Number);
  const first = folder.node(['count.mjs']);
  await first.until('visits: 1\n');
  const second = folder.node(['count.mjs']);
  await second.until('visits: ');
  first.signal('SIGINT');
  await first.ended();
  const last = Math.max(...counts(first), ...counts(second));
  await second.until(`visits: ${last + 2}\n`);
  const all = [...counts(first), ...counts(second)];
  expect(new Set(all).size).toBe(all.length);
});

it("the README's calls go on while instances stop, crash and come back", async () => {
  for (const [file, text] of Object.entries(programsOf('README.md'))) folder.write(file, text);
  const nameOf = ({ output }: { readonly output: string }) => /^(.*) offers web$/m.exec(output)?.[1];
  const first = folder.node(['web.mjs', `${await freePort()}`]);
  await first.until('offers web');
  const second = folder.node(['web.mjs', `${await freePort()}`]);
  await second.until('offers web');
  const names = [first, second].map(nameOf);
  const caller = folder.node(['call.mjs']);
  // A program that comes back has its old name, so only what is written from now on counts.
  const answers = (name: string | undefined, inTurn = 1) =>
    caller.until(new RegExp(`^[^]{${caller.output.length}}[^]*(hello from ${name}\n){${inTurn}}`));
  await Promise.all(names.map((name) => answers(name)));

  await first.stop();
  const third = folder.node(['web.mjs', `${await freePort()}`]);
  await third.until('offers web');
  await answers(nameOf(third));
  second.signal('SIGKILL');
  await answers(nameOf(third), 4);
  expect(caller.output.replace(/^hello from .*\n/gm, '')).toBe('');
});
