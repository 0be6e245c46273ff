// Publish and subscribe through hearsay, Redis and core NATS. Only hearsay encrypts.
import { createRequire } from 'node:module';
import { Cluster } from 'hearsay';

type Listener = (data: Uint8Array) => void;

export interface Bus {
  subscribe(topic: string, listener: Listener): Promise<unknown>;
  publish(topic: string, data: Buffer): unknown;
}

/** Where the other processes are. The first process has no seed. */
export interface Addresses {
  readonly seed?: string;
  readonly redisPort: number;
  readonly natsPort: number;
}

interface Redis {
  subscribe(topic: string): Promise<unknown>;
  publish(topic: string, data: Buffer): Promise<unknown>;
  on(event: 'messageBuffer', listener: (topic: Buffer, data: Buffer) => void): void;
}

interface Nats {
  subscribe(topic: string, options: { callback(error: Error | null, message: { data: Uint8Array }): void }): void;
  publish(topic: string, data: Uint8Array): void;
  flush(): Promise<void>;
}

const require = createRequire(new URL('../../out/pubsub/', import.meta.url));

export function startCluster(name: string, { seed }: Addresses): Promise<Cluster> {
  return Cluster.start({ name, bind: '127.0.0.1:0', keys: [new Uint8Array(32).fill(1)], seeds: seed ? [seed] : [] });
}

export async function openBuses(cluster: Cluster, { redisPort, natsPort }: Addresses): Promise<Record<string, Bus>> {
  return {
    publish: hearsayBus(cluster, (topic, data) => cluster.publish(topic, data)),
    broadcast: hearsayBus(cluster, (topic, data) => cluster.broadcast(data, { topic })),
    unacked: hearsayBus(cluster, (topic, data) => cluster.broadcast(data, { topic, ack: false })),
    Redis: redisBus(redisPort),
    NATS: await natsBus(natsPort),
  };
}

function hearsayBus(cluster: Cluster, publish: Bus['publish']): Bus {
  return {
    subscribe: (topic, listener) => {
      cluster.subscribe(topic, ({ data }) => listener(data));
      return cluster.subscribed();
    },
    publish,
  };
}

function redisBus(port: number): Bus {
  const Client = require('ioredis') as new (port: number, options?: object) => Redis;
  const [publisher, subscriber] = [new Client(port, { enableAutoPipelining: true }), new Client(port)];
  const listeners = new Map<string, Listener>();
  subscriber.on('messageBuffer', (topic, data) => listeners.get(topic.toString())?.(data));
  return {
    subscribe: (topic, listener) => {
      listeners.set(topic, listener);
      return subscriber.subscribe(topic);
    },
    publish: (topic, data) => publisher.publish(topic, data),
  };
}

async function natsBus(port: number): Promise<Bus> {
  const nats = await (require('nats') as { connect(options: object): Promise<Nats> }).connect({ port });
  return {
    subscribe: (topic, listener) => {
      nats.subscribe(topic, { callback: (_, { data }) => listener(data) });
      return nats.flush();
    },
    publish: (topic, data) => nats.publish(topic, data),
  };
}
