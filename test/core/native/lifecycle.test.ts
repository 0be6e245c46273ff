// @module-tag long
import { spawnSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { hasNativeClass, loadNative } from '../../../src/core/kernels/native.ts';
import { repoPath, TYPESCRIPT } from '../../helpers/files.ts';

/**
 * Runs a child process. Returns its output and how it ended: a crash appears as a signal, a memory leak on
 * stderr.
 */
function child(
  file: string,
  ...args: string[]
): { code: number | null; signal: string | null; out: string; err: string } {
  const path = repoPath(`test/core/native/children/${file}`);
  const done = spawnSync(process.execPath, [...TYPESCRIPT, '--expose-gc', path, ...args], {
    encoding: 'utf8',
    timeout: 60_000,
  });
  return { code: done.status, signal: done.signal, out: done.stdout.trim(), err: done.stderr.trim() };
}

const stages = [
  'loaded',
  'created',
  'held',
  'used',
  'moved',
  'construction failed',
  'collected',
  'collected but not finalized',
  'exit inside',
  'exit while threads are inside',
  'worker ended by itself',
  'worker exits inside',
  'worker terminated, its memory goes on',
];

/**
 * The stages at which a socket's life may end while it still has datagrams, or error messages for ours, in
 * its queue.
 */
const socketStages = [
  'open, nothing read',
  'inside the callback',
  'closed inside the callback',
  'collected unread',
  'with refusals waiting',
  'refused, collected',
  'worker terminated while it receives',
  'worker terminated, nothing read',
  'process exits while workers receive',
];
const clean = { code: 0, signal: null, out: '', err: '' };

describe.runIf(loadNative().addon)('the life of native handles', () => {
  test.each(stages)('a process with native handles ends cleanly at stage "%s"', (stage) => {
    expect(child('lifecycle.mjs', stage)).toEqual(clean);
  });

  test('worker threads can load the addon many times and be terminated in the middle of a call', () => {
    expect(child('workers.mjs')).toEqual({ ...clean, out: '24' });
  });
});

describe.runIf(hasNativeClass('UdpSocket'))('the life of a native socket with waiting packets', () => {
  test.each(socketStages)('a process with packets waiting in a native socket ends cleanly at stage "%s"', (stage) => {
    expect(child('udp.mjs', stage)).toEqual(clean);
  });
});
