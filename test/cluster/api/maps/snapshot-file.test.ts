// @module-tag long
// Snapshots of replicated maps on full disks, and beside files and links of other programs.
import { execFile } from 'node:child_process';
import { readdir, readFile, rm, stat, symlink, truncate, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ClusterMap } from 'hearsay';
import { beforeEach, describe, expect, it } from 'vitest';
import { startNode } from '../../../helpers/clusters.ts';
import { repoPath } from '../../../helpers/files.ts';
import { testFolder } from '../../../helpers/folders.ts';

const run = promisify(execFile);
const LIMIT_BYTES = 64 * 1024;
const HOUR_S = 3600;

let directory = '';
beforeEach(() => {
  directory = testFolder();
});

const text = (value: Uint8Array | undefined): string | undefined => value && Buffer.from(value).toString();

async function filledMap(name: string): Promise<ClusterMap> {
  const map = (await startNode(name)).map('m');
  for (let i = 0; i < 500; i++) map.set(`${name} ${i}`, 'x'.repeat(400));
  return map;
}

describe('a snapshot', () => {
  it.runIf(process.platform !== 'win32')(
    'a snapshot that does not fit on the disk fails, and the old one stays',
    async () => {
      const file = join(directory, 'm.map');
      const script = repoPath('test/helpers/full-disk.mjs');
      // sh counts in blocks of 512 bytes.
      const command = `ulimit -f ${LIMIT_BYTES / 512}; exec "$0" "$@"`;
      const { stdout } = await run('sh', ['-c', command, process.execPath, script, file, `${LIMIT_BYTES}`]);
      const { small, outcome } = JSON.parse(stdout) as { small: number; outcome: string };
      const map = (await startNode('reader')).map('m');
      await map.restore(file);
      expect([outcome, text(map.get('count'))]).toEqual(['ERR_SNAPSHOT_FAILED', 'first']);
      expect((await stat(file)).size).toBe(small);
      expect((await readdir(directory)).sort()).toEqual(['m.map', 'm.map.size']);
    },
  );

  it('two nodes that write one snapshot file at the same time leave a complete one', async () => {
    const file = join(directory, 'm.map');
    const writers = [await filledMap('a'), await filledMap('b')];
    const reader = await startNode('reader');
    for (let i = 0; i < 20; i++) {
      await Promise.all(writers.map((map) => map.snapshot(file)));
      const map = reader.map('m');
      await map.restore(file);
      expect(map.size).toBe(500);
      map.close();
    }
    expect(await readdir(directory)).toEqual(['m.map']);
  });

  it.runIf(process.platform !== 'win32')(
    'a snapshot can be read by its owner only, and is never written through a link',
    async () => {
      const file = join(directory, 'm.map');
      const other = join(directory, 'other');
      await writeFile(other, 'untouched');
      await symlink(other, `${file}.tmp`);
      const map = await filledMap('a');
      await map.snapshot(file);
      expect((await stat(file)).mode & 0o777).toBe(0o600);
      await rm(file);
      await symlink(other, file);
      await map.snapshot(file);
      expect(await readFile(other, 'utf8')).toBe('untouched');
    },
  );

  it('saving a snapshot removes only what a crash left of an earlier one', async () => {
    const file = join(directory, 'm.map');
    const names = [
      'm.map.0123456789abcdef.tmp',
      'm.map.fedcba9876543210.tmp',
      'm.map.notes.tmp',
      'n.map.0123456789abcdef.tmp',
    ];
    for (const name of names) await writeFile(join(directory, name), '');
    const longAgo = Date.now() / 1000 - HOUR_S;
    // The second file is new: another process may be writing it.
    for (const name of names) if (name !== names[1]) await utimes(join(directory, name), longAgo, longAgo);
    await (await filledMap('a')).snapshot(file);
    expect((await readdir(directory)).sort()).toEqual(['m.map', ...names.slice(1)].sort());
  });
});

it('restore() refuses 3 GiB that are no snapshot by their first bytes', async () => {
  const file = join(directory, 'sparse');
  await writeFile(file, '');
  await truncate(file, 3 * 2 ** 30);
  const map = (await startNode('a', { thread: 'inline' })).map('m');
  await expect(map.restore(file)).rejects.toThrow('it does not begin like a snapshot');
});
