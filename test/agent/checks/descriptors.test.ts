// A process that has run out of file descriptors says so.
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { repoPath, TYPESCRIPT } from '../../helpers/files.ts';

const PROGRAM = repoPath('test/helpers/no-descriptors.mjs');

// Guarantee agent-7
it.runIf(process.platform !== 'win32')(
  'checks and streams that fail for lack of file descriptors log this cause',
  () => {
    const args = ['-c', 'ulimit -n 256 && exec "$@"', 'sh', process.execPath, ...TYPESCRIPT, PROGRAM];
    const { stdout, stderr } = spawnSync('sh', args, { encoding: 'utf8', timeout: 100_000 });
    const cause = 'this process has run out of file descriptors (see ulimit -n)';
    expect(stdout.trim().split('\n').sort(), stderr).toEqual([
      `a check has the status critical, because ${cause}`,
      `a socket had an error and continues: ${cause}`,
      expect.stringMatching(/^web:\d+ has left the rotation, because this process has run out .*EMFILE/),
    ]);
  },
);
