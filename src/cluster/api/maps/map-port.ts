import { chooseBackend } from '../../../core/kernels/backend.ts';
import type { MapEvent } from '../../../core/protocol/built-in.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { Throttle } from '../../../core/util/rate-limit.ts';
import type { MapCommand } from '../../../features/layers/maps.ts';
import { MapDriver } from '../../../features/maps/map-driver.ts';
import type { MapProblems, StateMessage } from '../../../features/maps/replicator.ts';
import type { Bridge } from '../../bridge/bridge.ts';
import type { Warn } from '../../events/logger.ts';
import { PushLinks, type PushLinksPort } from './push-links.ts';

/** The engine, as its maps see it. */
export interface MapEngine extends Pick<Bridge, 'members' | 'member' | 'driveMaps'> {
  readonly hello: Pick<Bridge['hello'], 'name' | 'backend'>;
}

/** Pause between two warnings with the same code, ms. */
const WARNING_MS = 60_000;

/** Turns the problems of a node's maps into warnings. */
function mapWarnings(node: string, clock: Clock, warn: Warn): MapProblems {
  const throttle = new Throttle(WARNING_MS);
  const warnAtTimes: Warn = (code, fields, message) => {
    if (throttle.admits(clock.now(), code)) warn(code, fields, message);
  };
  return {
    clockRefused: (map, writer, aheadMs) =>
      warnAtTimes(
        'HEARSAY_CLOCK_AHEAD',
        { map, writer, aheadMs },
        `map ${JSON.stringify(map)}: what ${JSON.stringify(writer)} writes is refused, because its clock is ${Math.round(aheadMs / 1000)} s ahead of this node's; ` +
          'correct the clock that is wrong (that of this node, if the warning names several nodes in turn)',
      ),
    clockOutvoted: (errorMs) =>
      warnAtTimes(
        'HEARSAY_CLOCK_SKEW',
        { errorMs },
        `the clock of this machine is ${Math.round(Math.abs(errorMs) / 1000)} s ${errorMs > 0 ? 'ahead of' : 'behind'} that of the other members, so replicated maps use their time; synchronize the clocks`,
      ),
    valueRefused: (map, what) =>
      warnAtTimes(
        'HEARSAY_MAP_LIMIT',
        { map },
        `map ${JSON.stringify(map)} has dropped ${what}; give all members the same limits, and raise them or delete values`,
      ),
    changesSkipped: (map) =>
      warn(
        'HEARSAY_SLOW_LISTENER',
        { map },
        `the listeners of map ${JSON.stringify(map)} are behind, and skip overwritten values; for every change, read a subscribe() loop with a large \`capacity\``,
      ),
    notHandedOver: (map, values) =>
      warn(
        'HEARSAY_MAP_LOST',
        { map, values },
        `${JSON.stringify(node)} leaves, and no other member has confirmed that it has the ${values} values of map ${JSON.stringify(map)}; open the map on a successor first, or keep a snapshot`,
      ),
    notFlushed: (map) =>
      warnAtTimes(
        'HEARSAY_MAP_LOST',
        { map },
        `${JSON.stringify(node)} has closed map ${JSON.stringify(map)}, and none of the members that keep it has confirmed its last writes; open the map again and repeat them`,
      ),
  };
}

/** Connects the maps of a node, on the application's thread, with its engine. */
export class MapPort {
  readonly driver: MapDriver;
  pushLinks: PushLinks | undefined;
  readonly #engine: MapEngine;
  /** The callbacks of the commands whose result is awaited. */
  readonly #awaited = new Map<number, (isWritten: boolean) => void>();
  /** The commands of this turn. They cross to the engine together, and a message to many members is cloned once. */
  #commands: MapCommand[] = [];
  #lastId = 0;

  constructor(engine: MapEngine, seed: number, clock: Clock, warn: Warn) {
    const { name, backend } = engine.hello;
    this.#engine = engine;
    this.driver = new MapDriver({
      node: name,
      seed,
      // If the engine is native, ask for 'auto' rather than 'native', so that this thread can fall back to JS. In a
      // bundled application, only the worker thread may be able to find the addon.
      kernel: chooseBackend(backend.name === 'js' ? 'js' : 'auto').mapRecords,
      clock,
      members: () => engine.members(),
      member: (member) => engine.member(member),
      announce: (done) => engine.driveMaps([{ kind: 'open', id: this.#idOf(done) }]),
      send: (message, sent) => {
        if (!this.pushLinks?.send(message, sent)) this.#send(message, sent);
      },
      setChecksum: (mapId, checksum) => void this.#commands.push({ kind: 'checksum', mapId, checksum }),
      flush: () => this.#flush(),
      ...mapWarnings(name, clock, warn),
    });
  }

  /** Only a Cluster has request links. */
  useLinks(port: PushLinksPort): this {
    this.pushLinks = new PushLinks(port, (message, sent) => {
      this.#send(message, sent);
      this.#flush();
    });
    return this;
  }

  /** Passes the waiting writes to the engine, because the node is about to end. */
  sendLast(): void {
    this.driver.sendLast();
    this.pushLinks?.divert();
  }

  receive(event: MapEvent, from: string, payload: Uint8Array): void {
    if (event.type === 'mapMessage') this.driver.receive(from, payload);
    else if (event.type === 'mapDiffers') this.driver.repair(from || undefined, event.id);
    else {
      const done = this.#awaited.get(event.id);
      this.#awaited.delete(event.id);
      done?.(event.isWritten);
    }
  }

  #send({ to, bytes, isReliable, isDense }: StateMessage, sent?: (isWritten: boolean) => void): void {
    this.#commands.push({ kind: 'send', to, bytes, isReliable, isDense, id: sent ? this.#idOf(sent) : 0 });
  }

  #idOf(done: (isWritten: boolean) => void): number {
    this.#awaited.set(++this.#lastId, done);
    return this.#lastId;
  }

  #flush(): void {
    const commands = this.#commands;
    if (commands.length === 0) return;
    this.#commands = [];
    this.#engine.driveMaps(commands);
  }
}
