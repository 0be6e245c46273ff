import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';

export interface Response {
  /** 0 when nobody has answered. */
  readonly status: number;
  readonly body: string;
  /** The header X-Hearsay-Warning. */
  readonly warning?: string | undefined;
}

/**
 * A process of `hearsay agent`. Requests go to its unix socket, which is not part of its network namespace.
 */
export class AgentProcess {
  log = '';
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #socketPath: string;
  readonly #closed: Promise<unknown>;

  constructor(child: ChildProcessWithoutNullStreams, socketPath: string) {
    this.#child = child;
    this.#socketPath = socketPath;
    this.#closed = once(child, 'close');
    child.stderr.on('data', (chunk) => {
      this.log += chunk;
    });
  }

  async request(method: string, path: string, body?: string): Promise<Response> {
    try {
      const asking = request({ socketPath: this.#socketPath, method, path, agent: false }).end(body);
      const [response] = (await once(asking, 'response')) as [IncomingMessage];
      const warning = response.headers['x-hearsay-warning']?.toString();
      return { status: response.statusCode ?? 0, body: await text(response), warning };
    } catch (error) {
      return { status: 0, body: String(error) };
    }
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#child.kill(signal);
    await this.#closed;
  }
}
