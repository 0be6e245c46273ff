// Biome checks every file. Its exceptions are the files that predate this rule, and the list only shrinks.
import { existsSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const EXCEPTIONS_MAX = 75;
const root = new URL('../../', import.meta.url);
const { includes } = JSON.parse(readFileSync(new URL('biome.json', root), 'utf8')).files as { includes: string[] };

it('biome checks every kind of script in every folder', () => {
  expect(includes).toEqual(
    expect.arrayContaining(['ts', 'tsx', 'mts', 'js', 'mjs', 'cjs'].map((end) => `**/*.${end}`)),
  );
});

it('the exceptions of biome are single files that exist, and there are no new ones', () => {
  const exceptions = includes.filter((one) => one.startsWith('!') && one !== '!package-lock.json');
  expect(exceptions.filter((one) => !/\.\w+$/.test(one) || !existsSync(new URL(one.slice(1), root)))).toEqual([]);
  expect(exceptions.length).toBeLessThanOrEqual(EXCEPTIONS_MAX);
});
