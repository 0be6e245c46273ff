// @module-tag long
// The typical mistakes of beginners, with real processes. Their output must be what the documents show.
import { expect, it } from 'vitest';
import { documentOf, MISTAKES, play } from '../../scripts/docs/transcripts.mjs';
import { WARNING_CODES } from '../../src/core/util/warning-codes.ts';
import { readText } from '../helpers/files.ts';

it.each(Object.entries(MISTAKES))(
  'the transcript of %s is what a program really prints (node scripts/docs/transcripts.mjs writes it)',
  async (code, mistake) => {
    expect(readText(documentOf(code))).toContain((await play(mistake)).join('\n'));
  },
  60_000,
);

it('docs/warnings.md explains exactly the warnings that exist', () => {
  const titles = [...readText('docs/warnings.md').matchAll(/^## (\w+)$/gm)].map(([, title]) => title);
  expect(titles).toEqual(WARNING_CODES);
});
