// Each guarantee of docs/guarantees.md and docs/internals/testing.md is a table row with an id.
// A comment above a test names the id that it checks.
import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { readText } from '../helpers/files.ts';

function problemsOf(page: string, tests: string): string[] {
  const rows = page
    .slice(page.indexOf('\n## '))
    .split('\n')
    .filter((line) => !/^(#|$|\| id \||\|---)/.test(line));
  // A line without an id stands for itself, so no test can name it.
  const ids = rows.map((row) => /^\| ([a-z]+-\d+) \|/.exec(row)?.[1] ?? row);
  const named = [
    ...tests.matchAll(/^ *\/\/ Guarantee (\S+)(?=\n(?: *\/\/.*\n)* *(?:it|test)(?!\.skip\b|\.todo)[.(])/gm),
  ].map(([, id = '']) => id);
  return [
    ...ids.filter((id) => !named.includes(id)).map((id) => `no test: ${id}`),
    ...ids.filter((id, i) => ids.indexOf(id) !== i).map((id) => `used twice: ${id}`),
    ...named.filter((id) => !ids.includes(id)).map((id) => `no guarantee: ${id}`),
  ];
}

const files = readdirSync(new URL('..', import.meta.url), { recursive: true, encoding: 'utf8' }).filter((file) =>
  file.endsWith('.test.ts'),
);
const sourceOf = (file: string): string => readText(`test/${file}`);
const narrow = /^## Narrow guarantees\n[^|]*(.*?)^## /ms.exec(readText('docs/internals/testing.md'))?.[1] ?? '';
const guarantees = readText('docs/guarantees.md') + narrow;
/** Only `make interop` can test these. They need PostgreSQL with a standby, a core of their own, and the git history. */
const INTEROP_ONLY = ['actor-11', 'broadcast-8', 'release-3'];

it('each guarantee has a test, and each id that a test names exists', () => {
  expect(problemsOf(guarantees, files.map(sourceOf).join('\n'))).toEqual([]);
});

it('each guarantee has a test that `make test` runs', () => {
  const short = files
    .filter((file) => !file.startsWith('interop'))
    .map(sourceOf)
    // Vitest would take the tag in this pattern for one of this file, without the brackets.
    .filter((source) => !/^\/\/ @module-ta[g] long$/m.test(source))
    .flatMap((source) => source.split(/(?<!\/\/.*\n)^(?=(?: *\/\/.*\n)* *(?:it|test)[.(])/m))
    .filter((test) => !/\bLONG(_SWEEP)?,/.test(test));
  expect(problemsOf(guarantees, short.join('\n')).sort()).toEqual(INTEROP_ONLY.map((id) => `no test: ${id}`));
});

it('the check finds prose, a missing test, a repeated id and an unknown id', () => {
  const page = '\n## A\nAll is well.\n| a-1 | crash | One. |\n| a-1 | crash | Two. |\n| a-2 | crash | Three. |';
  const tests = "// Guarantee a-1\nit('x');\n// Guarantee a-2\nit.skip('y');\n// Guarantee a-3\nit('z');";
  expect(problemsOf(page, tests)).toEqual([
    'no test: All is well.',
    'no test: a-2',
    'used twice: a-1',
    'no guarantee: a-3',
  ]);
});
