// A separate "machine" for agents: their sockets are in their own folder, so they do not find agents of other
// tests. The programs are those of dist/, which `make test` builds first.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Folder, type Program } from '../../scripts/helpers/programs.mjs';
import { CLI } from '../helpers/files.ts';

export interface Outcome {
  readonly code: number | null;
  readonly output: string;
}

/** Keeps an agent off the default ports (see holdDefaultPorts). */
export const ANY_PORT = ['--bind', '127.0.0.1:0'] as const;

export class Machine {
  readonly runtime = mkdtempSync(join(tmpdir(), 'hearsay-machine-'));
  readonly #folder = new Folder();

  /** Starts a command and leaves it running. */
  start(args: readonly string[], env: Readonly<Record<string, string>> = {}): Program {
    return this.#folder.node([CLI, ...args], {
      XDG_RUNTIME_DIR: this.runtime,
      XDG_STATE_HOME: this.runtime,
      NO_COLOR: '1',
      ...env,
    });
  }

  /** Starts an agent on 127.0.0.1 and waits until it is ready. */
  async agent(name: string, ...args: readonly string[]): Promise<Program> {
    const program = this.start(['agent', '--name', name, ...ANY_PORT, '--http', '0', '--log-format', 'text', ...args]);
    await program.until(/dashboard: .*\n.*\n/);
    return program;
  }

  /** Runs a command to its end. */
  async run(args: readonly string[], env?: Readonly<Record<string, string>>): Promise<Outcome> {
    const program = this.start(args, env);
    const code = await program.ended();
    return { code, output: program.output };
  }

  write(file: string, text: string): string {
    const path = join(this.runtime, file);
    this.#folder.write(path, text);
    return path;
  }

  async end(): Promise<void> {
    await this.#folder.end();
    rmSync(this.runtime, { recursive: true, force: true });
  }
}
