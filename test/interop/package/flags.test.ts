// Whatever Node starts with, a member starts with: each flag that NODE_OPTIONS allows, beside a preload.
// test/cluster/launch.test.ts has the short form.
import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../../helpers/files.ts';
import { suiteFolder } from '../../helpers/folders.ts';

const folder = suiteFolder();
const NODES = { 'this Node': process.execPath, "conda-forge's Node": process.env['INTEROP_NEWEST_NODE'] };
/** Only ends a program that hangs. */
const HANG_MS = 120_000;
/** With these, no program runs to its end. */
const WAITING = /^--(inspect-(brk|wait)|watch)/;
/** For flags that need a value. All others that fail without one get a number. */
const VALUES: readonly [flag: RegExp, value: string][] = [
  [/^--inspect(-port)?$|^--debug-port$/, '127.0.0.1:0'],
  [/^--inspect-publish-uid$/, 'stderr'],
  [/^(-r|--require|--import|--(experimental-)?loader)$/, './empty.cjs'],
  [/^--(openssl-config)$/, './empty.cnf'],
  [/-dir(ectory)?$/, '.'],
  [/-signal$/, 'SIGUSR2'],
  [/^--disable-proto$/, 'throw'],
  [/^--dns-result-order$/, 'ipv4first'],
  [/^--unhandled-rejections$/, 'strict'],
  [/^--experimental-default-type$/, 'module'],
  [/^--trace-require-module$/, 'all'],
  [/^--use-largepages$/, 'silent'],
  [/^--tls-cipher-list$/, 'DEFAULT'],
  [/^--(v8-pool-size|secure-heap-min|max-semi-space-size|max-old-space-size-percentage)$/, '8'],
];
/** What a program needs beside these to start a thread, load an addon and use the network. */
const PERMISSIONS = ['--allow-fs-read=*', '--allow-worker', '--allow-addons', '--allow-net'];

function run(node: string, args: readonly string[], NODE_OPTIONS = ''): Promise<{ isOk: boolean; output: string }> {
  const options = { cwd: folder, env: { NODE_OPTIONS }, timeout: HANG_MS, maxBuffer: 2 ** 28 };
  return new Promise((resolve) => {
    execFile(node, args, options, (error, stdout, stderr) => resolve({ isOk: !error, output: stdout + stderr }));
  });
}

/** The ways to write a flag, in the order in which they are tried. */
function formsOf(flag: string, all: readonly string[]): string[] {
  const granted = PERMISSIONS.filter((one) => all.includes(one.split('=')[0])).join(' ');
  const permission = all.includes('--permission') ? '--permission' : '--experimental-permission';
  if (/^--(experimental-)?permission$/.test(flag)) return [`${flag} ${granted}`];
  if (flag.startsWith('--allow-')) return [flag, `${flag}=*`].map((form) => `${permission} ${granted} ${form}`);
  const value = VALUES.find(([pattern]) => pattern.test(flag))?.[1];
  const withValue = `${flag}${flag.startsWith('--') ? '=' : ' '}${value ?? 4096}`;
  return value === undefined ? [flag, withValue] : [withValue];
}

mkdirSync(join(folder, 'node_modules', 'plain'), { recursive: true });
symlinkSync(ROOT, join(folder, 'node_modules', 'hearsay'));
copyFileSync(join(ROOT, 'test/interop/package/tools/app.mjs'), join(folder, 'app.mjs'));
for (const file of ['empty.cjs', 'empty.cnf']) writeFileSync(join(folder, file), '');
writeFileSync(join(folder, 'node_modules', 'plain', 'index.js'), "console.log('it runs');");
writeFileSync(join(folder, 'node_modules', 'plain', 'package.json'), '{ "type": "module", "main": "index.js" }');
writeFileSync(join(folder, 'plain.mjs'), "import 'plain';");
// Like many tracing agents, it fails in a thread.
writeFileSync(join(folder, 'trace.cjs'), "if (require('node:worker_threads').workerData?.hearsay) process.chdir('.');");

test.each(Object.entries(NODES))(
  'on %s, two members exchange a large message with each flag that works alone',
  async (_, node) => {
    const flags = JSON.parse(
      (await run(node, ['-p', 'JSON.stringify([...process.allowedNodeEnvironmentFlags])'])).output,
    );
    const [worked, unusable, failed] = [[], [], []];
    const tryFlag = async (flag: string) => {
      for (const form of WAITING.test(flag) ? [] : formsOf(flag, flags)) {
        const options = `--require ./trace.cjs ${form}`;
        const alone = await run(node, ['plain.mjs'], options);
        if (!alone.isOk || !alone.output.includes('it runs')) continue;
        const { isOk, output } = await run(node, ['app.mjs'], options);
        if (isOk && output.includes('2 members, 500000 bytes from b')) return worked.push(flag);
        return failed.push(`${form}: ${output.slice(0, 500)}`);
      }
      return unusable.push(flag);
    };
    for (const flag of flags) await tryFlag(flag);
    const version = (await run(node, ['--version'])).output.trim();
    console.log(`${version}: ${worked.length} flags work. Node runs no program with ${unusable.join(' ')}`);
    expect(failed).toEqual([]);
    expect(worked.length).toBeGreaterThan(0.8 * flags.length);
  },
  3_600_000,
);
