import { Groups, openOffers, openRegistry } from '../../../cluster/api/large-parts.ts';
import { ATTACH } from '../../../cluster/bridge/attachment.ts';
import type {
  Bridge,
  RuntimeCommandName,
  RuntimeCommands,
  RuntimeHello,
  RuntimeSink,
} from '../../../cluster/bridge/bridge.ts';
import { Cluster } from '../../../cluster/cluster.ts';
import { parseHostPort } from '../../../cluster/input/resolve.ts';
import type { SharedTableReader } from '../../../cluster/members/shared-table.ts';
import { RuntimeCore } from '../../../cluster/runtime/core.ts';
import { runMapCommands } from '../../../cluster/runtime/map-commands.ts';
import { OperatorWarnings } from '../../../cluster/runtime/operator-warnings.ts';
import type { LinkCommand } from '../../../core/calls/link-port.ts';
import { HandedLinks, type Handover } from '../../../core/driver/links/handed-links.ts';
import type { LinkStream } from '../../../core/driver/links/peer-link.ts';
import type { NodeDriver } from '../../../core/driver/node-driver.ts';
import type { ResolvedSeeds } from '../../../core/driver/seed-watch.ts';
import type { GossipEvent, MemberInfo } from '../../../core/protocol/base/types.ts';
import type { StreamConnection } from '../../../core/transport/stream-connection.ts';
import { type Address, parseIp, sameEndpoint } from '../../../core/util/address.ts';
import { STATUS } from '../../../core/wire/constants.ts';
import { systemNonces } from '../../../core/wire/crypto.ts';
import type { MapCommand } from '../../../features/layers/maps.ts';
import type { MapDriver } from '../../../features/maps/map-driver.ts';
import { retransmitAfterCuts } from '../network/streams.ts';
import type { NodeEnvironment } from './node-environment.ts';
import type { SimMaps } from './sim-maps.ts';
import type { SimNode } from './sim-node.ts';

/** Duration of a call that does not leave the process, ms. */
const LOCAL_CALL_MS = 0.1;

/** Creates the Cluster for the current process of a node. */
export function openCluster(node: SimNode, environment: NodeEnvironment, driveMaps: () => MapDriver): Cluster {
  const { keyring, label, extensions } = node.engine.config;
  return Cluster[ATTACH]({
    settings: {
      name: node.name,
      keys: keyring?.keys ?? [],
      label,
      tuning: { extensions },
      publishQueueBytes: node.eventLimits?.messageBytes,
    },
    clock: environment.clock,
    lastingClock: environment.lastingClock,
    logger: node.logger,
    largeParts: { Groups, openOffers, openRegistry },
    openBridge: (sink) => {
      const bridge = new SimBridge(node, environment, sink);
      node.link = bridge;
      return bridge;
    },
    openMaps: () => {
      driveMaps();
      const maps = node.maps as SimMaps;
      maps.hasCluster = true;
      return maps;
    },
  });
}

/**
 * Connects a Cluster with its RuntimeCore, as the message port of a worker thread does. It belongs to one process
 * of the node. After a crash it reports nothing and answers nothing, because the program is dead too.
 */
export class SimBridge implements Bridge {
  readonly hello: RuntimeHello;
  readonly arenas = undefined;
  readonly #node: SimNode;
  readonly #driver: NodeDriver;
  readonly #members: SharedTableReader;
  readonly #environment: NodeEnvironment;
  readonly #core: RuntimeCore;
  readonly #links: HandedLinks;
  /** The streams of these links, by their ids. */
  readonly #streams = new Map<number, StreamConnection>();
  /** The batches of events that are on their way to the program. */
  readonly #posted: (() => void)[] = [];
  #isOver = false;

  constructor(node: SimNode, environment: NodeEnvironment, sink: RuntimeSink) {
    this.hello = { name: node.name, backend: node.backend, packets: 'custom', joined: 0 };
    this.#node = node;
    this.#driver = node.driver;
    this.#members = node.table;
    this.#environment = environment;
    const { keyring, label, nonces = systemNonces() } = node.engine.config;
    const { clock } = environment;
    // Most simulations provoke the engine's warnings on purpose, so only a node with a logger gets them.
    const warnings = new OperatorWarnings(
      { log: (...line) => node.logger && sink.log(...line) },
      { name: node.name, keys: keyring?.keys ?? [], label, seeds: [], rejoinIntervalMs: 0 },
      node.address,
      { now: clock.now, isOwnIp: () => true },
    );
    warnings.begin();
    this.#core = new RuntimeCore({
      driver: node.driver,
      rejoiner: node.rejoiner,
      warnings,
      sink: {
        events: (events, taken) => this.#post(() => sink.events(events as GossipEvent[], taken)),
        peerLinks: (events) => this.#toProgram(() => sink.peerLinks(events)),
      },
      clock,
      limits: node.eventLimits,
      backend: node.backend.name,
      packets: this.hello.packets,
      resolve: async (seeds) => resolveSeeds(seeds, node.address, environment.addressOf),
      hasProgram: environment.hasProgram,
      transportStats: () => node.traffic,
      handOver: (link, connection) => this.#handOver(link, connection),
      stop: async () => this.#stop(),
      fail: (error) => this.#post(() => sink.error(error)),
    });
    this.#links = new HandedLinks({
      clock: environment.clock,
      keys: () => ({ keyring, verifyIncoming: true, verifyOutgoing: true, nonces }),
      isStalled: environment.isBlocked,
      toEngine: (commands) => node.driver.links?.run(commands),
      toCalls: (events) => sink.peerLinks(events),
    });
    // Emit a 'join' for each live member that the node already knows, as a real Cluster does after Cluster.start().
    const known: GossipEvent[] = [];
    for (const member of this.#members.read()) {
      if (member.status <= STATUS.suspect) known.push({ type: 'join', member });
      if (member.status === STATUS.suspect) known.push({ type: 'suspect', member });
    }
    this.#core.replay(known);
  }

  get clock(): NodeEnvironment['clock'] {
    return this.#environment.clock;
  }

  call<K extends RuntimeCommandName>(
    name: K,
    ...args: RuntimeCommands[K]['args']
  ): Promise<RuntimeCommands[K]['answer']> {
    if (!this.#isOver) return this.#environment.clock.during(this.#core.commands.call(name, ...args));
    // The process has crashed. Let leave() and stop() succeed, because tests call them to clean up. All other calls
    // never return.
    return name === 'leave' || name === 'stop'
      ? Promise.resolve(false as RuntimeCommands[K]['answer'])
      : new Promise(() => {});
  }

  drivePeerLinks(commands: readonly LinkCommand[]): void {
    for (const { kind, id } of commands) if (kind === 'outlast') retransmitAfterCuts(this.#streams.get(id));
    if (!this.#isOver) this.#links.run(commands);
  }

  driveMaps(commands: readonly MapCommand[]): void {
    runMapCommands(this.#driver, commands);
  }

  barrier(run: () => void): void {
    this.#environment.clock.soon(run);
  }

  /** Runs a step of the program. While the program's event loop is blocked, the step is queued instead. */
  #toProgram(run: () => void): void {
    if (this.#isOver) return;
    this.#environment.onInput();
    if (this.#node.backlog) this.#node.backlog.push(run);
    else run();
  }

  #handOver(link: Handover, connection: StreamConnection): true {
    this.#streams.set(link.opened.id, connection);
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
      destroy: () => {
        this.#streams.delete(link.opened.id);
        connection.destroy();
      },
    };
    this.#toProgram(() => this.#links.adopt(link, stream));
    return true;
  }

  members(): readonly MemberInfo[] {
    return this.#members.read();
  }

  hasProgram(name: string): boolean {
    return this.#environment.hasProgram(name);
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
    this.#core.onEvent(event);
    if (event.type === 'done') this.#environment.onInput();
  }

  onTurnEnd(): void {
    this.#core.onTurnEnd();
  }

  /** Ends the bridge when the node's process ends. */
  end(): void {
    this.#isOver = true;
  }

  #post(deliver: () => void): void {
    this.#posted.push(deliver);
    this.#environment.clock.soon(() => this.#posted.shift()?.());
  }

  #stop(): void {
    while (this.#posted.length > 0) this.#posted.shift()?.();
    this.#core.stop();
    this.#environment.stop();
  }
}

/**
 * Resolves seeds for the node at `self`. They are names or addresses of nodes: a simulation has no other host
 * names.
 */
export function resolveSeeds(
  seeds: readonly string[],
  self: Address,
  addressOf: (name: string) => Address | undefined,
): ResolvedSeeds {
  const problems: string[] = [];
  const addresses: Address[] = [];
  for (const seed of seeds) {
    const { host, port } = parseHostPort(seed, self.port, 'seeds');
    const ip = addressOf(host)?.ip ?? parseIp(host);
    if (ip) addresses.push({ ip, port });
    else problems.push(`seeds: no node of the simulation has the name ${JSON.stringify(host)}`);
  }
  return { others: addresses.filter((address) => !sameEndpoint(address, self)), found: addresses.length, problems };
}
