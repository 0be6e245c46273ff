import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { withReadableAnchors } from '../../scripts/reference/anchors.ts';
import { readText, repoPath } from '../helpers/files.ts';

test.each(readdirSync(repoPath('docs/reference')))('the reference page %s has readable names and anchors', (file) => {
  const page = readText(`docs/reference/${file}`);
  expect(page.match(/__namedParameters|`Owned\b|<a id="[^"]*-\d+"/g)).toBeNull();
});

test('anchors name their owner and avoid earlier headings, and links follow them', () => {
  const heading = (id: string, title: string): string => `<a id="${id}"></a>\n\n${title}\n`;
  const page = (registry: string, method: string, type: string, field: string): string =>
    heading(registry, '### Registry') +
    heading(method, '##### upstream()') +
    heading(type, '### Upstream') +
    `| <a id="${field}"></a> \`name?\` | [a](#${method}) |`;
  const pages = new Map([
    ['a.md', page('registry-1', 'upstream', 'upstream-1', 'property-name-2')],
    ['b.md', '[b](a.md#upstream-1)'],
  ]);
  expect([...withReadableAnchors(pages).values()]).toEqual([
    page('registry', 'registry-upstream', 'upstream-type', 'upstream-name'),
    '[b](a.md#upstream-type)',
  ]);
});
