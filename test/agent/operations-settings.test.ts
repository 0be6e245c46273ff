import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readSettings } from '../../src/agent/settings/read.ts';
import { allSettings, flagOf, variableOf } from '../../src/agent/settings/table.ts';

const read = (flags: object, env: Record<string, string> = {}) =>
  readSettings({ flags: flags as Record<string, unknown>, env, files: [] });

test('a wrong handler, source or address is named, and what was expected in its place', () => {
  const { problems } = read({
    handlers: ['run.sh', 'member-joined=x'],
    join: ['10.0.0.1', 'k8s='],
    metrics: '1:99999',
  });
  expect(problems).toEqual([
    expect.stringMatching(/^--join: expected an address .*, dns\+host, .*, got "k8s="$/),
    expect.stringMatching(/^--metrics: expected "host:port", .*, got "1:99999"$/),
    expect.stringMatching(/^--handler: expected .* member-join, .*, got "member-joined …"$/),
  ]);
});

test('a variable has one handler on each line, since commas are a part of them', () => {
  const { values, problems } = read({}, { HEARSAY_HANDLERS: 'member-join,member-leave=a.sh\nuser=b.sh\n' });
  expect([values.handlers, problems]).toEqual([['member-join,member-leave=a.sh', 'user=b.sh'], []]);
});

test('everybody may read metrics at a port, at a host with a port, and at all addresses', () => {
  for (const metrics of ['9101', ':9101', '10.0.0.1:9101', '[::1]:9101'])
    expect(read({ metrics }).problems).toEqual([]);
});

test('the files and documents for deployment name only settings that exist', () => {
  const examples = new URL('../../examples/deploy/', import.meta.url);
  const documents = ['deploy.md', 'metrics.md'].map((file) => new URL(`../../docs/${file}`, import.meta.url));
  const files = [...readdirSync(examples).map((file) => new URL(file, examples)), ...documents];
  const texts = files.map((file) => readFileSync(file, 'utf8')).join('\n');
  const known = allSettings().flatMap(([name]) => [flagOf(name), variableOf(name)]);
  const flags = [...texts.matchAll(/hearsay agent.*?(--[a-z-]+)|`(--[a-z-]+)/g)].map(([, one, other]) => one ?? other);
  const named = new Set([...flags, ...(texts.match(/HEARSAY_[A-Z_]+/g) ?? [])]);
  expect(named.size).toBeGreaterThan(7);
  expect([...named].filter((name) => !known.includes(name))).toEqual([]);
});
