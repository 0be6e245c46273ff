import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Operation, Report } from '../../src/lab/sim/chaos/program.ts';
import type { Reply, Request, Scope } from './member.ts';

/** The conductor's end of a process that runs member.ts. */
export class MemberProcess {
  /** Resolves when Cluster.start() has. */
  readonly started: Promise<unknown>;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<void>;
  readonly #waiting = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>();
  #requests = 0;
  #stderr = '';
  #ending: Error | undefined;
  #resume: NodeJS.Timeout | undefined;

  constructor(processId: string, child: ChildProcessWithoutNullStreams, report: (report: Report) => void) {
    this.#child = child;
    this.started = this.#replyTo(0);
    // A write to a process that has crashed fails. The next request reports the crash.
    child.stdin.on('error', () => {});
    child.stderr.on('data', (chunk) => {
      this.#stderr += chunk;
    });
    createInterface({ input: child.stdout }).on('line', (line) => {
      // A process that is killed may leave half a line.
      if (!line.endsWith('}')) return;
      const reply = JSON.parse(line) as Reply;
      if ('report' in reply) return report(reply.report);
      const waiting = this.#waiting.get(reply.id);
      this.#waiting.delete(reply.id);
      if (reply.error === undefined) waiting?.resolve(reply.result);
      else waiting?.reject(new Error(`${processId}: ${reply.error}`));
    });
    this.#closed = new Promise((resolve) => {
      child.once('close', (code, signal) => {
        clearTimeout(this.#resume);
        this.#ending = new Error(`crash: ${processId} has ended with ${signal ?? code}: ${this.#stderr.trim()}`);
        for (const { reject } of this.#waiting.values()) reject(this.#ending);
        resolve();
      });
    });
  }

  perform(operation: Operation): void {
    this.#send({ operation });
  }

  /** Runs a function in the process. It cannot use variables from around it; argument and result are JSON. */
  evaluate<R, A = undefined>(run: (scope: Scope, argument: A) => R, argument?: A): Promise<Awaited<R>> {
    const id = ++this.#requests;
    this.#send({ id, source: run.toString(), argument });
    return this.#replyTo(id) as Promise<Awaited<R>>;
  }

  pause(ms: number): void {
    this.#child.kill('SIGSTOP');
    this.#resume = setTimeout(() => this.#child.kill('SIGCONT'), ms);
  }

  /** Lets the process run for only `runMs` of every 100 ms, as under a CPU limit. Returns the function that ends that. */
  throttle(runMs: number): () => void {
    const timer = setInterval(() => {
      clearTimeout(this.#resume);
      this.#child.kill('SIGCONT');
      this.#resume = setTimeout(() => this.#child.kill('SIGSTOP'), runMs);
    }, 100).unref();
    return () => {
      clearInterval(timer);
      clearTimeout(this.#resume);
      this.#child.kill('SIGCONT');
    };
  }

  /** The time that its threads have spent in the kernel's run queues, ms. */
  starvedMs(): number {
    const threads = `/proc/${this.#child.pid}/task`;
    const waitedNs = (thread: string): number => {
      try {
        return Number(readFileSync(`${threads}/${thread}/schedstat`, 'utf8').split(' ')[1]);
      } catch {
        // The thread has ended, or the kernel keeps no such statistics.
        return 0;
      }
    };
    return this.#ending ? 0 : readdirSync(threads).reduce((ns, thread) => ns + waitedNs(thread), 0) / 1e6;
  }

  /** Rejects when the process had crashed before, or does not leave cleanly. */
  async stop(how: 'leave' | 'kill'): Promise<void> {
    if (this.#ending) throw this.#ending;
    this.#child.kill(how === 'leave' ? 'SIGTERM' : 'SIGKILL');
    await this.#closed;
    if (how === 'leave' && this.#child.exitCode !== 0) throw this.#ending;
  }

  #send(request: Request): void {
    this.#child.stdin.write(`${JSON.stringify(request)}\n`);
  }

  #replyTo(id: number): Promise<unknown> {
    if (this.#ending) return Promise.reject(this.#ending);
    return new Promise((resolve, reject) => this.#waiting.set(id, { resolve, reject }));
  }
}
