// The tables that killed hosts of each release have left, from test/released. Each alarm's handler was running.
import { execFileSync } from 'node:child_process';
import { Cluster } from 'hearsay';
import { actors, postgresStore } from 'hearsay/actors';
import { test } from 'vitest';
import { postgresProgram } from '../../../scripts/helpers/postgres.ts';
import { repoPath } from '../../helpers/files.ts';
import { runUntilKilled } from './killed-host.ts';
import { usePostgres } from './server.ts';

const database = usePostgres();
/** Makes all alarms due, whatever the clock says. Multiples of 32 s keep the marks in the milliseconds. */
const MAKE_DUE = `UPDATE hearsay_actor_alarms_v1 SET at = at - shift, due_at = due_at - shift
  FROM (SELECT (max(due_at) - $1 + 64000) / 32000 * 32000 AS shift FROM hearsay_actor_alarms_v1) AS latest`;
const CRASH_ROWS = `SELECT * FROM hearsay_actor_states_v1 WHERE name LIKE 'hearsay.crashes:%' ORDER BY key`;

// Guarantees actor-10, release-2
test.concurrent.for([
  // The jitter of eight of its retries looks like a count of crashes.
  { file: '98bc2e88/crashed', keys: 200, crashRows: 0 },
  { file: 'd50a9075/crashed', keys: 20, crashRows: 0 },
  { file: '037b54c1/crashed', keys: 20, crashRows: 0 },
  { file: '037b54c1/crashed-twice', keys: 20, crashRows: 20 },
])(
  'all alarms of $file run, and see attempt 2',
  { timeout: 300_000 },
  async ({ file, keys, crashRows }, { expect }) => {
    const url = await database.create(`of_${file.replace(/\W/g, '_')}`);
    const dump = repoPath(`test/released/${file}.sql`);
    execFileSync(postgresProgram('psql'), ['-Xq', '--set=ON_ERROR_STOP=1', `--file=${dump}`, url]);
    const pool = database.poolOf(url);
    await pool.query(MAKE_DUE, [Date.now()]);
    const { rows } = await pool.query(CRASH_ROWS);
    expect(rows).toHaveLength(crashRows);

    expect(await runUntilKilled({ Cluster, actors, postgresStore }, pool, { keys, alarm() {} })).toEqual([2]);
    expect((await pool.query(CRASH_ROWS)).rows).toEqual(rows);
    expect((await pool.query(`SELECT FROM pg_constraint WHERE contype = 'f'`)).rowCount).toBe(0);
  },
);
