import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { nativeUdp } from '../../../src/core/transport/native.ts';
import { repoPath } from '../../helpers/files.ts';
import { testFolder } from '../../helpers/folders.ts';
import { LONG } from '../../helpers/long.ts';

const compiler = process.env['CXX'] ?? 'g++';
const canRun = nativeUdp() !== undefined && spawnSync(compiler, ['--version']).status === 0;

test.runIf(canRun)('ICMP messages of every kind do not disturb a node', LONG, () => {
  const folder = testFolder();
  const library = join(folder, 'failing_recvmmsg.so');
  const source = repoPath('native/test/failing_recvmmsg.cpp');
  const built = spawnSync(compiler, ['-std=c++20', '-shared', '-fPIC', '-o', library, source, '-ldl']);
  expect(String(built.stderr)).toBe('');
  const child = spawnSync(process.execPath, [repoPath('test/core/native/children/icmp.mjs')], {
    encoding: 'utf8',
    // `make rig NAME=sanitizers` preloads a runtime, which must stay first.
    env: { ...process.env, LD_PRELOAD: `${process.env['LD_PRELOAD'] ?? ''} ${library}`.trim() },
    timeout: 60_000,
  });
  expect(child).toMatchObject({ status: 0, stdout: '100 messages\n', stderr: '' });
});

test.runIf(canRun)('the refusals of earlier datagrams neither lose nor repeat one, and accuse nobody', LONG, () => {
  const program = join(testFolder(), 'pending_errors');
  const built = spawnSync(compiler, ['-std=c++20', '-o', program, repoPath('native/test/pending_errors.cpp')]);
  expect(String(built.stderr)).toBe('');
  expect(spawnSync(program, { encoding: 'utf8', timeout: 60_000 })).toMatchObject({
    status: 0,
    stdout: 'after 2 refusals: sent\nafter 1000 refusals: dropped\nafter discard(): gone\n',
  });
});
