import { EventEmitter } from 'node:events';
import { DgramSocket } from '../../core/transport/udp-dgram.ts';
import { type Address, formatAddress, isLoopback, parseIp } from '../../core/util/address.ts';
import { ByteReader } from '../../core/util/byte-reader.ts';
import { textOf } from '../../core/util/bytes.ts';
import { whenAborted, within } from '../../core/util/deadline.ts';
import { ERROR_CODES, HearsayError } from '../../core/util/errors.ts';
import { jsonText } from '../../core/util/json-text.ts';
import { MS } from '../../core/util/options.ts';
import { systemNonces } from '../../core/wire/crypto.ts';
import { Keyring } from '../../core/wire/keyring.ts';
import { labelBytes } from '../../core/wire/label.ts';
import { PacketEnvelope } from '../../core/wire/packet.ts';
import { FRAME, textField } from '../../features/layers/leaves/message.ts';
import type { LeafAnswerer, LeafEngine, LeafEvent, LeafStats } from '../../features/leaf/engine.ts';
import type { Answers } from '../api/calls/requests.ts';
import { failureWarner, lateCall } from '../api/shutdown/late-calls.ts';
import { untilAborted } from '../api/topics/subscription-signals.ts';
import {
  type FlushOptions,
  flushSignal,
  type JsonListener,
  type PublishOptions,
  publishOptions,
  type SubscriptionOptions,
  type TopicListener,
} from '../api/topics/topics.ts';
import { aborted, stopped } from '../bridge/abort.ts';
import { checkLeafMessage, type Delivery } from '../bridge/delivery.ts';
import { systemClock, wallUs } from '../bridge/system-clock.ts';
import type { Message } from '../events/events.ts';
import { type LogLevel, type PartialLogger, warn } from '../events/logger.ts';
import {
  dataArgument,
  msArgument,
  optionsArgument,
  targetArgument,
  targetsArgument,
  topicArgument,
} from '../input/arguments.ts';
import { findSeeds } from '../input/find-seeds.ts';
import { loopbackFor } from '../input/loopback-only.ts';
import { assertStarted, checkEventNames, type EventNames } from '../input/mistakes.ts';
import type { Seeds } from '../seeds/lookup.ts';
import { type AskCore, LeafMap } from './map.ts';
import { LeafOffers } from './offers.ts';
import { type LeafOptions, type LeafSettings, leafSettings } from './options.ts';
import { LeafPublisher } from './publisher.ts';
import { LeafRegistry } from './registry.ts';
import { encodeMixed, parseFarewell, parseMixed, piecesOf } from './request.ts';
import { LeafSubscriber } from './subscriber.ts';

/** How long start() waits for a core member, ms. */
const START_MS = 5000;
/** How long start() waits when another leaf holds our name, ms. It is longer because that leaf may be gone soon. */
const START_NAMED_MS = 9000;
/** After this time without a core member, the names of the seeds are resolved again, ms. */
const RESOLVE_MS = 10_000;
/** How long core members have for an answer, ms. */
const ANSWER_MS = 10_000;
/** The same for topics. It outlasts a poll and all retransmissions, so no request arrives after its successor. */
const TOPICS_MS = 60_000;
const ASK_TIMEOUT_MS = 5000;
/** How long leave() waits for running listeners, ms. */
const LISTENERS_MS = 5000;

/** A message for a leaf. */
export type LeafMessage = Pick<Message, 'from' | 'data'> & {
  /** A 'broadcast' was sent to all, a 'stream' message to this leaf. */
  readonly via: 'broadcast' | 'stream';
};

/** The events of a Leaf, with their arguments. */
export interface LeafEventMap {
  /** A broadcast, or a message to this leaf. */
  message: [message: LeafMessage];
  /** The leaf is attached to this core member, `ip:port`. */
  attached: [core: string];
  /** This core member does not answer any more. The leaf looks for another one. */
  detached: [core: string];
  /** The socket is broken, and the leaf has stopped. */
  error: [error: Error];
}

const LEAF_EVENTS: EventNames<LeafEventMap> = { message: true, attached: true, detached: true, error: true };

/**
 * A node without a list of members: for phones, functions, and processes behind NAT (docs/leaves.md).
 * `Cluster.start({ role: 'leaf', seeds })` makes one. It costs the same in a cluster of any size.
 *
 * ```js
 * const leaf = await Cluster.start({ role: 'leaf', name: 'phone-7', seeds: ['10.0.0.1:7946'] });
 * leaf.on('message', ({ from, data }) => console.log(from, data));
 * await leaf.broadcast('hello');
 * await leaf.map('settings').get('colour');
 * ```
 */
export class Leaf extends EventEmitter<LeafEventMap> implements AsyncDisposable {
  /** The name under which members see this leaf. */
  readonly name: string;
  readonly #settings: LeafSettings;
  readonly #engine: LeafEngine;
  readonly #socket: DgramSocket;
  #timer: NodeJS.Timeout | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  /** Ends a running lookup of seeds. */
  readonly #lookups = new AbortController();
  #stopping: Promise<void> | undefined;
  #forgetSignal: () => void = () => {};
  #isNameTaken = false;
  /** Makes start() stop waiting for a core member. */
  #endStart: () => void = () => {};
  readonly #offers = new LeafOffers(
    (core, request) => this.#request(FRAME.ask, [encodeMixed(request)], core),
    () => this.#engine.homes,
  );
  readonly #subscriber = new LeafSubscriber({
    cores: () => this.#engine.homes,
    ask: (core, request) => this.#request(FRAME.ask, [encodeMixed(request)], core, TOPICS_MS),
    warn: (code, message) => this.#log('warn', { code }, message),
    warnProgram: (code, fields, message) => warn(this.#settings.logger, code, { leaf: this.name, ...fields }, message),
  });
  readonly #publisher = new LeafPublisher({
    home: (isUsable) => this.#home(isUsable),
    ask: (core, request, data = new Uint8Array(0)) =>
      this.#request(FRAME.ask, [encodeMixed(request, data)], core, TOPICS_MS),
  });
  #onPlan: (() => void) | undefined;
  readonly #resolver: NodeJS.Timeout;

  private constructor(settings: LeafSettings, seeds: readonly Address[], Engine: typeof LeafEngine) {
    super();
    assertStarted('Leaf', Engine);
    checkEventNames('a leaf', this, LEAF_EVENTS);
    this.#resolver = setInterval(() => void this.#resolveAgain(), RESOLVE_MS).unref();
    this.name = settings.name;
    this.#settings = settings;
    const { isLoopbackOnly } = settings;
    const wildcard = seeds.some(({ ip }) => ip.length === 16) ? '::' : '0.0.0.0';
    const host = isLoopbackOnly ? loopbackFor(settings.seeds) : wildcard;
    this.#socket = new DgramSocket(
      { ip: parseIp(host) as Uint8Array, port: settings.port },
      {
        packet: (from, bytes) => this.#engine.receive(performance.now(), from, bytes),
        turn: () => this.#plan(),
        error: (error) => {
          void this.stop();
          const text = `the leaf has stopped because its socket failed: ${error.message}; start a new one`;
          const failure = new HearsayError('ERR_TRANSPORT_FAILED', text, { cause: error });
          this.#log('error', { err: failure }, text);
          this.emit('error', failure);
        },
      },
    );
    this.#engine = new Engine(settings.name, seeds, envelopeOf(settings), {
      random: Math.random,
      send: (to, bytes) => {
        if (!isLoopbackOnly || isLoopback(to.ip)) this.#socket.send(to, bytes);
      },
      emit: (event) => this.#onEvent(event),
    });
  }

  /**
   * Resolves when a core member has accepted the leaf. If none accepts it, start() resolves after 5 s anyway, and the
   * leaf keeps trying. (With `requireJoin: true` it rejects with ERR_JOIN_FAILED instead.) Rejects with
   * ERR_CONFIG_INVALID, ERR_RESOLVE_FAILED, ERR_NAME_CONFLICT, ERR_BIND_FAILED or ERR_ABORTED.
   */
  static async start(options: LeafOptions<Seeds, PartialLogger>): Promise<Leaf> {
    const settings = leafSettings(options);
    const { signal } = options;
    if (signal?.aborted) throw aborted(signal);
    const engine = await import('../../features/leaf/engine.ts');
    const leaf = new Leaf(settings, await resolved(settings, signal), engine.LeafEngine);
    await leaf.#socket.open();
    if (signal?.aborted) {
      await leaf.stop();
      throw aborted(signal);
    }
    if (settings.unref) leaf.#socket.unref();
    if (signal) leaf.#forgetSignal = whenAborted(signal, () => void leaf.stop());
    leaf.#log(
      'info',
      { seeds: settings.seeds, encrypted: settings.keys.length > 0, label: settings.label },
      'leaf started',
    );
    leaf.#plan();
    const isAttached = await leaf.#firstCore();
    if (signal?.aborted) throw aborted(signal);
    if (isAttached) return leaf;
    if (!leaf.#isNameTaken && !settings.requireJoin) {
      if (leaf.neighbours.length === 0)
        leaf.#log(
          'warn',
          { code: 'HEARSAY_NO_SEED', seeds: settings.seeds },
          'no seed has answered; the leaf keeps trying',
        );
      return leaf;
    }
    await leaf.stop();
    if (leaf.#isNameTaken) {
      const text = `name: another leaf has the name ${JSON.stringify(leaf.name)}; give each its own name`;
      throw new HearsayError('ERR_NAME_CONFLICT', text);
    }
    throw new HearsayError(
      'ERR_JOIN_FAILED',
      `none of the seeds ${settings.seeds.join(', ')} takes this leaf; check the addresses, the keys and the label`,
    );
  }

  /**
   * The core members to which the leaf is attached, `ip:port` each. There are normally two, and fewer while the leaf
   * looks for a replacement.
   */
  get cores(): readonly string[] {
    return this.#engine.cores.map(formatAddress);
  }

  /** Names of up to six other leaves. This leaf exchanges broadcasts with them while no core member can be reached. */
  get neighbours(): readonly string[] {
    return this.#engine.neighbours;
  }

  /** True once the leaf has begun to stop. */
  get isStopped(): boolean {
    return this.#stopping !== undefined;
  }

  /** What the leaf has sent and received since its start. */
  get stats(): LeafStats {
    const { notJson } = this.#subscriber.subscriptions;
    return { ...this.#engine.stats, ...(notJson > 0 && { notJson }) };
  }

  /**
   * Sends up to 64 KiB to all members and leaves. Each gets it once, as a 'message' event with `via: 'broadcast'`.
   * Resolves when the members have answered. The result counts only members, not leaves.
   */
  async broadcast(data: Uint8Array | string): Promise<Delivery> {
    const bytes = messageArgument('broadcast', data);
    const answer = await this.#wait((nowMs, done) => this.#engine.broadcast(nowMs, bytes, ANSWER_MS, done));
    const fields = new ByteReader(answer);
    const [delivered, silent, unconfirmed] = [fields.u32(), fields.u32(), fields.u32()];
    const silentNames: string[] = [];
    while (fields.left > 0) silentNames.push(fields.text());
    return { delivered, silent, unconfirmed, silentNames };
  }

  /**
   * Sends up to 64 KiB to a member or to another leaf, by its name, as a 'message' event. Resolves when the message has
   * arrived. Rejects with ERR_MEMBER_UNKNOWN when nobody has this name. After ERR_TIMEOUT, the message may still have
   * arrived.
   */
  async send(to: string, data: Uint8Array | string): Promise<void> {
    const name = targetArgument('to', to);
    await this.#request(FRAME.send, [textField(name), messageArgument('send', data)]);
  }

  /** Calls `listener` with each message that is published with this topic: see Cluster.subscribe(). */
  subscribe(topic: string, listener: TopicListener, options?: SubscriptionOptions): () => void {
    return this.#subscriber.subscriptions.add(topic, listener, options);
  }

  /** Like subscribe(), with `data` parsed as JSON: see Cluster.subscribeJson(). */
  subscribeJson<T = unknown>(topic: string, listener: JsonListener<T>, options?: SubscriptionOptions): () => void {
    return this.#subscriber.subscriptions.add(topic, listener, options, 'json');
  }

  /** Resolves when the publishers know the subscriptions so far. Rejects when no core member takes them in 10 s. */
  subscribed(): Promise<void> {
    return this.#subscriber.subscribed();
  }

  /**
   * Publishes up to 64 KiB through a core member, and resolves when that member has the message, or with `confirm` the
   * subscribers. After ERR_TIMEOUT, it may still have been published.
   */
  publish(topic: string, data: Uint8Array | string, options?: PublishOptions): Promise<void> {
    return this.#unlessLate(this.#publish('bytes', topic, data, options));
  }

  /** Like publish(), with the value serialized as JSON. subscribeJson() reads it. */
  publishJson(topic: string, value: unknown, options?: PublishOptions): Promise<void> {
    return this.#unlessLate(this.#publish('json', topic, value, options));
  }

  #unlessLate(sent: Promise<void>): Promise<void> {
    return this.#stopping ? lateCall(sent, (error) => this.#warnOfFailure('publish()', error)) : sent;
  }

  async #publish(
    form: 'bytes' | 'json',
    topic: string,
    data: unknown,
    options: PublishOptions | undefined,
  ): Promise<void> {
    topicArgument(topic);
    const bytes = messageArgument('publish', form === 'json' ? jsonText(data, 'value', 'ERR_MESSAGE_TOO_LARGE') : data);
    const { self = true, confirm, signal } = publishOptions(options);
    if (this.#stopping) throw stopped();
    const sent = confirm ? this.#publisher.publishConfirmed(topic, bytes) : this.#publisher.publish(topic, bytes);
    if (self) this.#subscriber.deliver(this.name, topic, bytes.slice());
    await (signal ? untilAborted(this.#subscriber.subscriptions.signals, signal, sent) : sent);
  }

  /**
   * Resolves when the subscribers have what this leaf has published so far: see Cluster.flush(). Rejects with
   * ERR_TIMEOUT when the leaf has lost the core member that took the messages.
   */
  async flush(options: FlushOptions = {}): Promise<void> {
    const signal = flushSignal(options);
    if (this.#stopping) throw stopped();
    await this.#publisher.flush(signal);
  }

  /** Names of the core members to which another leaf is attached; empty when there is no such leaf. */
  async find(name: string): Promise<string[]> {
    const fields = new ByteReader(await this.#request(FRAME.find, [textField(targetArgument('name', name))]));
    const cores: string[] = [];
    while (fields.left > 0) cores.push(fields.text());
    return cores;
  }

  /** Sends a request to members through a core member: see Cluster.ask(). */
  async ask(
    members: readonly string[],
    data: Uint8Array | string,
    options: { readonly timeoutMs?: number | undefined } = {},
  ): Promise<Answers> {
    const timeoutMs = msArgument('timeoutMs', optionsArgument(options, { timeoutMs: MS }).timeoutMs, ASK_TIMEOUT_MS);
    const request = { do: 'ask', members: targetsArgument('members', members), timeoutMs } as const;
    const fields = [encodeMixed(request, messageArgument('ask', data))];
    const waitMs = ANSWER_MS + Math.max(0, timeoutMs - ASK_TIMEOUT_MS);
    const reply = await this.#wait((nowMs, done) => this.#engine.requestOnce(nowMs, FRAME.ask, fields, waitMs, done));
    const { head, bytes } = parseMixed(reply);
    const { lengths, errors, silent, unable } = head as {
      readonly lengths: readonly (readonly [name: string, length: number])[];
      readonly errors: readonly (readonly [name: string, text: string])[];
      readonly silent: readonly string[];
      readonly unable: readonly string[];
    };
    const texts = piecesOf(
      bytes,
      lengths.map(([, length]) => length),
    );
    const answers = new Map(lengths.map(([name], i) => [name, texts[i] as Uint8Array]));
    return { answers, errors: new Map(errors), silent, unable };
  }

  /** A replicated map. Its methods ask a core member, so they return promises. */
  map(name: string): LeafMap {
    return new LeafMap(targetArgument('name', name), this.#askCore);
  }

  /** The services of the cluster. Its methods ask a core member, so they return promises. */
  registry(): LeafRegistry {
    return new LeafRegistry(this.#askCore, this.#offers);
  }

  /**
   * Notifies the core members that the leaf is leaving, then stops. `await using` does the same.
   * Running listeners get five seconds. So do published messages, whose promises reject after that.
   */
  async leave(): Promise<void> {
    await this.#subscriber.subscriptions.calls.running.awaitEnd(this.#leave());
  }

  async #leave(): Promise<void> {
    const { calls } = this.#subscriber.subscriptions;
    calls.beginEnd(this.#warnOfFailure);
    this.#subscriber.stop();
    if (!calls.running.isIdle && !(await within(systemClock(false), LISTENERS_MS, calls.running.finished())))
      this.#warnOfEnd(
        `this leaf stops before these have finished: ${calls.running.giveUp(calls.running.begun).join(', ')}`,
      );
    if (this.#publisher.settled) await this.#publisher.drain();
    this.#engine.leave();
    await this.stop();
  }

  /** Stops at once without notifying the core members. Safe to call twice. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  /** Calls leave(), at the end of a block with `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.leave();
  }

  async #stop(): Promise<void> {
    this.#forgetSignal();
    this.#lookups.abort();
    this.#subscriber.stop();
    this.#subscriber.subscriptions.calls.beginEnd(this.#warnOfFailure);
    this.#endStart();
    clearTimeout(this.#timer);
    clearInterval(this.#resolver);
    await this.#socket.close();
    this.#engine.leave();
    this.#offers.end();
    this.#onPlan?.();
    this.#log('info', {}, 'leaf stopped');
  }

  readonly #warnOfEnd = (message: string): void => this.#log('warn', { code: 'HEARSAY_SHUTDOWN' }, message);
  readonly #warnOfFailure = failureWarner(this.#warnOfEnd);

  #log(level: LogLevel, fields: object, message: string): void {
    this.#settings.logger[level]({ leaf: this.name, ...fields }, message);
  }

  readonly #askCore: AskCore = (request, data = new Uint8Array(0)) =>
    this.#request(FRAME.ask, [encodeMixed(request, data)]);

  /** Sends a request to the core member `core`, or to any core member if it is omitted. Resolves with the answer. */
  #request(type: number, fields: readonly Uint8Array[], core?: number, ms = ANSWER_MS): Promise<Uint8Array> {
    return this.#wait((nowMs, done) => this.#engine.request(nowMs, type, fields, ms, done, core));
  }

  /** The oldest long-term session. A temporary one could be closed under a request that must not be repeated. */
  #home(isUsable: (core: number) => boolean): Promise<number> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(noAnswer()), ANSWER_MS);
      this.#onPlan = () => {
        const home = this.#engine.homes.find(isUsable);
        if (home === undefined && !this.#stopping) return;
        clearTimeout(timer);
        this.#onPlan = undefined;
        if (home === undefined || this.#stopping) reject(stopped());
        else resolve(home);
      };
      this.#onPlan();
    });
  }

  /** Waits for the answer of a core member. */
  async #wait(start: (nowMs: number, done: LeafAnswerer) => boolean): Promise<Uint8Array> {
    if (this.#stopping) throw stopped();
    const { isDone, data } = await new Promise<{ isDone: boolean; data: Uint8Array | undefined }>((resolve, reject) => {
      if (!start(performance.now(), (isDone, data) => resolve({ isDone, data: data?.slice() })))
        reject(new HearsayError('ERR_TIMEOUT', 'too many requests are in flight; wait for one of them'));
      this.#plan();
    });
    if (this.#stopping) throw stopped();
    if (isDone && data) return data;
    throw data ? errorOf(textOf(data)) : noAnswer();
  }

  #onEvent(event: LeafEvent): void {
    if (event.type === 'message') {
      const { from, payload, via } = event;
      this.#subscriber.subscriptions.calls.emit(this, 'message', { from, data: payload.slice(), via });
    } else if (event.type === 'nameTaken') this.#isNameTaken = true;
    else if (event.type === 'farewell') {
      const farewell = parseFarewell(event.data);
      if (farewell) this.#publisher.onFarewell(event.session, farewell);
      else this.#engine.stats.packetsRefused++;
    } else if (event.type === 'neighbour') {
      // A leaf can work with neighbouring leaves alone, so start() need not wait for a core member any longer.
      if (!this.#settings.requireJoin) this.#endStart();
    } else {
      const core = formatAddress(event.core);
      this.#log('info', { core }, event.type === 'attached' ? 'leaf attached' : 'leaf detached');
      this.#subscriber.subscriptions.calls.emit(this, event.type, core);
    }
  }

  /** Waits for the first core member to accept the leaf. Resolves with false on timeout. */
  async #firstCore(): Promise<boolean> {
    const isAttached = await this.#attachedWithin(START_MS);
    return isAttached || (this.#isNameTaken && this.#attachedWithin(START_NAMED_MS - START_MS));
  }

  #attachedWithin(ms: number): Promise<boolean> {
    return new Promise((resolve) => {
      const finish = (isAttached: boolean): void => {
        clearTimeout(timer);
        this.off('attached', attached);
        this.#endStart = () => {};
        resolve(isAttached);
      };
      const attached = (): void => finish(true);
      const timer = setTimeout(finish, ms, false);
      this.#endStart = () => finish(false);
      this.once('attached', attached);
    });
  }

  /** Resolves the seeds again, because their addresses may have changed while the leaf had no core member. */
  async #resolveAgain(): Promise<void> {
    if (this.cores.length === 0)
      this.#engine.seeds = await resolved(this.#settings, this.#lookups.signal).catch(() => []);
  }

  /** Sets the timer for the engine. */
  #plan(): void {
    this.#offers.renew();
    this.#subscriber.renew();
    this.#onPlan?.();
    const { dueMs } = this.#engine;
    if (this.#stopping || dueMs === this.#dueMs) return;
    this.#dueMs = dueMs;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(
      () => {
        this.#dueMs = Number.POSITIVE_INFINITY;
        this.#engine.tick(performance.now());
        this.#plan();
      },
      Math.max(0, dueMs - performance.now()),
    );
    if (this.#settings.unref) this.#timer.unref();
  }
}

/** The methods that a member has and a leaf lacks, each with advice on what to use instead. */
const ELSEWHERE: Readonly<Record<string, string>> = {
  members: 'a leaf holds no list of members; ask() one of them, or use a member',
  member: 'a leaf holds no list of members; find() says where another leaf is',
  owners: 'a leaf holds no list of members; ask() a member',
  oldest: 'a leaf holds no list of members; ask() a member',
  zones: 'a leaf holds no list of members; ask() a member',
  join: 'a leaf finds its core members itself; pass more `seeds` to start()',
  answer: 'nobody asks a leaf; answer a message with send()',
  setMeta: 'a leaf has no metadata; write into a map()',
  setTags: 'a leaf has no tags; write into a map()',
  callLayer: 'a leaf runs no layers; ask() a member that does',
};
refuseCalls(Leaf.prototype, ELSEWHERE);
refuseCalls(LeafRegistry.prototype, {
  fetch: 'a leaf holds no list of services; choose one of instances()',
  upstream: 'a leaf holds no list of services; choose one of instances()',
  ready: 'a leaf holds no list of services; call instances() until there is one',
  watch: 'a leaf hears of no changes; call instances() again',
});
refuseCalls(LeafMap.prototype, { on: 'a leaf hears of no changes; call get() again, or let the writer broadcast()' });

function refuseCalls(prototype: object, advices: Readonly<Record<string, string>>): void {
  for (const [method, advice] of Object.entries(advices)) {
    Object.defineProperty(prototype, method, {
      value: () => {
        throw new HearsayError('ERR_LEAF_UNABLE', `${method}: ${advice} (docs/leaves.md)`);
      },
    });
  }
}

function envelopeOf({ keys, label }: LeafSettings): PacketEnvelope {
  return new PacketEnvelope({
    keyring: Keyring.create(keys, keys[0] ?? new Uint8Array(0)),
    label: labelBytes(label),
    protocolVersion: 2,
    verifyIncoming: true,
    verifyOutgoing: true,
    compression: true,
    skipInboundLabelCheck: false,
    nonces: systemNonces(wallUs),
  });
}

async function resolved({ seeds, lookUp }: LeafSettings, stopped?: AbortSignal): Promise<readonly Address[]> {
  const { others, neighbours, problems } = await findSeeds(
    seeds,
    () => false,
    undefined,
    (source) => lookUp(source, stopped),
  );
  if (others.length > 0) return [...others, ...neighbours];
  throw new HearsayError('ERR_RESOLVE_FAILED', problems.join('; '));
}

function noAnswer(): HearsayError {
  return new HearsayError('ERR_TIMEOUT', 'no core member has answered in time');
}

function messageArgument(what: string, data: unknown): Uint8Array {
  const bytes = dataArgument('data', data);
  checkLeafMessage(what, bytes);
  return new Uint8Array(bytes);
}

/** Rebuilds an error from a core member's reply, which holds the error's code and message. */
function errorOf(text: string): HearsayError {
  const end = text.indexOf(' ');
  const code = ERROR_CODES.find((known) => known === text.slice(0, end));
  return code ? new HearsayError(code, text.slice(end + 1)) : new HearsayError('ERR_LAYER_FAILED', text);
}
