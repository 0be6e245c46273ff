import { expect, it } from 'vitest';
import { tuningTable } from '../../scripts/docs/tuning-table.mjs';
import { readText } from '../helpers/files.ts';

it('docs/tuning.md has the values of the code (node scripts/docs/tuning-table.mjs writes them)', () => {
  const page = readText('docs/tuning.md');
  expect(page).toContain(tuningTable().join('\n'));
});
