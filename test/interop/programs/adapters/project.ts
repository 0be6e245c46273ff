import { type ChildProcess, execFile, fork } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ROOT } from '../../../../scripts/chaos/project.ts';
import { pack } from '../../../../scripts/package/pack.ts';
import { stopChild } from '../../helpers/children.ts';

export const run = promisify(execFile);
export const POLL = { timeout: 30_000, interval: 20 };
export const MAJORS = [20, 22, 24] as const;
const PROGRAMS = ['emitter.mjs', 'fake-timers.cjs', 'remote.mjs', 'shared-port.mjs', 'tracing.mjs', 'under-jest.cjs'];

// biome-ignore lint/suspicious/noExplicitAny: Socket.IO and grpc-js are not installed where this is compiled.
export type Untyped = any;

/** A project with the packed package. It lies inside the folder that has Socket.IO and grpc-js. */
export class Project {
  readonly path: string;
  readonly require: NodeJS.Require;
  /** The executables of MAJORS. */
  nodes: string[] = [];
  readonly #children: ChildProcess[] = [];

  constructor(parent: string) {
    this.path = mkdtempSync(join(parent, 'project-'));
    this.require = createRequire(join(this.path, 'package.json'));
  }

  async install(): Promise<void> {
    const installed = join(this.path, 'node_modules', 'hearsay');
    mkdirSync(installed, { recursive: true });
    await run('tar', ['-xzf', pack(this.path).tarball, '-C', installed, '--strip-components=1']);
    writeFileSync(join(this.path, 'package.json'), JSON.stringify({ private: true, type: 'module' }));
    copyFileSync(join(installed, 'examples/grpc/resolver.ts'), join(this.path, 'resolver.ts'));
    // Copied once: a process that started during a later copy would load an empty file.
    for (const file of PROGRAMS) copyFileSync(new URL(file, import.meta.url), join(this.path, file));
    for (const major of MAJORS) this.nodes.push(await nodeOf(major));
  }

  /** Writes the programs of docs/recipes.md, and compiles them and the resolver. Returns their names. */
  async compileRecipes(): Promise<string[]> {
    // The suite `frameworks` has NestJS.
    const blocks = [
      ...['docs/recipes.md', 'test/house/recipe-variants.md']
        .map((page) => readFileSync(join(ROOT, page), 'utf8'))
        .join('')
        .matchAll(/```ts\n\/\/ (?!nest-)(\S+)\n(.*?)```/gs),
    ];
    for (const [, name = '', code = ''] of blocks) {
      // Keeps the programs out of every other cluster on this machine.
      const options = "bind: '127.0.0.1:0', seeds: process.env.SEED ? [process.env.SEED] : []";
      writeFileSync(join(this.path, name), code.replace("seeds: ['127.0.0.1']", options));
    }
    const compilerOptions = { strict: true, module: 'nodenext', target: 'es2022', types: ['node'], skipLibCheck: true };
    writeFileSync(join(this.path, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['*.ts'] }));
    await run(process.execPath, [join(ROOT, 'node_modules/typescript/bin/tsc'), '-p', this.path]).catch((error) => {
      throw new Error(error.stdout);
    });
    return blocks.map(([, name = '']) => name);
  }

  /** Starts a file of the project. `output` collects both of its streams. */
  start(node: string, [file = '', ...args]: readonly string[], env: object = {}) {
    const options = { cwd: this.path, execPath: node, execArgv: [], silent: true, env: { ...process.env, ...env } };
    const child = fork(file, args, { ...options, serialization: 'json' });
    this.#children.push(child);
    const program = { child, output: '', exit: once(child, 'close').then(([code]) => code as number | null) };
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (chunk) => (program.output += chunk));
    return program;
  }

  /** Starts a process that runs the functions that `call` sends it. They get an object to keep state in. */
  remote(node: string, env: object = {}) {
    const program = this.start(node, ['remote.mjs'], env);
    const waiting = new Map<number, (answer: { value?: unknown; error?: string }) => void>();
    program.child.on('message', (answer: { id: number }) => waiting.get(answer.id)?.(answer as never));
    void program.exit.then((code) => {
      for (const settle of waiting.values())
        settle({ error: `the process has exited with ${code}\n${program.output}` });
    });
    const call = <T>(step: (state: Untyped, ...args: Untyped[]) => T, ...args: unknown[]): Promise<Awaited<T>> =>
      new Promise((resolve, reject) => {
        const id = waiting.size;
        waiting.set(id, ({ value, error }) => (error ? reject(new Error(error)) : resolve(value as Awaited<T>)));
        program.child.send({ id, source: String(step), args });
      });
    return Object.assign(program, { call });
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.#children.splice(0).map((child) => stopChild(child)));
  }

  async remove(): Promise<void> {
    await this.stopAll();
    rmSync(this.path, { recursive: true, force: true });
  }
}

export type Remote = ReturnType<Project['remote']>;

export async function nodeOf(major: number): Promise<string> {
  const { stdout } = await run('scripts/checks/on-node.sh', [`${major}`, 'node', '-p', 'process.execPath']);
  return stdout.trim();
}
