import type { LinkOwner } from '../../core/driver/links/peer-links.ts';
import type { NodeDriver } from '../../core/driver/node-driver.ts';
import type { Rejoiner } from '../../core/driver/rejoiner.ts';
import type { GossipEvent, RowEventName } from '../../core/protocol/base/types.ts';
import type { HearsayError } from '../../core/util/errors.ts';
import { STATUS } from '../../core/wire/constants.ts';
import { Keyring } from '../../core/wire/keyring.ts';
import type { RuntimeSink } from '../bridge/bridge.ts';
import type { ChangeLog, RuntimeEvent } from '../bridge/change-log.ts';
import { fenceEvent, gapEvent, LANE } from '../bridge/event-rules.ts';
import { type ClusterStats, statsOfEngine } from '../bridge/stats.ts';
import { Absences } from './absences.ts';
import { type CommandDriver, CommandRunner } from './command-runner.ts';
import { type EventLimits, EventOutbox } from './event-outbox.ts';
import { Namesake } from './namesake.ts';
import type { OperatorWarnings } from './operator-warnings.ts';

/** What differs between a real node and a simulated one. */
export interface CoreParts extends Pick<CommandDriver, 'clock' | 'pool' | 'resolve' | 'stop'> {
  /** Its NodeWorld has to call onEvent() and onTurnEnd() of the core. */
  readonly driver: NodeDriver;
  readonly rejoiner: Rejoiner;
  readonly warnings: OperatorWarnings;
  readonly sink: Pick<RuntimeSink<RuntimeEvent>, 'events' | 'peerLinks'>;
  readonly handOver: Required<LinkOwner>['handOver'];
  /** Records member events for the program's thread; undefined when the program runs on this thread. */
  readonly changes?: ChangeLog | undefined;
  readonly limits?: EventLimits | undefined;
  readonly backend: ClusterStats['backend'];
  readonly packets: ClusterStats['packets'];
  /** See Bridge.hasProgram(). */
  hasProgram?(member: string): boolean;
  /** Ends the node, with the 'error' event. */
  fail(error: HearsayError): void;
  transportStats(): Omit<ClusterStats['transport'], 'faults'>;
}

/** The engine's side of a Cluster: it runs the commands and queues the events, in a worker, inline or in a simulation. */
export class RuntimeCore {
  readonly commands: CommandRunner;
  readonly #parts: CoreParts;
  readonly #outbox: EventOutbox;
  readonly #absences: Absences;
  readonly #namesake: Namesake;
  readonly #stopFollowingKeys: () => void;
  /** Events of the engine in this turn. */
  #events: RuntimeEvent[] = [];

  constructor(parts: CoreParts) {
    const { clock, driver, sink, warnings } = parts;
    const { engine } = driver;
    const keyring = engine.config.keyring ?? new Keyring();
    this.#parts = parts;
    this.#outbox = new EventOutbox((events, taken) => sink.events(events, taken), parts.limits);
    this.#absences = new Absences({
      clock,
      callLayer: (layer, command, args) => this.commands.call('layer', layer, command, args),
      living: (max) =>
        engine.aliveCount > max ? undefined : engine.members().filter(({ status }) => status <= STATUS.suspect),
      maySend: ({ name, extended }) => extended && name !== engine.config.name,
      hasProgram: (name) => parts.hasProgram?.(name) !== false,
      broadcastMs: () => this.commands.topicBroadcastMs,
      gap: (reason) => {
        // The gap follows the events of the running turn, if there is one.
        if (this.#events.push(gapEvent(reason)) === 1) clock.soon(() => this.#events.length > 0 && this.onTurnEnd());
      },
    });
    this.#stopFollowingKeys = keyring.onRemoval(() => warnings.noteKeyRemoved(engine.config.tcpTimeoutMs));
    engine.keepsBatches = true;
    engine.useQueue(this.#outbox);
    driver.linkOwner = { deliver: (events) => sink.peerLinks(events), handOver: parts.handOver };
    this.commands = new CommandRunner({
      ...parts,
      engine,
      keyring,
      turn: (step) => driver.turn(step),
      renewLeases: (request) => driver.renewLeases(request),
      hasEnded: (name) => driver.hasEnded(name),
      lastCalls: () => driver.lastCalls(),
      watchGaps: () => this.#absences.watch(),
      stats: () => this.#stats(),
      leaving: () => {
        parts.rejoiner.stop();
        this.#namesake.stop();
      },
    });
    this.#namesake = new Namesake({ clock, engine, commands: this.commands, fail: parts.fail });
  }

  /** True when the name of this node is also that of a process that started later, and so may have to end. */
  get hasYoungerNamesake(): boolean {
    return this.#namesake.isOlder;
  }

  stop(): void {
    this.#stopFollowingKeys();
    this.#absences.stop();
    this.#namesake.stop();
    this.commands.close();
  }

  /** Queues events that the engine has reported before this core existed. */
  replay(events: readonly GossipEvent[]): void {
    this.#outbox.push(events);
  }

  onEvent(event: GossipEvent): void {
    const { changes, driver, pool, warnings } = this.#parts;
    if (event.type === 'logged') this.#onLogged(changes as ChangeLog, event.count);
    else if (!pool?.takes(event) && !this.#absences.takes(event)) {
      this.#follow(event);
      if (event.type === 'done') this.commands.onDone(event);
      else if (event.type === 'conflict' && event.member.name !== driver.engine.config.name) {
        if (warnings.wouldReport(event.member.name)) void this.#checkConflict(event);
      } else if (warnings.shouldReport(event)) {
        this.#endRun();
        this.#events.push(event);
      }
    }
  }

  onTurnEnd(): void {
    const { driver, warnings } = this.#parts;
    warnings.checkRejected(driver.engine, this.#overflowed);
    this.#endRun();
    if (this.#events.length > 0) {
      const events = this.#events;
      this.#events = [];
      // Push the events only after the engine's work. With `thread: 'inline'`, this call runs the program's listeners,
      // and a listener that throws must not keep the engine's timer from being set.
      this.#outbox.push(events);
    }
    warnings.noteDropped(this.#outbox.dropped);
  }

  readonly #overflowed = (): number => this.#parts.transportStats().packetsOverflowed ?? 0;

  #follow(event: GossipEvent): void {
    this.#parts.rejoiner.onEvent(event);
    if (event.type === 'dead' || event.type === 'leave')
      this.#events.push(fenceEvent('hold', event.member.name, LANE.program));
    if (event.type === 'conflict') this.#namesake.onConflict(event);
    this.#absences.onEvent(event);
  }

  #onLogged(changes: ChangeLog, count: number): void {
    const type = changes.nextType;
    for (let left = count; left > 0; ) {
      left -= changes.next(left, this.#isWanted(type));
      if (changes.found) {
        const event = { type, member: changes.found };
        this.#parts.pool?.takes(event);
        this.#follow(event);
        this.#parts.warnings.shouldReport(event);
      }
      if (changes.isRunFull) this.#endRun();
    }
  }

  /** Whether this thread needs the members of such events as objects, and not only as bytes. */
  #isWanted(type: RowEventName): boolean {
    const { pool, rejoiner, warnings } = this.#parts;
    if (type !== 'join') return type === 'dead' || type === 'leave';
    return pool !== undefined || this.#absences.isWatched || rejoiner.hasFailed || warnings.needsJoin;
  }

  #endRun(): void {
    const run = this.#parts.changes?.takeRun();
    if (run) this.#events.push(run);
  }

  async #checkConflict(event: Extract<GossipEvent, { readonly type: 'conflict' }>): Promise<void> {
    if ((await this.commands.isConflictReal(event)) && this.#parts.warnings.shouldReport(event))
      this.#outbox.push([event]);
  }

  #stats(): ClusterStats {
    const { backend, packets, driver, warnings } = this.#parts;
    return {
      backend,
      packets,
      uptimeMs: driver.nowMs,
      ...statsOfEngine(driver.engine),
      transport: { ...this.#parts.transportStats(), faults: warnings.faults },
      events: this.#outbox.stats,
    };
  }
}
