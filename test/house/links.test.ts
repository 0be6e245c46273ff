// Links between the documents, and the pages that sources name. package.test.ts checks the packed ones.
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { readText, repoPath } from '../helpers/files.ts';

const withoutCode = (page: string): string => page.replace(/^```.*?^```/gms, '');

function filesIn(folder: string, pattern: RegExp): string[] {
  return readdirSync(repoPath(folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => pattern.test(name))
    .map((name) => join(folder, name));
}

/** The anchors of a page as GitHub makes them: a repeated heading gets -1, -2 and so on. */
function anchorsOf(page: string): string[] {
  const counts = new Map<string, number>();
  const headings = [...withoutCode(page).matchAll(/^#+ (.*)/gm)].map(([, title = '']) => {
    const slug = title
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-');
    const count = counts.get(slug) ?? 0;
    counts.set(slug, count + 1);
    return count === 0 ? slug : `${slug}-${count}`;
  });
  return [...headings, ...[...page.matchAll(/<a id="(.+?)"/g)].map(([, id = '']) => id)];
}

function brokenLinks(path: string, page: string): string[] {
  const links = [...withoutCode(page).matchAll(/(?:(?<!\\)\]\(|\bsrc(?:set)?=")(?![a-z]+:)([^)"\s]+)/g)];
  return links.flatMap(([, link = '']) => {
    const [file = '', anchor] = link.split('#');
    const target = file === '' ? path : join(dirname(path), file);
    const works =
      existsSync(repoPath(target)) && (anchor === undefined || anchorsOf(readText(target)).includes(anchor));
    return works ? [] : [`${path}: ${link}`];
  });
}

test('every link of the manual and the reference leads to an existing file and heading', () => {
  const pages = filesIn('docs', /\.md$/);
  expect(pages.length).toBeGreaterThan(20);
  const all = ['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md', 'examples/chat/README.md', ...pages];
  expect(all.flatMap((path) => brokenLinks(path, readText(path)))).toEqual([]);
});

test('every page that a comment or a message names exists', () => {
  const sources = ['src', 'scripts', 'bench', 'examples'].flatMap((folder) => filesIn(folder, /\.(tsx?|mjs)$/));
  const named = new Set(sources.flatMap((path) => readText(path).match(/\bdocs\/[\w/-]+\.md/g) ?? []));
  expect(named.size).toBeGreaterThan(20);
  expect([...named].filter((page) => !existsSync(repoPath(page)))).toEqual([]);
});

test('the link check finds a missing file, heading and picture', () => {
  const page = '[a](docs/none.md) [b](SECURITY.md#none) <img src="none.png"> [c](SECURITY.md#keys) [d](https://x)';
  expect(brokenLinks('README.md', page)).toHaveLength(3);
});
