// The recipe of docs/recipes.md that keeps the seeds in a table, as printed.
import { expect, onTestFinished, test } from 'vitest';
import { readText } from '../../helpers/files.ts';
import { recipeLoader } from '../../house/recipe-loader.ts';
import { usePostgres } from './server.ts';

const POLL = { timeout: 60_000, interval: 50 };
const database = usePostgres();
const load = recipeLoader();

test('members that start together find each other through a table, and so does one after a crash', async () => {
  const { startFromTable } = await load('table-seeds.ts');
  const pool = database.poolOf();
  onTestFinished(() => pool.end());
  await pool.query(/`(CREATE TABLE hearsay_seeds .*?)`/.exec(readText('docs/recipes.md'))[1]);
  await pool.query("INSERT INTO hearsay_seeds VALUES ('127.0.0.1:1', now() - interval '1 hour')");
  const listed = async () =>
    (await pool.query('SELECT address FROM hearsay_seeds')).rows.map(({ address }) => address).sort();
  const start = async (name: string) => {
    const member = await startFromTable(pool, {
      name,
      bind: '127.0.0.1:0',
      profile: 'lan',
      keys: [Buffer.alloc(32, 7)],
    });
    onTestFinished(() => member.cluster.stop());
    return member;
  };
  const all = await Promise.all(['a', 'b', 'c'].map(start));
  await expect.poll(() => all.map(({ cluster }) => cluster.members().length), POLL).toEqual([3, 3, 3]);
  const [a, b, c] = all.map(({ cluster }) => cluster.self.address);
  expect(await listed()).toEqual([a, b, c].sort());

  await all[0].cluster.shutdown({ close: all[0].withdraw });
  await all[1].cluster.stop();
  expect(await listed()).toEqual([b, c].sort());
  expect((await start('d')).cluster.member('c')?.status).toBe('alive');
});
