// Shows in documents what commands print, from real processes.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Folder } from '../helpers/programs.mjs';

/**
 * Two terminals on one machine. Typed lines begin with "$ ". Names, ports and times differ in each run, so
 * the text always shows the same ones.
 */
export class Terminals {
  #folder = new Folder();
  #runtime = mkdtempSync(join(tmpdir(), 'hearsay-docs-'));
  #main = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));
  #env = { XDG_RUNTIME_DIR: this.#runtime, XDG_STATE_HOME: this.#runtime, NO_COLOR: '1' };

  /** Starts an agent. Returns its output up to `says`. */
  async agent(typed, args, says, env = {}) {
    const agent = this.#folder.node([this.#main, 'agent', '--log-format', 'text', ...args], { ...this.#env, ...env });
    await agent.until(says);
    return { agent, lines: [`$ ${typed}`, ...plain(agent.output)] };
  }

  /** Starts a program that is not shown. */
  async program(text, says) {
    this.#folder.write('program.mjs', text);
    await this.#folder.node(['program.mjs']).until(says);
  }

  /** Runs a line in a shell that knows `hearsay`. `setup` is not shown. */
  async run(typed, setup = '') {
    const script = `hearsay() { '${process.execPath}' '${this.#main}' "$@"; }\n${setup}\n${typed}`;
    const options = { cwd: this.#runtime, env: { ...process.env, ...this.#env } };
    const { stdout, stderr } = await promisify(execFile)('bash', ['-c', script], options).catch((failed) => failed);
    return [`$ ${typed}`, ...plain(`${stderr}${stdout}`)];
  }

  async end() {
    await this.#folder.end();
    rmSync(this.#runtime, { recursive: true, force: true });
  }
}

function plain(text) {
  const lines = text.trimEnd().split('\n');
  return lines.map((line) =>
    line.replace(/^\d\d:\d\d:\d\d /, '').replace(/ {2}(server|reason|backend)=("[^"]*"|\S+)/g, ''),
  );
}

/** Lines as a block of Markdown. */
export const fence = (...parts) => ['```console', ...parts.flat(), '```'];
