import { Cluster } from '../../cluster/cluster.ts';
import { CommandRunner } from '../../cluster/host/command-runner.ts';
import { ATTACH } from '../../cluster/link/attachment.ts';
import type { HostCommandName, HostCommands, HostHello, HostLink, HostSink } from '../../cluster/link/link.ts';
import { type ClusterStats, statsOfEngine } from '../../cluster/link/stats.ts';
import type { SharedTableReader } from '../../cluster/members/shared-table.ts';
import type { MapDriver } from '../../driver/map-driver.ts';
import type { GossipEvent, MemberInfo } from '../../protocol/base/types.ts';
import type { GossipEngine } from '../../protocol/engine.ts';
import type { LinkCommand } from '../../util/link-port.ts';
import { STATUS } from '../../wire/constants.ts';
import { Keyring } from '../../wire/keyring.ts';
import type { SimNode } from './sim-node.ts';
import { resolveSeeds } from './sim-seeds.ts';
import type { Surroundings } from './surroundings.ts';

/** Duration of a call that does not leave the process, ms. */
const LOCAL_CALL_MS = 0.1;

/** Creates the Cluster for the present life of a node. */
export function openCluster(node: SimNode, surroundings: Surroundings, driveMaps: () => MapDriver): Cluster {
  const { keyring, label, extensions } = node.engine.config;
  return Cluster[ATTACH]({
    settings: { name: node.name, keys: keyring?.keys ?? [], label, tuning: { extensions } },
    clock: surroundings.clock,
    logger: node.logger,
    openLink: (sink) => {
      const link = new SimLink(node, surroundings, sink);
      node.link = link;
      return link;
    },
    driveMaps,
  });
}

/**
 * Connects a Cluster with the engine of a simulated node, as ClusterHost does for a real one. It belongs to
 * one life of the node. After a crash it reports nothing and answers nothing, because the program is dead
 * too.
 */
export class SimLink implements HostLink {
  readonly hello: HostHello;
  readonly arenas = undefined;
  readonly #node: SimNode;
  readonly #engine: GossipEngine;
  readonly #members: SharedTableReader;
  readonly #surroundings: Surroundings;
  readonly #sink: HostSink;
  readonly #commands: CommandRunner;
  #events: GossipEvent[] = [];
  #isWaking = false;
  #isOver = false;

  constructor(node: SimNode, surroundings: Surroundings, sink: HostSink) {
    this.hello = { name: node.name, backend: node.backend, packets: 'custom', joined: 0 };
    this.#node = node;
    this.#engine = node.engine;
    this.#members = node.table;
    this.#surroundings = surroundings;
    this.#sink = sink;
    this.#commands = new CommandRunner({
      engine: node.engine,
      keyring: node.engine.config.keyring ?? Keyring.create([], new Uint8Array(0)),
      clock: surroundings.clock,
      turn: (step) => surroundings.turn(step),
      resolve: async (seeds) => resolveSeeds(seeds, node.address, surroundings.addressOf),
      stats: () => this.#stats(),
      leaving: () => node.rejoiner.stop(),
      stop: async () => this.#stop(),
    });
    node.driver.linkOwner = {
      find: (member) => this.#commands.findLinkable(member),
      deliver: (events) => {
        if (this.#isOver) return;
        surroundings.onInput();
        if (node.backlog) node.backlog.push(() => sink.peerLinks(events));
        else sink.peerLinks(events);
      },
    };
    // A program that starts with a Cluster gets a 'join' for everybody who is there already, as after
    // Cluster.start().
    for (const member of this.#members.read()) {
      if (member.status === STATUS.alive || member.status === STATUS.suspect) this.onEvent({ type: 'join', member });
      if (member.status === STATUS.suspect) this.onEvent({ type: 'suspect', member });
    }
  }

  get clock(): Surroundings['clock'] {
    return this.#surroundings.clock;
  }

  call<K extends HostCommandName>(name: K, ...args: HostCommands[K]['args']): Promise<HostCommands[K]['answer']> {
    if (!this.#isOver) return this.#surroundings.clock.during(this.#commands.call(name, ...args));
    // Calls that a test makes to clean up succeed. All other calls of the dead program never return.
    return name === 'leave' || name === 'stop'
      ? Promise.resolve(false as HostCommands[K]['answer'])
      : new Promise(() => {});
  }

  drivePeerLinks(commands: readonly LinkCommand[]): void {
    if (!this.#isOver) this.#node.driver.links?.run(commands);
  }

  members(): readonly MemberInfo[] {
    return this.#members.read();
  }

  member(name: string): MemberInfo | undefined {
    return this.#members.find(name);
  }

  /** A call to this member itself takes time too. Otherwise a loop of such calls would stop virtual time. */
  nextPass(run: () => void): void {
    this.#surroundings.clock.after(LOCAL_CALL_MS, run);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** The engine has reported an event. */
  onEvent(event: GossipEvent): void {
    if (event.type === 'done') {
      this.#commands.onDone(event);
      this.#surroundings.onInput();
      return;
    }
    // These events are for the maps, which get them from the node.
    if (event.type === 'layer' && event.layer === 'maps') return;
    if (event.type === 'conflict')
      void this.#commands.isConflictReal(event).then((isReal) => isReal && this.#add(event));
    else this.#add(event);
  }

  #add(event: GossipEvent): void {
    this.#events.push(event);
    this.#wake();
  }

  /** This life of the node is over. */
  end(): void {
    this.#isOver = true;
  }

  #wake(): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    this.#surroundings.clock.soon(() => this.#deliver());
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
    this.#surroundings.stop();
  }

  #stats(): ClusterStats {
    return {
      backend: this.hello.backend.name,
      packets: this.hello.packets,
      uptimeMs: Math.floor(this.#surroundings.clock.now()),
      ...statsOfEngine(this.#engine),
      transport: { ...this.#node.traffic },
      // A simulated program takes its events at once.
      events: { waiting: 0, waitingBytes: 0, messagesDropped: 0, memberEventsMerged: 0 },
    };
  }
}
