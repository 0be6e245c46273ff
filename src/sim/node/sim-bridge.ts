import type { LinkCommand } from '../../calls/link-port.ts';
import { ATTACH } from '../../cluster/bridge/attachment.ts';
import type {
  Bridge,
  RuntimeCommandName,
  RuntimeCommands,
  RuntimeHello,
  RuntimeSink,
} from '../../cluster/bridge/bridge.ts';
import { type ClusterStats, statsOfEngine } from '../../cluster/bridge/stats.ts';
import { Cluster } from '../../cluster/cluster.ts';
import type { SharedTableReader } from '../../cluster/members/shared-table.ts';
import { CommandRunner } from '../../cluster/runtime/command-runner.ts';
import { HandedLinks, type Handover } from '../../driver/links/handed-links.ts';
import type { LinkStream } from '../../driver/links/peer-link.ts';
import type { MapDriver } from '../../driver/map-driver.ts';
import type { GossipEvent, MemberInfo } from '../../protocol/base/types.ts';
import type { GossipEngine } from '../../protocol/engine.ts';
import type { StreamConnection } from '../../transport/stream-connection.ts';
import { STATUS } from '../../wire/constants.ts';
import { systemNonces } from '../../wire/crypto.ts';
import { Keyring } from '../../wire/keyring.ts';
import type { NodeEnvironment } from './node-environment.ts';
import type { SimNode } from './sim-node.ts';
import { resolveSeeds } from './sim-seeds.ts';

/** Duration of a call that does not leave the process, ms. */
const LOCAL_CALL_MS = 0.1;

/** Creates the Cluster for the current process of a node. */
export function openCluster(node: SimNode, environment: NodeEnvironment, driveMaps: () => MapDriver): Cluster {
  const { keyring, label, extensions } = node.engine.config;
  return Cluster[ATTACH]({
    settings: { name: node.name, keys: keyring?.keys ?? [], label, tuning: { extensions } },
    clock: environment.clock,
    logger: node.logger,
    openBridge: (sink) => {
      const bridge = new SimBridge(node, environment, sink);
      node.link = bridge;
      return bridge;
    },
    driveMaps,
  });
}

/**
 * Connects a Cluster with the engine of a simulated node, as NodeRuntime does for a real one. It belongs to one process
 * of the node. After a crash it reports nothing and answers nothing, because the program is dead too.
 */
export class SimBridge implements Bridge {
  readonly hello: RuntimeHello;
  readonly arenas = undefined;
  readonly #node: SimNode;
  readonly #engine: GossipEngine;
  readonly #members: SharedTableReader;
  readonly #environment: NodeEnvironment;
  readonly #sink: RuntimeSink;
  readonly #commands: CommandRunner;
  readonly #links: HandedLinks;
  #events: GossipEvent[] = [];
  #isWaking = false;
  #isOver = false;

  constructor(node: SimNode, environment: NodeEnvironment, sink: RuntimeSink) {
    this.hello = { name: node.name, backend: node.backend, packets: 'custom', joined: 0 };
    this.#node = node;
    this.#engine = node.engine;
    this.#members = node.table;
    this.#environment = environment;
    this.#sink = sink;
    this.#commands = new CommandRunner({
      engine: node.engine,
      keyring: node.engine.config.keyring ?? Keyring.create([], new Uint8Array(0)),
      clock: environment.clock,
      turn: (step) => environment.turn(step),
      resolve: async (seeds) => resolveSeeds(seeds, node.address, environment.addressOf),
      renewLeases: (request) => node.driver.renewLeases(request),
      stats: () => this.#stats(),
      leaving: () => node.rejoiner.stop(),
      stop: async () => this.#stop(),
    });
    const { keyring, nonces = systemNonces() } = node.engine.config;
    this.#links = new HandedLinks({
      clock: environment.clock,
      keys: () => ({ keyring, verifyIncoming: true, verifyOutgoing: true, nonces }),
      isStalled: environment.isBlocked,
      toEngine: (commands) => node.driver.links?.run(commands),
      toCalls: (events) => sink.peerLinks(events),
    });
    node.driver.linkOwner = {
      deliver: (events) => this.#toProgram(() => sink.peerLinks(events)),
      handOver: (link, connection) => this.#handOver(link, connection),
    };
    // Emit a 'join' for each live member that the node already knows, as a real Cluster does after Cluster.start().
    for (const member of this.#members.read()) {
      if (member.status === STATUS.alive || member.status === STATUS.suspect) this.onEvent({ type: 'join', member });
      if (member.status === STATUS.suspect) this.onEvent({ type: 'suspect', member });
    }
  }

  get clock(): NodeEnvironment['clock'] {
    return this.#environment.clock;
  }

  call<K extends RuntimeCommandName>(
    name: K,
    ...args: RuntimeCommands[K]['args']
  ): Promise<RuntimeCommands[K]['answer']> {
    if (!this.#isOver) return this.#environment.clock.during(this.#commands.call(name, ...args));
    // The process has crashed. Let leave() and stop() succeed, because tests call them to clean up. All other calls
    // never return.
    return name === 'leave' || name === 'stop'
      ? Promise.resolve(false as RuntimeCommands[K]['answer'])
      : new Promise(() => {});
  }

  drivePeerLinks(commands: readonly LinkCommand[]): void {
    if (!this.#isOver) this.#links.run(commands);
  }

  /** Runs a step of the program. While the program's event loop is blocked, the step is queued instead. */
  #toProgram(run: () => void): void {
    if (this.#isOver) return;
    this.#environment.onInput();
    if (this.#node.backlog) this.#node.backlog.push(run);
    else run();
  }

  #handOver(link: Handover, connection: StreamConnection): true {
    let onData: (chunk: Uint8Array) => void;
    let onEnd: (error: Error | undefined) => void;
    connection.onData((chunk) => this.#toProgram(() => onData(chunk)));
    connection.onEnd((error) => this.#toProgram(() => onEnd(error)));
    const stream: LinkStream = {
      onData: (handler) => {
        onData = handler;
      },
      onEnd: (handler) => {
        onEnd = handler;
      },
      write: (bytes, sent) => connection.write(bytes, sent),
      destroy: () => connection.destroy(),
    };
    this.#toProgram(() => this.#links.adopt(link, stream));
    return true;
  }

  members(): readonly MemberInfo[] {
    return this.#members.read();
  }

  member(name: string): MemberInfo | undefined {
    return this.#members.find(name);
  }

  /**
   * Runs `run` after a short virtual delay. Without the delay, a program that calls its own member in a loop would keep
   * virtual time from advancing.
   */
  nextPass(run: () => void): void {
    this.#environment.clock.after(LOCAL_CALL_MS, run);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** The engine has reported an event. */
  onEvent(event: GossipEvent): void {
    if (event.type === 'done') {
      this.#commands.onDone(event);
      this.#environment.onInput();
      return;
    }
    // Do not pass on the messages of the maps layer. SimMaps gets them directly from the node.
    if (event.type === 'layer' && event.layer === 'maps') return;
    if (event.type === 'conflict')
      void this.#commands.isConflictReal(event).then((isReal) => isReal && this.#add(event));
    else this.#add(event);
  }

  #add(event: GossipEvent): void {
    this.#events.push(event);
    this.#wake();
  }

  /** Ends the bridge when the node's process ends. */
  end(): void {
    this.#isOver = true;
  }

  #wake(): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    this.#environment.clock.soon(() => this.#deliver());
  }

  #deliver(): void {
    this.#isWaking = false;
    try {
      for (let event = this.#events.shift(); event !== undefined; event = this.#events.shift()) {
        this.#sink.events([event], () => {});
      }
    } finally {
      // Continue even when a listener has thrown, because the others still need their events.
      if (this.#events.length > 0) this.#wake();
    }
  }

  #stop(): void {
    this.#deliver();
    this.#commands.close();
    this.#environment.stop();
  }

  #stats(): ClusterStats {
    return {
      backend: this.hello.backend.name,
      packets: this.hello.packets,
      uptimeMs: Math.floor(this.#environment.clock.now()),
      ...statsOfEngine(this.#engine),
      transport: { ...this.#node.traffic },
      // These are always 0, because a simulated program consumes its events at once.
      events: { waiting: 0, waitingBytes: 0, messagesDropped: 0, memberEventsMerged: 0 },
    };
  }
}
