// The addon under the compilers of users, and an installation whose compiler fails.
import { execFile } from 'node:child_process';
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { ROOT, readText, repoPath } from '../../helpers/files.ts';
import { suiteFolder } from '../../helpers/folders.ts';

const SLOW = { timeout: 600_000 };
const run = promisify(execFile);
const folder = suiteFolder();

test.each(['aarch64-macos.11.0', 'x86_64-linux-musl'])(
  'the addon compiles for %s with clang and libc++ 18, without kernel headers',
  SLOW,
  async (target) => {
    const flags = readText('native/flags.txt').trim().split('\n');
    const headers = ['node-addon-api', 'node-api-headers/include'].flatMap((path) => [
      '-isystem',
      `node_modules/${path}`,
    ]);
    const [version, included] = ['version.hpp', `${target}.d`].map((name) => join(folder, name));
    writeFileSync(version, '#include <version>\nstatic_assert(_LIBCPP_VERSION / 10000 == 18);\n');
    const files = [
      '-include',
      version,
      '-MD',
      '-MF',
      included,
      '-c',
      'native/addon.cpp',
      '-o',
      join(folder, 'addon.o'),
    ];
    const env = { ...process.env, ZIG_GLOBAL_CACHE_DIR: folder, ZIG_LOCAL_CACHE_DIR: folder };
    await run(process.env['INTEROP_ZIG'], ['c++', '-target', target, ...flags, '-O0', ...headers, ...files], {
      cwd: ROOT,
      env,
    });
    const used = readFileSync(included, 'utf8');
    expect([used.includes('member_rows.hpp'), used.match(/\S*\/(linux|asm)\/\S*/g)]).toEqual([true, null]);
  },
);

test('a failed compile is a warning, also in CI, and an error only in our checks', SLOW, async () => {
  const copy = join(folder, 'copy');
  for (const path of [
    'package.json',
    'CMakeLists.txt',
    'binding.gyp',
    'native',
    'scripts/build/native.mjs',
    'scripts/helpers/newest.mjs',
  ])
    cpSync(repoPath(path), join(copy, path), { recursive: true });
  symlinkSync(repoPath('node_modules'), join(copy, 'node_modules'));
  writeFileSync(join(copy, 'native/addon.cpp'), '#error unsupported\n');
  const env = { ...process.env, CI: 'true', HEARSAY_BACKEND: '' };
  const build = (...args: string[]) => run(process.execPath, ['scripts/build/native.mjs', ...args], { cwd: copy, env });
  expect((await build()).stderr).toMatch(/unsupported.*warning: the addon could not be built/s);
  await expect(build('--strict')).rejects.toMatchObject({ code: 1 });
});
