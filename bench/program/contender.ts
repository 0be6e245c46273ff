import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';

/** A fresh process that answers lines with numbers, and what it uses of the machine. Linux only. */
export class Contender {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;
  #errors = '';

  constructor([program = '', ...args]: readonly string[]) {
    // Node reads these certificates before any script, which can triple the start of an empty process.
    this.#child = spawn(program, args, { env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined } });
    this.#child.stderr.on('data', (text) => {
      this.#errors += text;
    });
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  /** The next number that it prints, after this command if there is one. */
  async ask(command?: string): Promise<number> {
    if (command !== undefined) this.#child.stdin.write(`${command}\n`);
    const { done, value } = await this.#lines.next();
    if (done) throw new Error(`${this.#child.spawnargs.join(' ')} has ended: ${this.#errors}`);
    return Number(value);
  }

  /** CPU time of all its threads, ms. */
  get cpuMs(): number {
    const tasks = `/proc/${this.#child.pid}/task`;
    const nsOf = (task: string): number => Number.parseInt(readFileSync(`${tasks}/${task}/schedstat`, 'latin1'), 10);
    return readdirSync(tasks).reduce((sum, task) => sum + nsOf(task), 0) / 1e6;
  }

  get residentMb(): number {
    return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${this.#child.pid}/status`, 'latin1'))?.[1]) / 1024;
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  async end(): Promise<void> {
    this.#child.stdin.end();
    if (this.#child.exitCode === null) await once(this.#child, 'exit');
  }
}
