// Bun and Deno run the test files of registry.fetch and of calls, which runtimes.config.ts lists.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { ROOT } from '../../helpers/files.ts';

const VITEST = ['node_modules/vitest/vitest.mjs', 'run', '--config', 'test/interop/package/runtimes.config.ts'];
const FLAGS = { bun: ['--bun'], deno: ['run', '--allow-all'] };

test.each(['bun', 'deno'] as const)(
  '%s passes the contract tests of registry.fetch and of calls',
  async (runtime) => {
    const program = join(process.env['INTEROP_TOOLS'] as string, 'node_modules', '.bin', runtime);
    const env = { ...process.env, NO_COLOR: '1', DENO_NO_UPDATE_CHECK: '1' };
    const { stdout } = await promisify(execFile)(program, [...FLAGS[runtime], ...VITEST], { cwd: ROOT, env });
    expect(stdout).toMatch(/Test Files +5 passed \(5\)/);
  },
  600_000,
);
