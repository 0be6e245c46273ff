// The README's install commands, and the package managers that run them.
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { readText } from '../../helpers/files.ts';

const { INTEROP_MANAGERS = '', INTEROP_NEWEST_NODE = '' } = process.env;
const installed = join(INTEROP_MANAGERS, 'node_modules');
const npm = (major: number): string => `node ${installed}/npm-${major}/bin/npm-cli.js`;
const COMMANDS = {
  'npm 10': { npm: npm(10) },
  'npm 11': { npm: npm(11) },
  'npm 12': { npm: npm(12) },
  'pnpm 12': { npm: npm(12), pnpm: `${installed}/@pnpm/exe.${process.platform}-${process.arch}/pnpm` },
};
export const MANAGERS = Object.keys(COMMANDS);

/** The README's line that matches, with `clone` in place of its example path. */
export function readmeCommand(pattern: RegExp, clone: string): string {
  const line = readText('README.md')
    .split('\n')
    .find((one) => pattern.test(one));
  if (line === undefined) throw new Error(`the README has no line like ${pattern}`);
  return line.replaceAll('/path/to/hearsay', clone);
}

export function installCommand(manager: string, from: 'tarball' | 'git', clone: string): string {
  const start = manager.startsWith('pnpm') ? 'pnpm add' : 'npm install';
  return readmeCommand(new RegExp(`^${start} .*${from === 'git' ? 'git\\+file' : '\\.tgz'}`), clone);
}

/** An empty project, and a shell in it that has this package manager and a Node that all of them support. */
export function newProject(parent: string, manager: string, before: readonly string[] = []) {
  const home = mkdtempSync(join(parent, 'project-'));
  const [folder, bin] = ['app', 'bin'].map((name) => join(home, name));
  for (const path of [folder, bin]) mkdirSync(path);
  writeFileSync(join(folder, 'package.json'), '{ "name": "app", "private": true, "type": "module" }');
  for (const [name, command] of Object.entries(COMMANDS[manager]))
    writeFileSync(join(bin, name), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  const { HEARSAY_BACKEND: _, ...inherited } = process.env;
  const env = {
    ...inherited,
    PATH: [...before, bin, dirname(INTEROP_NEWEST_NODE), process.env['PATH']].join(delimiter),
    XDG_DATA_HOME: home,
    npm_config_audit: 'false',
    npm_config_update_notifier: 'false',
  };
  return { folder, env, sh: (command: string) => promisify(execFile)('sh', ['-c', command], { cwd: folder, env }) };
}
