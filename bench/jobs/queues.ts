// Jobs through hearsay, and as requests to a queue group of core NATS. Only hearsay encrypts.
import { createRequire } from 'node:module';
import { Cluster } from 'hearsay';
import { jobs } from 'hearsay/jobs';

/** A job takes `ms`, and an empty one 0. */
export interface Job {
  readonly ms: number;
}

/** There is a queue for each of these numbers of slots per worker. */
export const SLOTS = [1, 4, 32] as const;

export interface Queue {
  work(handler: (job: Job) => Promise<number>): unknown;
  submit(job: Job, timeoutMs?: number): Promise<unknown>;
}

export interface Queues {
  readonly address: string;
  hearsay(slots: number): Queue;
  nats(slots: number): Queue;
}

interface NatsMessage {
  readonly data: Uint8Array;
  json<T>(): T;
  respond(data: string): void;
}

interface Nats {
  subscribe(subject: string, options: { queue: string; callback(error: unknown, message: NatsMessage): void }): void;
  request(subject: string, data: string, options: { timeout: number }): Promise<NatsMessage>;
  flush(): Promise<void>;
}

const require = createRequire(new URL('../../out/pubsub/', import.meta.url));

export async function openQueues(name: string, natsPort: number, seeds: string[]): Promise<Queues> {
  const cluster = await Cluster.start({ name, bind: '127.0.0.1:0', keys: [new Uint8Array(32).fill(1)], seeds });
  const client = require('nats') as { connect(options: object): Promise<Nats> };
  const nats = await client.connect({ servers: `127.0.0.1:${natsPort}` });
  return {
    address: cluster.self.address,
    hearsay(slots) {
      const queue = jobs<Job, number>(cluster, `slots-${slots}`);
      return { work: (handler) => queue.work(handler, { concurrency: slots }), submit: (job) => queue.submit(job) };
    },
    nats: (slots) => natsQueue(nats, slots),
  };
}

/** NATS knows no slots, so the worker queues what it cannot run yet. */
function natsQueue(nats: Nats, slots: number): Queue {
  const subject = `slots-${slots}`;
  return {
    work(handler) {
      const waiting: NatsMessage[] = [];
      let running = 0;
      const drain = async (): Promise<void> => {
        running++;
        for (let message = waiting.shift(); message; message = waiting.shift())
          message.respond(JSON.stringify(await handler(message.json())));
        running--;
      };
      nats.subscribe(subject, {
        queue: 'workers',
        callback: (_, message) => {
          waiting.push(message);
          if (running < slots) void drain();
        },
      });
      return nats.flush();
    },
    submit: async (job, timeout = 120_000) => (await nats.request(subject, JSON.stringify(job), { timeout })).json(),
  };
}
