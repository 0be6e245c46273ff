import { expect, it } from 'vitest';
import { settingsTable } from '../../scripts/docs/agent.mjs';
import * as table from '../../src/agent/settings/table.ts';
import { readText } from '../helpers/files.ts';

it('docs/internals/agent.md has the settings of the code (node scripts/docs/agent.mjs writes them)', () => {
  const page = readText('docs/internals/agent.md');
  expect(page).toContain(settingsTable(table).join('\n'));
});
