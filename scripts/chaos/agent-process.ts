import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';

/** Starts a command on the agent's host. */
type Spawn = (command: readonly string[]) => ChildProcessWithoutNullStreams;

export interface Response {
  /** 0 when nobody has answered. */
  readonly status: number;
  readonly body: string;
}

/** The agent listens on the loopback interface of its host, so requests are made there. */
const CLIENT = `
const [method, path, body] = process.argv.slice(1);
fetch('http://127.0.0.1:7380' + path, { method, body })
  .then(async (response) => ({ status: response.status, body: await response.text() }))
  .catch((error) => ({ status: 0, body: String(error.cause) }))
  .then((response) => console.log(JSON.stringify(response)));`;

/** A process of `hearsay agent`. */
export class AgentProcess {
  log = '';
  readonly #spawn: Spawn;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;

  constructor(spawn: Spawn, flags: readonly string[], wrapper: readonly string[]) {
    this.#spawn = spawn;
    this.#child = spawn([...wrapper, 'node_modules/.bin/hearsay', 'agent', ...flags]);
    this.#closed = once(this.#child, 'close');
    this.#child.stderr.on('data', (chunk) => {
      this.log += chunk;
    });
  }

  async request(method: string, path: string, body?: string): Promise<Response> {
    const client = this.#spawn([process.execPath, '-e', CLIENT, method, path, ...(body === undefined ? [] : [body])]);
    return JSON.parse(await text(client.stdout)) as Response;
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#child.kill(signal);
    await this.#closed;
  }
}
