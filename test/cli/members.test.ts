// @module-tag long
// `hearsay members` with an agent that claims ten thousand members.
import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { CLI } from '../helpers/files.ts';
import { Machine } from './machine.ts';

const COUNT = 10_000;
const members = Array.from({ length: COUNT }, (_, i) => ({
  Name: i === 7 ? 'evil\u001b[2J' : `m${String(i).padStart(4, '0')}`,
  Addr: i === 8 ? '2001:db8::8' : `10.0.${i >> 8}.${i & 255}`,
  Port: 7946,
  Tags: { role: 'web' },
  State: i === 9 ? 'failed' : 'alive',
}));

const machine = new Machine();
const server = createServer(({ url }, response) =>
  response.end(JSON.stringify(url === '/v1/hearsay/zones' ? [] : members)),
);
beforeAll(async () => {
  mkdirSync(join(machine.runtime, 'hearsay'));
  await new Promise<void>((resolve) => server.listen(join(machine.runtime, 'hearsay', 'a.sock'), resolve));
});
afterAll(async () => {
  server.close();
  await machine.end();
});

it('members prints ten thousand rows with aligned columns, and no control characters', async () => {
  const { code, output } = await machine.run(['members']);
  const lines = output.trimEnd().split('\n');
  expect([code, lines.length]).toEqual([0, COUNT]);
  expect(new Set(lines.map((line) => line.search(/(alive|failed) /))).size).toBe(1);
  expect(output).toContain('evil\ufffd[2J');
  expect(output).toContain('[2001:db8::8]:7946');
});

it('members ends without a word when its reader has gone', async () => {
  const line = `'${process.execPath}' '${CLI}' members | head -1; echo "\${PIPESTATUS[0]}"`;
  const env = { ...process.env, XDG_RUNTIME_DIR: machine.runtime, XDG_STATE_HOME: machine.runtime };
  const { stdout, stderr } = await promisify(execFile)('bash', ['-c', line], { env });
  expect(stderr).toBe('');
  expect(stdout).toMatch(/^evil.*\n0\n$/);
});
