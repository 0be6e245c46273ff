import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { startChild, stopChild } from '../helpers/children.ts';
import { EventLog } from '../helpers/event-log.ts';

export const MAIN = fileURLToPath(new URL('../../../dist/cli/main.js', import.meta.url));

/** `hearsay agent` as an operator runs it, on loopback. */
export class AgentProcess {
  readonly log: EventLog<string>;
  /** Path of its unix socket. */
  readonly socket: string;
  readonly #child: ChildProcess;
  readonly #folder = mkdtempSync(join(tmpdir(), 'hearsay-agent-'));

  private constructor(name: string, args: readonly string[], environment: readonly string[]) {
    this.log = new EventLog(`hearsay agent ${name}`);
    this.socket = join(this.#folder, 'hearsay', `${name}.sock`);
    // Each agent has a folder of its own for its socket and its state, so none finds another one by itself.
    const env = [
      `XDG_STATE_HOME=${this.#folder}`,
      ...environment,
      `XDG_RUNTIME_DIR=${this.#folder}`,
      process.execPath,
      MAIN,
      'agent',
    ];
    this.#child = startChild('env', [...env, '--name', name, '--log-format', 'text', ...args], (line) =>
      this.log.push(line),
    );
  }

  /** Resolves when the agent says that it is ready. */
  static start(name: string, ...args: string[]): Promise<AgentProcess> {
    return AgentProcess.startWith([], name, ...args);
  }

  /** `environment`: `NAME=value`. */
  static async startWith(
    environment: readonly string[],
    name: string,
    ...args: readonly string[]
  ): Promise<AgentProcess> {
    const agent = new AgentProcess(name, args, environment);
    await agent.log.wait('word that it is ready', (line) => line.includes(`${name} is ready`), 20_000);
    return agent;
  }

  /** Ends it as systemd and containers do; with SIGKILL without a word to the others. */
  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    await stopChild(this.#child, signal);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
