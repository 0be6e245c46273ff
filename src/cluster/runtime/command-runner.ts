import type { Calls } from '../../core/calls/calls.ts';
import type { LeaseRequest } from '../../core/calls/lease-port.ts';
import { JOINS_AT_A_TIME, type JoinOutcome, type ResolvedSeeds } from '../../core/driver/seed-watch.ts';
import type { GossipEvent } from '../../core/protocol/base/types.ts';
import type { GossipEngine } from '../../core/protocol/engine.ts';
import type { LayerStep } from '../../core/protocol/layer-runner/layers.ts';
import { type Address, formatAddress } from '../../core/util/address.ts';
import type { Clock } from '../../core/util/clock.ts';
import { within } from '../../core/util/deadline.ts';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { STATUS } from '../../core/wire/constants.ts';
import { fingerprintOf, type Keyring } from '../../core/wire/keyring.ts';
import { type Broadcast, type BroadcastCommands, broadcast } from '../../features/layers/broadcast/index.ts';
import { callLayer } from '../../features/layers/call.ts';
import type { LeafUnicast } from '../../features/layers/leaves/index.ts';
import { DELIVERY } from '../../features/layers/leaves/message.ts';
import { deliveryError } from '../../features/layers/leaves/unicast.ts';
import { maps } from '../../features/layers/maps.ts';
import { isFullyEncrypted } from '../../features/layers/messages/key-steps.ts';
import { messages, type Unicast } from '../../features/layers/messages/messages.ts';
import { topics } from '../../features/layers/topics/index.ts';
import { sendDeposits } from '../../features/shards/deposits.ts';
import { sendUnrouted, type Unrouted } from '../../features/topics/last-messages.ts';
import { stopped } from '../bridge/abort.ts';
import { layerCallerOf, type RuntimeCommandName, type RuntimeCommands } from '../bridge/bridge.ts';
import { checkBroadcast, checkLeafMessage, checkTopicMessage, deliveryOf } from '../bridge/delivery.ts';
import { type KeyPort, removeFromAll, rotateKeys, stepOnAll, surveyKeys } from '../bridge/key-rotation.ts';
import { callRoll } from '../bridge/roll-call.ts';
import type { ClusterStats } from '../bridge/stats.ts';
import { reportSuspicions, steadyEpoch } from '../bridge/suspicion-report.ts';
import { invalidValue } from '../input/describe.ts';
import { REFUSED, type SerfPool } from './serf-pool.ts';
import { joinFailed, noTopics, targetAddress, unknownTarget } from './targets.ts';

/** Fallback timeout of a ping, in case the engine never reports a result. Normally probeTimeoutMs ends it earlier. */
const PING_TIMEOUT_MS = 5000;
/**
 * Maximum number of name conflicts that are checked at a time. Anybody can cause a conflict report, and dropping one is
 * harmless because a real conflict is reported again.
 */
export const CONFLICT_CHECKS_MAX = 3;
/** First and last delay between the checks whether other members see this node, ms. The delay doubles each time. */
const SEEN_PAUSE_MS = 10;
const SEEN_PAUSE_MAX_MS = 1280;

/** How long a node that ends waits for its last messages and the last writes of its maps to arrive, ms. */
const LAST_PUSHES_MS = 1000;

/** What the commands need from their RuntimeCore. */
export interface CommandDriver {
  readonly engine: GossipEngine;
  readonly keyring: Keyring;
  readonly clock: Clock;
  readonly pool?: SerfPool | undefined;
  /** Runs `step`, which calls the engine, and then processes the engine's output: packets, streams and events. */
  turn<T>(step: (nowMs: number) => T): T;
  resolve(seeds: readonly string[]): Promise<ResolvedSeeds>;
  renewLeases(request: LeaseRequest): void;
  hasEnded(name: string): Promise<boolean>;
  lastCalls(): Calls;
  watchGaps(): void;
  stats(): ClusterStats;
  /** The node is about to leave, so it stops reconnecting to failed members and seeds. */
  leaving(): void;
  stop(): Promise<void>;
}

type DoneEvent = Extract<GossipEvent, { readonly type: 'done' }>;
type ConflictEvent = Extract<GossipEvent, { readonly type: 'conflict' }>;
type Outcome = Pick<DoneEvent, 'ok' | 'detail' | 'value'>;

const STOPPED: Outcome = { ok: false, detail: 'stopped' };

/** Runs the commands of a Cluster on its engine. */
export class CommandRunner {
  /** When the program last broadcast with a topic. */
  topicBroadcastMs = Number.NEGATIVE_INFINITY;
  readonly #layers = layerCallerOf((name, ...args) => this.call(name, ...args));
  readonly #driver: CommandDriver;
  /** Callbacks for 'done' events, by the engine's request id. */
  readonly #waiters = new Map<number, (outcome: Outcome) => void>();
  /** The broadcast trees on which this member has sent: true for the one with topics. */
  readonly #trees = new Set<boolean>();
  /** Each resolves when the receiver of a diverted message can accept its datagram. */
  readonly #diverted = new Set<Promise<unknown>>();
  #isClosed = false;
  #conflictChecks = 0;
  /** The time of the wall clock when the engine's clock was 0. */
  #epochMs = 0;

  constructor(driver: CommandDriver) {
    this.#driver = driver;
  }

  async call<K extends RuntimeCommandName>(
    name: K,
    ...args: RuntimeCommands[K]['args']
  ): Promise<RuntimeCommands[K]['answer']> {
    const command = this.#commands[name] as (
      ...args: RuntimeCommands[K]['args']
    ) => Promise<RuntimeCommands[K]['answer']>;
    return command(...args);
  }

  /** Called when the engine reports the outcome of a request. */
  onDone(outcome: DoneEvent): void {
    this.#waiters.get(outcome.request)?.(outcome);
  }

  /** Ends all running commands. */
  close(): void {
    this.#isClosed = true;
    for (const settle of [...this.#waiters.values()]) settle(STOPPED);
  }

  /** Joins through all addresses of all seeds. */
  async join(seeds: readonly string[]): Promise<JoinOutcome> {
    const { others, neighbours = [], problems, found } = await this.#driver.resolve(seeds);
    const [asked, near] = await Promise.all([this.joinAddresses(others), this.joinAddresses(neighbours)]);
    const joined = asked.joined + near.joined;
    return {
      joined,
      problems: [...problems.map((why) => ({ why })), ...asked.problems],
      onlySelf: joined === 0 && others.length === 0 && found > 0,
    };
  }

  /**
   * After a join: asks the seeds that answered for their state until it contains this node. The first answer cannot
   * contain it, because a seed sends its state before it has read ours. Returns false when no seed lists this node
   * within some seconds.
   */
  async untilSeen(seeds: readonly Address[]): Promise<boolean> {
    const { engine } = this.#driver;
    for (let pauseMs = SEEN_PAUSE_MS; !engine.isSeen && pauseMs <= SEEN_PAUSE_MAX_MS; pauseMs *= 2) {
      await new Promise<void>((resolve) => this.#driver.clock.after(pauseMs, resolve));
      if (this.#isClosed) return false;
      await this.joinAddresses(seeds);
    }
    return engine.isSeen;
  }

  /**
   * Checks a name conflict by pinging both addresses, and returns true when both answer. If only one does, the member
   * has merely restarted at another address, and the updates about its old and its new process have overlapped.
   */
  async isConflictReal({ member, other }: ConflictEvent): Promise<boolean> {
    const { clock, engine } = this.#driver;
    // A conflict about our own name needs no check. The engine reports one only after the other process has answered.
    if (member.name === engine.config.name) return true;
    if (this.#conflictChecks >= CONFLICT_CHECKS_MAX) return false;
    this.#conflictChecks++;
    // Defer the pings, because we were called while the engine reports events, and it must not be re-entered.
    await new Promise<void>((resolve) => clock.soon(resolve));
    const ask = async (at: Address): Promise<boolean> =>
      !this.#isClosed && (await this.#run((it, now) => it.ping(now, member.name, at))).ok;
    const answers = await Promise.all([ask(member.address), ask(other)]);
    this.#conflictChecks--;
    return !answers.includes(false);
  }

  /** Joins through each address, a few at a time. The node at each address answers with its whole member list. */
  async joinAddresses(addresses: readonly Address[]): Promise<Omit<JoinOutcome, 'onlySelf'>> {
    const left = addresses.entries();
    const outcomes: Outcome[] = [];
    const work = async (): Promise<void> => {
      for (const [i, address] of left) {
        if (this.#isClosed) return;
        outcomes[i] = await this.#run((engine, now) => engine.join(now, [address]));
      }
    };
    await Promise.all(Array.from({ length: Math.min(JOINS_AT_A_TIME, addresses.length) }, work));
    const problems = addresses.flatMap((address, i) => {
      const { ok, detail } = outcomes[i] ?? { ok: false, detail: 'stopped' };
      return ok ? [] : [{ at: formatAddress(address), why: detail }];
    });
    return { joined: addresses.length - problems.length, problems };
  }

  readonly #commands: {
    [K in RuntimeCommandName]: (...args: RuntimeCommands[K]['args']) => Promise<RuntimeCommands[K]['answer']>;
  } = {
    join: async (seeds) => {
      const { joined, problems } = await this.join(seeds);
      if (joined === 0) throw joinFailed(seeds, problems);
      if (await this.#driver.pool?.isRefused()) throw new HearsayError('ERR_JOIN_FAILED', REFUSED);
      return joined;
    },
    leave: async (timeoutMs) => {
      const { clock, pool } = this.#driver;
      this.#driver.leaving();
      let leftMs = timeoutMs;
      if (pool) {
        const beganMs = clock.now();
        await pool.leave(timeoutMs / 2 || Number.POSITIVE_INFINITY);
        if (this.#isClosed) return false;
        leftMs &&= Math.max(1, leftMs - (clock.now() - beganMs));
      }
      return (await this.#run((engine, now) => engine.leave(now), leftMs)).ok;
    },
    setMeta: async (meta, timeoutMs) => (await this.#run((engine, now) => engine.setMeta(now, meta), timeoutMs)).ok,
    setOffers: async (offers) => void this.#driver.turn((now) => this.#driver.engine.setOffers(now, offers)),
    broadcast: async (data, { hasTopic = false, ...options }) => {
      const { engine } = this.#driver;
      const unconfirmed = { delivered: 0, silent: 0, unconfirmed: engine.aliveCount - 1, silentNames: [] };
      if (engine.config.extensions) {
        checkBroadcast(data);
        if (hasTopic) this.topicBroadcastMs = this.#driver.clock.now();
        const result = await this.#onTree<BroadcastCommands['send']['answer']>(hasTopic, (tree, now, answer) =>
          tree.send(now, { data, ...options }, answer),
        );
        if (result === undefined) return unconfirmed;
        return Array.isArray(result) ? result.map(deliveryOf) : deliveryOf(result);
      }
      if (hasTopic) throw noTopics('this node has `extensions` off');
      this.#driver.turn((now) => engine.broadcast(now, data));
      return unconfirmed;
    },
    send: (to, data, isReliable, hasTopic = false, isDiverted = false) => {
      const hasEnvelope = isDiverted && (this.#driver.engine.sharedLayers(to) & (1 << messages.id)) !== 0;
      const sent = this.#send({ to, data, isReliable, hasTopic, hasCopy: hasEnvelope && isReliable });
      if (hasEnvelope) {
        const contacted = callLayer(this.#layers, 'messages', 'contacted', to);
        const accepted: Promise<unknown> = Promise.allSettled([contacted, isReliable || sent]).then(() =>
          this.#diverted.delete(accepted),
        );
        this.#diverted.add(accepted);
      }
      return sent;
    },
    layer: (layer, command, args) =>
      this.#onLayer(layer, (engine, now) => engine.commandLayer(now, layer, command, args)),
    broadcastsSent: async () => {
      await Promise.all(
        [...this.#trees].map((hasTopic) =>
          this.#onTree(hasTopic, (tree, _, answer) => tree.whenSent(() => answer(undefined))),
        ),
      );
    },
    watchGaps: async () => void this.#driver.watchGaps(),
    renewLeases: async (request) => void this.#driver.renewLeases(request),
    hasEnded: (name) => this.#driver.hasEnded(name),
    ping: async (name, address) => {
      const at = address === undefined ? undefined : targetAddress(address);
      if (address !== undefined && !at) throw invalidArgument(invalidValue('address', address, '"ip:port"'));
      if (!at && !this.#driver.engine.member(name))
        throw new HearsayError('ERR_MEMBER_UNKNOWN', `ping: no member is named ${JSON.stringify(name)}`);
      const sentMs = this.#driver.clock.now();
      const outcome = await this.#run((engine, now) => engine.ping(now, name, at), PING_TIMEOUT_MS);
      if (!outcome.ok) throw new HearsayError('ERR_TIMEOUT', `ping ${name}: no answer`);
      return this.#driver.clock.now() - sentMs;
    },
    callRoll: async () => {
      const others = this.#driver.engine.members().filter(({ name, status }) => {
        return status <= STATUS.suspect && name !== this.#driver.engine.self.name;
      });
      return callRoll(
        others.map(({ name }) => name),
        (name) => this.call('ping', name),
        this.#driver.clock,
      );
    },
    suspicions: async () => {
      const { clock, engine } = this.#driver;
      return this.#driver.turn((now) => {
        this.#epochMs = steadyEpoch(this.#epochMs, clock.wallMs() - now);
        return reportSuspicions(engine.suspicions(now), this.#epochMs);
      });
    },
    failed: async (olderThanMs) =>
      this.#driver.turn((now) =>
        this.#driver.engine
          .members()
          .filter(({ status, statusSinceMs }) => status === STATUS.dead && now - statusSinceMs >= olderThanMs)
          .map(({ name }) => name),
      ),
    giveUp: async (names) => {
      const gone = this.#driver.turn((now) => names.filter((name) => this.#driver.engine.giveUp(now, name)));
      this.#driver.pool?.forceLeave(gone);
      return gone.length;
    },
    barrier: () => new Promise((resolve) => this.#driver.clock.soon(() => resolve(undefined))),
    stats: async () => this.#driver.stats(),
    addKey: async (key) => {
      if (this.#driver.keyring.size === 0) {
        throw new HearsayError(
          'ERR_ENCRYPTION_OFF',
          'keys.add: this node runs without encryption, and the first key would separate it at once from members without one; ' +
            'restart it with `keys`, and with verifyIncoming and verifyOutgoing false until all nodes have the key',
        );
      }
      this.#driver.turn(() => this.#driver.keyring.add(key));
    },
    useKey: async (key) => void this.#driver.turn(() => this.#driver.keyring.use(key)),
    removeKey: async (key) => void this.#driver.turn(() => this.#driver.keyring.remove(key)),
    keys: async () => this.#driver.keyring.keys,
    rotateKeys: async (next, isForced) => rotateKeys(next, this.#keyPort(), isForced),
    changeKeys: async (step, key, isForced) => {
      const port = this.#keyPort();
      if (step === 'remove') return removeFromAll(typeof key === 'string' ? key : fingerprintOf(key), port, isForced);
      const found = typeof key === 'string' ? this.#driver.keyring.find(key) : key;
      if (found) return stepOnAll(step, found, port, isForced);
      throw new HearsayError('ERR_KEY_NOT_FOUND', `keys.change: this node has no key ${key}; add the key first`);
    },
    surveyKeys: async () => surveyKeys(this.#keyPort()),
    sendLast: async (unrouted, deposits) => {
      await Promise.all([
        this.#sendLast(unrouted),
        sendDeposits(this.#driver.lastCalls(), this.#driver.clock, deposits),
      ]);
    },
    stop: async (unrouted = []) => {
      const pushed = this.#sendLast(unrouted);
      if (pushed) await pushed;
      await this.#driver.stop();
    },
  };

  /** Returns undefined when there is nothing to wait for. */
  #sendLast(unrouted: readonly Unrouted[]): Promise<unknown> | undefined {
    const { clock, lastCalls } = this.#driver;
    const pushed = this.#pushLast();
    const sent = [...this.#diverted, ...unrouted.map((one) => sendUnrouted(lastCalls().raw, clock, one))];
    if (!pushed && sent.length === 0) return undefined;
    return within(clock, LAST_PUSHES_MS, Promise.all([pushed, ...sent]));
  }

  #pushLast(): Promise<void> | undefined {
    const { engine } = this.#driver;
    for (const hasTopic of this.#trees)
      this.#driver.turn((now) => callTree(engine, now, hasTopic, (tree) => tree.flush(now)));
    if (!engine.self.replicates) return undefined;
    let isPushed = false;
    const pushed = new Promise<void>((resolve) => {
      const done = (): void => {
        isPushed = true;
        resolve();
      };
      this.#driver.turn((now) => engine.callBuiltIn(now, maps, (layer) => layer.whenSent(done)));
    });
    return isPushed ? undefined : pushed;
  }

  async #onLayer<T>(layer: string, start: (engine: GossipEngine, nowMs: number) => number): Promise<T> {
    const outcome = await this.#run(start);
    if (!outcome.ok && this.#isClosed) throw stopped();
    if (!outcome.ok) throw new HearsayError('ERR_LAYER_FAILED', `${layer}: ${outcome.detail}`);
    return outcome.value as T;
  }

  #onTree<T>(
    hasTopic: boolean,
    step: (tree: Broadcast, nowMs: number, answer: (value: T | Error) => void) => void,
  ): Promise<T> {
    return this.#onLayer((hasTopic ? topics : broadcast).name, (engine, now) =>
      callTree(engine, now, hasTopic, (tree, answer) => {
        this.#trees.add(hasTopic);
        step(tree, now, answer);
      }),
    );
  }

  async #send(unicast: Unicast): Promise<undefined> {
    const { to, data, isReliable, hasTopic, hasCopy } = unicast;
    if (hasTopic) return this.#sendWithTopic(unicast);
    if (hasCopy) return this.#sendOnLayer(unicast);
    const target = this.#driver.engine.member(to) ? to : targetAddress(to);
    if (target === undefined) return this.#sendToLeaf(to, data);
    const outcome = await this.#run((engine, now) => engine.send(now, target, data, isReliable));
    if (!outcome.ok) throw new HearsayError('ERR_STREAM_FAILED', `send to ${to}: ${outcome.detail}`);
    return undefined;
  }

  async #sendWithTopic(unicast: Unicast): Promise<undefined> {
    const { to, data: frame, isReliable } = unicast;
    const { engine } = this.#driver;
    if (!engine.config.extensions) throw noTopics('this node has `extensions` off');
    if ((engine.member(to)?.status ?? STATUS.dead) > STATUS.suspect)
      throw new HearsayError('ERR_MEMBER_UNKNOWN', `send: no living member is named ${JSON.stringify(to)}`);
    checkTopicMessage(frame, isReliable);
    const hasTopics = (_: GossipEngine, now: number): number =>
      engine.callBuiltIn(now, topics, (layer, answer) => answer(layer.isRunBy(to)));
    if (to !== engine.self.name && !(await this.#onLayer(topics.name, hasTopics)))
      throw noTopics(`${JSON.stringify(to)} runs memberlist, Serf or a version of hearsay without topics`);
    return this.#sendOnLayer(unicast);
  }

  async #sendOnLayer(unicast: Unicast): Promise<undefined> {
    const problem = await callLayer(this.#layers, 'messages', 'send', unicast);
    if (problem !== undefined) throw new HearsayError('ERR_STREAM_FAILED', `send to ${unicast.to}: ${problem}`);
  }

  async #sendToLeaf(to: string, data: Uint8Array): Promise<undefined> {
    if (!this.#driver.engine.config.extensions) throw unknownTarget(to);
    checkLeafMessage('send', data);
    const unicast: LeafUnicast = { to, data };
    const delivery = await callLayer(this.#layers, 'leaves', 'send', unicast);
    const error = delivery === DELIVERY.absent ? unknownTarget(to) : deliveryError(to, delivery);
    if (error) throw error;
  }

  #keyPort(): KeyPort {
    const { engine } = this.#driver;
    if (!isFullyEncrypted(engine.config)) {
      throw new HearsayError(
        'ERR_ENCRYPTION_OFF',
        'keys: keys would be sent in plain text; start all nodes with `keys`, and with verifyIncoming and verifyOutgoing true',
      );
    }
    const named = (isWanted: (status: number) => boolean): readonly string[] =>
      engine.members().flatMap(({ name, status }) => (isWanted(status) ? [name] : []));
    return {
      members: () => named((status) => status <= STATUS.suspect),
      failed: () => named((status) => status === STATUS.dead),
      ask: async (request) => await callLayer(this.#layers, 'messages', 'ask', request),
    };
  }

  /**
   * Calls `start`, and waits for the engine's 'done' event for the request id that it returns. If that event does not
   * come within the timeout (0 = none), the result is a failure.
   */
  #run(start: (engine: GossipEngine, nowMs: number) => number, timeoutMs = 0): Promise<Outcome> {
    if (this.#isClosed) return Promise.resolve(STOPPED);
    return new Promise((resolve) => {
      this.#driver.turn((now) => {
        const request = start(this.#driver.engine, now);
        const settle = (outcome: Outcome): void => {
          this.#waiters.delete(request);
          forget?.();
          resolve(outcome);
        };
        const giveUp = (): void => settle({ ok: false, detail: `no result after ${timeoutMs} ms` });
        const forget = timeoutMs > 0 ? this.#driver.clock.after(timeoutMs, giveUp) : undefined;
        this.#waiters.set(request, settle);
      });
    });
  }
}

function callTree(engine: GossipEngine, nowMs: number, hasTopic: boolean, step: LayerStep<Broadcast>): number {
  if (!hasTopic) return engine.callBuiltIn(nowMs, broadcast, step);
  return engine.callBuiltIn(nowMs, topics, ({ tree }, answer) => step(tree, answer));
}
