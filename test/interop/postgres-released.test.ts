// The actors' tables of each release, from test/released.
import { existsSync, readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readTables } from '../../scripts/release/stored-actors.ts';
import { ROOT, readText, repoPath } from '../helpers/files.ts';

const tablesOf = (kind: string, commit: string): string => repoPath(`test/released/${commit}/${kind}.sql`);
const RECORDED = readdirSync(repoPath('test/released'))
  .flatMap((commit) => [
    ['actors', commit],
    ['alarms', commit],
  ])
  .filter(([kind, commit]) => existsSync(tablesOf(kind, commit)));

// Guarantee release-2
test.each(RECORDED)(
  'the tables of the %s of release %s open whole, and take further writes',
  async (kind, commit) => {
    const states = await readTables(
      ROOT,
      tablesOf(kind, commit),
      process.env['INTEROP_POSTGRES'] as string,
      kind === 'alarms',
    );
    expect(states).toEqual(JSON.parse(readText(`test/released/${commit}/${kind}.expected.json`)));
  },
  300_000,
);
