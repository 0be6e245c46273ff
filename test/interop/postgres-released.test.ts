// The actors' tables of each release, from test/released.
import { existsSync, readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readTables } from '../../scripts/release/stored-actors.ts';
import { ROOT, readText, repoPath } from '../helpers/files.ts';

const tablesOf = (commit: string): string => repoPath(`test/released/${commit}/actors.sql`);

// Guarantee release-2
test.each(readdirSync(repoPath('test/released')).filter((commit) => existsSync(tablesOf(commit))))(
  'the tables of the actors of release %s open whole, and take further writes',
  async (commit) => {
    const states = await readTables(ROOT, tablesOf(commit), process.env['INTEROP_POSTGRES'] as string);
    expect(states).toEqual(JSON.parse(readText(`test/released/${commit}/actors.expected.json`)));
  },
  300_000,
);
