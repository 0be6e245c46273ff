// The actors' tables of each release, from test/released.
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, test } from 'vitest';
import { postgresProgram } from '../../../scripts/helpers/postgres.ts';
import { readDatabase } from '../../../scripts/release/stored-actors.ts';
import { ROOT, readText, repoPath } from '../../helpers/files.ts';
import { FOREIGN_KEY, usePostgres } from './server.ts';

const tablesOf = (kind: string, commit: string): string => repoPath(`test/released/${commit}/${kind}.sql`);
const RECORDED = readdirSync(repoPath('test/released'))
  .flatMap((commit) => [
    ['actors', commit],
    ['alarms', commit],
  ])
  .filter(([kind, commit]) => existsSync(tablesOf(kind, commit)));

const TABLES = ['sets', 'tokens', 'states', 'alarms'].map((name) => `hearsay_actor_${name}_v1`);
const PSQL = ['-Xq', '--set=ON_ERROR_STOP=1'];

const database = usePostgres();
const folder = mkdtempSync(join(tmpdir(), 'hearsay-dumps-'));
afterAll(() => rmSync(folder, { recursive: true }));

/** Loads the recorded tables into a new database, and dumps them before any host has run. */
async function load(name: string, kind: string, commit: string) {
  const url = await database.create(name);
  const pool = database.poolOf(url);
  const run = (program, ...args) => promisify(execFile)(postgresProgram(program), [`--dbname=${url}`, ...args]);
  const [archive, script] = [join(folder, `${name}.dump`), join(folder, `${name}.sql`)];
  await run('psql', ...PSQL, '-f', tablesOf(kind, commit));
  const dump = async () => {
    await run('pg_dump', '-Fc', '-f', archive);
    await run('pg_dump', '--clean', '-f', script);
  };
  await dump();
  const tables = TABLES.slice(0, kind === 'alarms' ? 4 : 3);
  const truncate = () => pool.query(tables.map((table) => `TRUNCATE ${table}`).join(';'));
  const rowsOf = async (table) => (await pool.query(`SELECT * FROM ${table} AS row ORDER BY row`)).rows;
  return {
    pool,
    dumpAgain: dump,
    expected: JSON.parse(readText(`test/released/${kind}.expected.json`)),
    runHost: () => readDatabase(ROOT, pool, kind === 'alarms'),
    rows: () => Promise.all(tables.map(rowsOf)),
    restores: {
      clean: () => run('pg_restore', '--clean', archive),
      'one transaction': () => run('pg_restore', '--clean', '--single-transaction', archive),
      parallel: () => run('pg_restore', '--clean', '--if-exists', '--jobs=2', archive),
      'data only': () => truncate().then(() => run('pg_restore', '--data-only', archive)),
      psql: () => run('psql', ...PSQL, '-f', script),
    },
  };
}

// Guarantee release-2
test.concurrent.for([...RECORDED, ['alarms', 'a49107c7', 'tied']])(
  'the %s of release %s open whole, take further writes, and come back from each kind of dump (%#)',
  { timeout: 300_000 },
  async ([kind, commit, tied = ''], { expect }) => {
    const { pool, expected, runHost, rows, restores } = await load(`${kind}_${commit}${tied}`, kind, commit);
    const dumped = await rows();
    // A host of 0.5.0 has run since the dump.
    if (tied) await pool.query(FOREIGN_KEY);
    for (const [way, restore] of Object.entries(restores)) {
      expect(await runHost()).toEqual(expected);
      await restore();
      expect(await rows(), way).toEqual(dumped);
    }
  },
);

test('tables on which this version has run come back from each kind of dump', { timeout: 300_000 }, async ({
  expect,
}) => {
  const { runHost, dumpAgain, rows, restores } = await load('current', 'alarms', 'd50a9075');
  await runHost();
  await dumpAgain();
  const dumped = await rows();
  for (const [way, restore] of Object.entries(restores)) {
    await runHost();
    await restore();
    expect(await rows(), way).toEqual(dumped);
  }
});
