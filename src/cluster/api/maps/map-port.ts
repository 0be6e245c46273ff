import { chooseBackend } from '../../../core/kernels/backend.ts';
import type { MapEvent } from '../../../core/protocol/built-in.ts';
import type { Clock } from '../../../core/util/clock.ts';
import type { MapCommand } from '../../../features/layers/maps.ts';
import { MapDriver } from '../../../features/maps/map-driver.ts';
import type { StateMessage } from '../../../features/maps/replicator.ts';
import type { Bridge } from '../../bridge/bridge.ts';
import type { Warn } from '../../events/logger.ts';
import { mapWarnings } from './map-warnings.ts';
import { PushLinks, type PushLinksPort } from './push-links.ts';

/** The engine, as its maps see it. */
export interface MapEngine extends Pick<Bridge, 'members' | 'member' | 'driveMaps'> {
  readonly hello: Pick<Bridge['hello'], 'name' | 'backend'>;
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
