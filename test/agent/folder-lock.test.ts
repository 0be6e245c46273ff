import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { lockFolder } from '../../src/agent/system/folder-lock.ts';
import { testFolder } from '../helpers/folders.ts';

test.each([
  ['a new folder', 'data', false],
  ['a folder whose agent has crashed', 'data', true],
  ['a folder whose path is too long for a socket', 'x'.repeat(120), true],
])('of many that lock %s at the same moment, exactly one succeeds', async (_, name, hasLock) => {
  const folder = join(testFolder(), name);
  for (let round = 0; round < 5; round++) {
    mkdirSync(hasLock ? join(folder, 'lock') : folder, { recursive: true });
    if (hasLock) writeFileSync(join(folder, 'lock', 'dead'), '');
    const unlocks = (await Promise.all(Array.from({ length: 8 }, () => lockFolder(folder)))).filter(Boolean);
    expect([unlocks.length, await lockFolder(folder)]).toEqual([1, undefined]);
    await unlocks[0]();
    expect(readdirSync(folder)).toEqual([]);
  }
});
