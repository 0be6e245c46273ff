import type { Cluster } from '../../../src/cluster/cluster.ts';
import { silentLogger } from '../../../src/cluster/events/logger.ts';
import type { Simulation } from '../../../src/lab/sim/simulation.ts';
import type { Listener, MessageLedger, Verb } from './ledger.ts';

/** Queues that a few seconds of the trial's traffic fill. */
export const LIMITS = { messages: 48, messageBytes: 1_000_000, memberEvents: 4 };
/** The topic of reliable messages. */
const INBOX = 'inbox';

/** One process of the message trial. It reports what it sends and receives to the ledger. */
export class MessageProgram {
  readonly cluster: Cluster;
  /** The members and the zones that its events have reported as alive and as lost. */
  readonly living = new Set<string>();
  readonly lostZones = new Set<string>();
  /** When a listener last got a message of each member, ms. */
  readonly heardMs = new Map<string, number>();
  /** How long the listeners take for a message, ms. */
  messageMs = 0;
  readonly #simulation: Simulation;
  readonly #ledger: MessageLedger;
  readonly #process: string;
  readonly #subscriptions = new Map<string, () => void>();
  #workedId = -1;
  #inbox: Listener | undefined;
  #busyUntilMs = 0;

  constructor(simulation: Simulation, name: string, ledger: MessageLedger) {
    const node = simulation.node(name);
    node.eventLimits = LIMITS;
    node.logger = { ...silentLogger };
    this.#simulation = simulation;
    this.#ledger = ledger;
    this.#process = `${name}#${node.life}`;
    this.cluster = simulation.cluster(name);
    this.cluster.on('join', (member) => this.living.add(member.name));
    for (const type of ['dead', 'leave'] as const) this.cluster.on(type, (member) => this.living.delete(member.name));
    this.cluster
      .on('zoneUnreachable', (zone) => this.lostZones.add(zone))
      .on('zoneReachable', (zone) => this.lostZones.delete(zone));
  }

  /** False while the process is paused or its event loop is blocked. */
  get mayAct(): boolean {
    const { backlog, pausedUntilMs } = this.#simulation.node(this.cluster.name);
    return !backlog && pausedUntilMs <= this.#simulation.nowMs;
  }

  /** Subscribes, or ends that subscription. A topic that ends with a dot is a prefix. */
  toggle(topic: string): void {
    const end = this.#subscriptions.get(topic);
    if (end) end();
    else this.#subscribe(topic);
  }

  /** Makes the process a receiver of reliable messages. */
  openInbox(): void {
    this.#inbox ??= this.#subscribe(INBOX);
  }

  publish(topic: string, bytes: number): void {
    void this.cluster.publish(topic, this.#message('publish', topic, bytes).data);
  }

  broadcast(topic: string, bytes: number, ack: boolean): void {
    this.cluster.broadcast(this.#message('broadcast', topic, bytes).data, { topic, ack }).catch(ignore);
  }

  send(to: MessageProgram, bytes: number): void {
    const inbox = to.#inbox;
    if (!inbox) return;
    const { id, data } = this.#message('send', INBOX, bytes);
    this.cluster
      .send(to.cluster.name, data, { topic: INBOX, reliable: true })
      .then(() => this.#ledger.confirm(id, inbox), ignore);
  }

  /** Call this before the process ends. */
  end(): void {
    for (const end of this.#subscriptions.values()) end();
  }

  #message(verb: Verb, topic: string, bytes: number): { id: number; data: Uint8Array } {
    const id = this.#ledger.send({ verb, process: this.#process, topic, atMs: Math.round(this.#simulation.nowMs) });
    const data = new Uint8Array(bytes);
    new DataView(data.buffer).setUint32(0, id);
    return { id, data };
  }

  #subscribe(topic: string): Listener {
    const ledger = this.#ledger;
    const listener = ledger.subscribe(this.#process, topic, topic.endsWith('.'));
    const unsubscribe = this.cluster.subscribe(
      topic,
      (message) => {
        const id = new DataView(message.data.buffer, message.data.byteOffset).getUint32(0);
        ledger.receive(listener, id, message.topic);
        this.heardMs.set(message.from, this.#simulation.nowMs);
        this.#work(id);
      },
      { prefix: listener.isPrefix, onGap: () => ledger.gap(listener) },
    );
    this.#subscriptions.set(topic, () => {
      this.#subscriptions.delete(topic);
      ledger.unsubscribe(listener);
      unsubscribe();
    });
    this.cluster.subscribed().then(() => {
      listener.isConfirmed = true;
    }, ignore);
    return listener;
  }

  /**
   * Code takes no virtual time, so a slow listener blocks its event loop afterwards. A turn therefore delivers 256
   * messages, where a real one would end after the first. Each message counts once, however many listeners get it.
   */
  #work(id: number): void {
    if (this.messageMs === 0 || id === this.#workedId) return;
    this.#workedId = id;
    const { nowMs } = this.#simulation;
    this.#busyUntilMs = Math.max(this.#busyUntilMs, nowMs) + this.messageMs;
    this.#simulation.block(this.cluster.name, this.#busyUntilMs - nowMs);
  }
}

/** A call that rejects promises nothing. */
function ignore(): void {}
