import { MessageType } from 'socket.io-adapter';
import { Throttle } from '../../core/util/rate-limit.ts';
import type { Cluster, Logger, Member, TopicMessage } from '../../index.ts';
import { type Batch, type Entry, type Envelope, encodeBatch, entryOf, parseBatch } from './batch.ts';
import { Servers } from './servers.ts';

/** Each kind of problem is reported at most once in this time, with a count, ms. */
const WARN_MS = 10_000;

/** The adapter of one namespace, as the bus sees it. */
export interface Endpoint extends Sweepable {
  receive(member: string, message: Envelope): void;
  /** Announces this server to the others. */
  announce(): void;
  /** Forgets the servers of a member that is dead or has left. */
  drop(member: string): void;
  /** Detaches at once if its close() has begun. */
  finishClose(): void;
}

export interface BusOptions {
  readonly topic: string;
  readonly via: 'broadcast' | 'publish';
  readonly logger: Pick<Logger, 'warn'> | undefined;
}

/** Shortest time between two broadcast batches that are not full, ms. It is the most that batching delays an event. */
const BATCH_MS = 10;
/** A batch is sent when it reaches this size, bytes. Above 64 KiB a broadcast takes a slower path. */
const BATCH_BYTES = 62 * 1024;
/**
 * The JSON overhead of one entry in a batch, bytes: brackets, commas, and the `null` that replaces `Entry.head` when it
 * equals that of the previous entry.
 */
const FRAMING_BYTES = 8;

const SWEEP_MS = 1000;
/** Every fifth sweep sends the heartbeats. */
const SWEEPS_PER_BEAT = 5;

/** A namespace, as far as it has periodic work. */
interface Sweepable {
  /** Forgets the servers that have fallen silent, and sends a heartbeat if needed. Returns false once it is idle. */
  sweep(nowMs: number, isBeat: boolean): boolean;
}

/**
 * The one timer of a Socket.IO server. A single heartbeat keeps the server counted in all namespaces (see Servers), so
 * only those that have lately heard another server have periodic work. The timer does not keep the process alive.
 */
export class Heartbeats {
  readonly #awake = new Set<Sweepable>();
  readonly #timer: NodeJS.Timeout;

  constructor(beat: () => void) {
    let sweeps = 0;
    this.#timer = setInterval(() => {
      const isBeat = ++sweeps % SWEEPS_PER_BEAT === 0;
      const nowMs = performance.now();
      if (isBeat) beat();
      for (const namespace of this.#awake) if (!namespace.sweep(nowMs, isBeat)) this.#awake.delete(namespace);
    }, SWEEP_MS).unref();
  }

  get isIdle(): boolean {
    return this.#awake.size === 0;
  }

  wake(namespace: Sweepable): void {
    this.#awake.add(namespace);
  }

  forget(namespace: Sweepable): void {
    this.#awake.delete(namespace);
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

/**
 * Collects messages for one destination into batches. The first message after an idle period is sent in the same turn
 * of the event loop.
 */
class EntryBatcher {
  readonly #pauseMs: number;
  readonly #send: (entries: readonly Entry[]) => void;
  readonly #onIdle: () => void;
  #entries: Entry[] = [];
  #bytes = 0;
  #isBusy = false;

  /** With a `pauseMs` of 0, a batch has the messages of one turn. */
  constructor(pauseMs: number, send: (entries: readonly Entry[]) => void, onIdle: () => void = () => {}) {
    this.#pauseMs = pauseMs;
    this.#send = send;
    this.#onIdle = onIdle;
  }

  add(entry: Entry): void {
    const headBytes = (): number => (entry.head === this.#entries.at(-1)?.head ? 0 : entry.head.length);
    if (this.#bytes + headBytes() + entry.bytes + FRAMING_BYTES > BATCH_BYTES) this.flush();
    this.#bytes += headBytes() + entry.bytes + FRAMING_BYTES;
    this.#entries.push(entry);
    if (this.#isBusy) return;
    this.#isBusy = true;
    // queueMicrotask() would create an AsyncResource for each batch.
    void Promise.resolve().then(() => this.#tick());
  }

  flush(): void {
    const entries = this.#entries;
    if (entries.length === 0) return;
    this.#entries = [];
    this.#bytes = 0;
    this.#send(entries);
  }

  #tick(): void {
    this.#isBusy = this.#entries.length > 0 && this.#pauseMs > 0;
    this.flush();
    if (this.#isBusy) setTimeout(() => this.#tick(), this.#pauseMs);
    else this.#onIdle();
  }
}

/** Carries the messages of all namespaces of one Socket.IO server over a topic. */
export class Bus {
  readonly servers: Servers;
  readonly heartbeats: Heartbeats;
  readonly #cluster: Cluster;
  readonly #topic: string;
  readonly #logger: Pick<Logger, 'warn'> | undefined;
  /** By namespace. */
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #toAll: EntryBatcher;
  readonly #batchMs: number;
  /** Batches of outgoing responses, by the member that will receive them. */
  readonly #toOne = new Map<string, EntryBatcher>();
  /** The sender and sequence number of each member's last broadcast. */
  readonly #last = new Map<string, Pick<Batch, 'sender' | 'sequence'>>();
  readonly #problems = new Map<string, number>();
  readonly #warnings = new Throttle(WARN_MS);
  readonly #stop: () => void;
  #sequence = 0;

  /** `onStop` is called when the last namespace has closed. Throws ERR_ARGUMENT_INVALID for a wrong topic. */
  constructor(cluster: Cluster, { topic, via, logger }: BusOptions, onStop: () => void) {
    this.#cluster = cluster;
    this.#topic = topic;
    this.#logger = logger;
    this.#batchMs = via === 'publish' ? 0 : BATCH_MS;
    this.#toAll = new EntryBatcher(this.#batchMs, (entries) => this.#sendToAll(via, entries));
    const unsubscribe = cluster.subscribe(topic, (message) => this.#receive(message));
    this.servers = new Servers(cluster, topic);
    this.heartbeats = new Heartbeats(() => {
      if (!cluster.isStopped) this.#beat();
      // The sweeps go on until they have forgotten the other servers, so that requests stop waiting for those.
      else if (this.heartbeats.isIdle && this.servers.list().length === 0) this.heartbeats.stop();
    });
    const announce = (): void => {
      for (const endpoint of this.#endpoints.values()) endpoint.announce();
    };
    const greet = ({ name }: Member): void => {
      // When a member rejoins, ask it for the id of its Socket.IO server. If the member was only paused, that server
      // does not know that we have dropped it, and would not announce itself until its next heartbeat.
      if (this.#last.has(name)) void this.servers.discover([name]);
      announce();
    };
    const drop = ({ name }: Member): void => {
      // Keep the last sequence number of a dead member, because it may return, and the number then shows whether we
      // have missed messages. Forget the number only when the member has left.
      if (cluster.member(name)?.status === 'left') this.#last.delete(name);
      this.#drop(name);
    };
    cluster.on('join', greet).on('rejoined', announce).on('dead', drop).on('leave', drop);
    const forgetLeave = cluster.beforeLeave(() => this.#flush());
    this.#stop = () => {
      forgetLeave();
      unsubscribe();
      this.servers.stop();
      this.heartbeats.stop();
      cluster.off('join', greet).off('rejoined', announce).off('dead', drop).off('leave', drop);
      onStop();
    };
  }

  attach(namespace: string, endpoint: Endpoint): void {
    this.#endpoints.set(namespace, endpoint);
  }

  /** Makes way for a successor: the closing endpoint of this namespace, or of each, stops waiting for its requests. */
  finishCloses(namespace: string | undefined): void {
    if (namespace !== undefined) this.#endpoints.get(namespace)?.finishClose();
    else for (const endpoint of this.#endpoints.values()) endpoint.finishClose();
  }

  /** Removes a namespace's endpoint. It first sends all waiting messages, because the process may be about to leave. */
  detach(namespace: string, endpoint: Endpoint): void {
    this.#flush();
    this.heartbeats.forget(endpoint);
    if (this.#endpoints.get(namespace) !== endpoint) return;
    this.#endpoints.delete(namespace);
    if (this.#endpoints.size === 0) this.#stop();
  }

  /** Sends a message to all members, or to one. Never throws. */
  publish(message: Envelope, member?: string): void {
    // Drop heartbeats once the cluster has stopped. They are recognized by having no `data`.
    if (this.#cluster.isStopped && !('data' in message)) return;
    try {
      const entry = entryOf(message);
      (member === undefined ? this.#toAll : this.#batcherOf(member)).add(entry);
    } catch (error) {
      this.warn('an event cannot be serialized', String(error));
    }
  }

  warn(problem: string, detail: string): void {
    const count = (this.#problems.get(problem) ?? 0) + 1;
    this.#problems.set(problem, count);
    if (!this.#warnings.admits(performance.now(), problem)) return;
    const [code, message] = ['HEARSAY_SOCKET_IO', `Socket.IO adapter: ${problem} (${count} so far): ${detail}`];
    if (this.#logger) this.#logger.warn({ code, cluster: this.#cluster.name, count }, message);
    else process.emitWarning(message, { type: 'HearsayWarning', code });
  }

  /** The heartbeat gets a batch of its own, because a batch that closes a namespace is no sign of life. */
  #beat(): void {
    this.#toAll.flush();
    this.#endpoints.values().next().value?.announce();
    this.#toAll.flush();
  }

  #flush(): void {
    for (const batcher of [this.#toAll, ...this.#toOne.values()]) batcher.flush();
  }

  #sendToAll(via: BusOptions['via'], entries: readonly Entry[]): void {
    const batch = encodeBatch(this.servers.ownId, ++this.#sequence, entries);
    const sent =
      via === 'publish'
        ? this.#cluster.publish(this.#topic, batch, { self: false })
        : this.#cluster.broadcast(batch, { topic: this.#topic, order: 'sender', ack: false });
    sent.catch((error: Error) => this.warn('a batch of events was not sent', error.message));
  }

  #batcherOf(member: string): EntryBatcher {
    const send = (entries: readonly Entry[]): void => {
      this.#cluster
        .send(member, encodeBatch(this.servers.ownId, 0, entries), { topic: this.#topic, reliable: true })
        .catch((error: Error) => this.warn('a batch of responses was not sent', error.message));
    };
    const batcher = this.#toOne.get(member) ?? new EntryBatcher(this.#batchMs, send, () => this.#toOne.delete(member));
    this.#toOne.set(member, batcher);
    return batcher;
  }

  #receive({ from, data }: TopicMessage): void {
    const batch = parseBatch(data);
    if (batch === undefined) {
      this.warn('an invalid batch was dropped', `it came from ${JSON.stringify(from)}`);
      return;
    }
    for (const message of batch.messages) {
      const endpoint = this.#endpoints.get(message.nsp);
      const response = endpoint ? undefined : this.servers.emptyResponse(message);
      if (response) this.publish(response, from);
      try {
        endpoint?.receive(from, message);
      } catch (error) {
        // A listener of the program has thrown. Rethrow the error later as an uncaught exception, so that the rest of
        // the batch is still delivered.
        process.nextTick(() => {
          throw error;
        });
      }
    }
    const status = this.#cluster.isStopped ? undefined : this.#cluster.member(from)?.status;
    if (batch.sequence > 0 && status !== undefined) this.#noteSequence(from, batch);
    // The main namespace closes only when its whole server closes, so its ADAPTER_CLOSE means that the server is gone.
    const closes = batch.messages.filter(({ type }) => type === MessageType.ADAPTER_CLOSE);
    // A batch may arrive after its sender has gone. Do not register that server again, or requests would wait for it.
    if (status === 'dead' || status === 'left' || closes.some(({ nsp }) => nsp === '/')) this.#drop(from);
    else if (batch.sequence > 0 && closes.length === 0) this.servers.add(from, batch.sender);
  }

  #noteSequence(from: string, { sender, sequence }: Batch): void {
    const last = this.#last.get(from);
    if (last === undefined)
      for (const name of this.#last.keys()) if (!this.#cluster.member(name)) this.#last.delete(name);
    this.#last.set(from, { sender, sequence });
    if (last?.sender !== sender || sequence <= last.sequence + 1) return;
    this.warn(
      'events were missed',
      `${sequence - last.sequence - 1} batches of ${JSON.stringify(from)} did not arrive`,
    );
  }

  #drop(member: string): void {
    this.servers.drop(member);
    for (const endpoint of this.#endpoints.values()) endpoint.drop(member);
  }
}
