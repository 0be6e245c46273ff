import type { Cluster, Question } from '../../index.ts';
import { Channel, type Shared } from './channel.ts';
import { Greeter } from './greeter.ts';
import { Sender } from './sender.ts';
import { hasEnded } from './sleeper.ts';
import type { JobHandler, JobWorker } from './types.ts';
import { GONE, parseRequest } from './wire.ts';
import { Worker } from './worker.ts';

/** The jobs of one name at one member. It passes requests to its sender and its worker, and makes both known. */
export class Endpoint {
  readonly #channel: Channel;
  readonly #seek: Greeter;
  readonly #here: Greeter;
  #sender: Sender | undefined;
  #lastWorker: Worker | undefined;

  constructor(cluster: Cluster, shared: Shared, name: string) {
    this.#channel = new Channel(cluster, shared, name);
    this.#seek = new Greeter(this.#channel, 'seek');
    this.#here = new Greeter(this.#channel, 'here');
    cluster.answer((question) => this.#answer(question), { topic: this.#channel.topic });
  }

  get sender(): Sender {
    if (hasEnded(this.#channel.cluster)) throw this.#channel.stopped();
    if (!this.#sender) {
      this.#sender = new Sender(this.#channel, this.#seek);
      this.#seek.greetAll();
    }
    return this.#sender;
  }

  work(handler: JobHandler<unknown, unknown>, concurrency: number): JobWorker {
    const channel = this.#channel;
    if (hasEnded(channel.cluster)) throw channel.stopped();
    if (this.#worker)
      throw channel.error('ERR_ARGUMENT_INVALID', 'this member has a worker already; await its close() first');
    const worker = new Worker(channel, handler, concurrency);
    this.#lastWorker = worker;
    this.#here.greetAll();
    const handle: JobWorker = { close: () => worker.close().then(forget) };
    const forget = channel.cluster.jobWorkers.add(handle, () => worker.retire());
    return handle;
  }

  /** Both sides greet, because either may learn of the other before its program has called jobs(). */
  onJoin(member: string): void {
    if (this.#sender) this.#seek.greet(member);
    if (this.#worker) this.#here.greet(member);
  }

  onGone(member: string): void {
    this.#sender?.onGone(member);
  }

  get #worker(): Worker | undefined {
    return this.#lastWorker?.hasEnded ? undefined : this.#lastWorker;
  }

  #answer({ from, data }: Question): string | Promise<string> {
    const request = parseRequest(data);
    if (!request) {
      this.#channel.onInvalid(from);
      throw new Error('this is no request of hearsay/jobs');
    }
    if (request.type === 'poll') return this.#worker?.onPoll(from, request) ?? GONE;
    if (request.type === 'nudge') this.#worker?.onNudge(from, request);
    else if (request.type === 'report') this.#sender?.onLateReport(from, request);
    else if (request.type === 'here') this.#sender?.onWorker(from);
    // The answer to `seek` cannot say this: ask() returns its answers only when the slowest member has given one.
    else if (this.#worker) this.#here.greet(from);
    return '';
  }
}
