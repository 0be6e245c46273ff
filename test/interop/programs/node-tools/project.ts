// A user's project with the packed package. The suite has a network of its own, so programs run as the manual has them.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { pack } from '../../../../scripts/package/pack.ts';
import { readText } from '../../../helpers/files.ts';

export const TOOLS = process.env['INTEROP_NODE_TOOLS'] as string;
/** Only ends a test that hangs: a busy machine needs long. */
export const PATIENCE = { timeout: 240_000, interval: 200 };

/** The code block of docs/recipes.md that begins with this file name. */
export function recipe(file: string): string {
  const [, code] = readText('docs/recipes.md').split(`\n// ${file}\n`);
  return code.slice(0, code.indexOf('```'));
}

export class Project {
  /** Outside the repository, which Next.js would take for its root. The suite's own TMPDIR is in memory. */
  readonly path = mkdtempSync('/tmp/hearsay-project-');

  constructor() {
    this.write({ 'package.json': '{}', 'package-lock.json': '{}' });
    const { tarball } = pack(this.path);
    const installed = join(this.path, 'node_modules/hearsay');
    mkdirSync(installed, { recursive: true });
    execFileSync('tar', ['xzf', tarball, '--strip-components=1', '--no-same-owner', '-C', installed]);
    rmSync(tarball);
  }

  write(files: Record<string, string>): void {
    for (const [file, text] of Object.entries(files)) {
      mkdirSync(dirname(join(this.path, file)), { recursive: true });
      writeFileSync(join(this.path, file), text);
    }
  }

  /** Starts Node, and kills it with its children after the test. */
  start(args: readonly string[], more: Record<string, string> = {}, major = 24) {
    return this.#spawn('node', args, more, major);
  }

  /** Runs a shell command in a pseudoterminal. */
  inTerminal(command: string, more: Record<string, string>, major: number) {
    return this.#spawn('script', ['--quiet', '--command', command, '/dev/null'], more, major);
  }

  #spawn(command: string, args: readonly string[], more: Record<string, string>, major: number) {
    const bin = join(TOOLS, `node_modules/node${major}/bin`);
    const env = { PATH: `${bin}:${process.env.PATH}`, HOME: this.path, NO_COLOR: '1', ...more };
    const child = spawn(command, args, { cwd: this.path, env, detached: true });
    const program = {
      child,
      output: '',
      ended: once(child, 'close').then(([code]) => code),
      until: (text: string | RegExp) => expect.poll(() => program.output, PATIENCE).toMatch(text),
    };
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (data) => {
        program.output += data;
      });
    onTestFinished(async () => {
      if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid, 'SIGKILL');
      await program.ended;
    });
    return program;
  }

  /** Runs Node to its end, expects success, and returns the output. */
  async run(...args: Parameters<Project['start']>): Promise<string> {
    const program = this.start(...args);
    expect(await program.ended, program.output).toBe(0);
    return program.output;
  }

  remove(): void {
    rmSync(this.path, { recursive: true });
  }
}
