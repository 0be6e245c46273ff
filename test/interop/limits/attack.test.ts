// The short form of `make rig NAME=attack`: unknown senders attack a cluster of real processes while it works.
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { TYPESCRIPT } from '../../helpers/files.ts';

const command = fileURLToPath(new URL('../../../bench/attack/main.mjs', import.meta.url));

test('a working cluster holds against unknown senders (make rig NAME=attack ARGS=--short)', () => {
  const { status, stdout, stderr } = spawnSync(process.execPath, [...TYPESCRIPT, command, '--short'], {
    encoding: 'utf8',
  });
  expect(status, `${stdout}${stderr}`).toBe(0);
}, 600_000);
