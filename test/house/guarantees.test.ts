// Each guarantee of docs/guarantees.md is a row of a table, beside the file and title of a test.
import { existsSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

/** The titles of the tests in a file, as they are written there. */
function titlesIn(source: string): string[] {
  return [...source.matchAll(/(?:\b(?:it|test)|\))\(\s*(['"`])((?:\\.|(?!\1).)+)\1,/g)].map(
    ([, , title]) => title ?? '',
  );
}

function complaintsAbout(page: string): string[] {
  const lines = page.slice(page.indexOf('\n## ')).split('\n');
  return lines.flatMap((line) => {
    if (/^(#|$|\| under \||\|---)/.test(line)) return [];
    const [, , sentence, tests] = line.split(/(?:^| )\|(?: |$)/);
    if (sentence === undefined || tests === undefined) return [`not a row of a table: ${line}`];
    const named = [...tests.matchAll(/`(\S+)` "(.+?)"(?:, |$)/g)];
    if (named.length === 0) return [`no test: ${sentence}`];
    return named.flatMap(([, path = '', title = '']) => {
      const file = new URL(`../${path}.test.ts`, import.meta.url);
      return existsSync(file) && titlesIn(readFileSync(file, 'utf8')).includes(title)
        ? []
        : [`${path} has no "${title}"`];
    });
  });
}

it('each sentence of docs/guarantees.md names a test that exists', () => {
  expect(complaintsAbout(readFileSync(new URL('../../docs/guarantees.md', import.meta.url), 'utf8'))).toEqual([]);
});

it('the check finds prose, a missing test and a wrong title', () => {
  const name = (title: string): string => `\`house/guarantees\` "${title}"`;
  const right = name('each sentence of docs/guarantees.md names a test that exists');
  const rows = ['All is well.', '| crash | One. | none |', `| crash | One. | ${name('x')} |`];
  expect(complaintsAbout(['', '## A', ...rows, `| crash | One. | ${right} |`].join('\n'))).toHaveLength(3);
});
