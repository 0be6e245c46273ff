import { warn } from '../../cluster/events/logger.ts';
import { mapWarnings } from '../../cluster/features/map-warnings.ts';
import { MapDriver } from '../../driver/map-driver.ts';
import { chooseBackend } from '../../kernels/backend.ts';
import type { MapUnicast } from '../../layers/maps.ts';
import { isMemberEvent } from '../../protocol/base/events.ts';
import type { GossipEvent } from '../../protocol/base/types.ts';
import type { Clock } from '../../util/clock.ts';
import type { NodeEnvironment } from './node-environment.ts';
import type { SimNode } from './sim-node.ts';

/** The maps of one process of a simulated node, and the results of sending their messages. */
export class SimMaps {
  readonly driver: MapDriver;
  /** Callbacks for the results of sending, by the engine's request id. */
  readonly #requests = new Map<number, (isWritten: boolean) => void>();
  readonly #clock: Clock;

  constructor(node: SimNode, seed: number, { clock, turn }: NodeEnvironment) {
    const { engine, table } = node;
    this.#clock = clock;
    this.driver = new MapDriver({
      node: node.name,
      kernel: chooseBackend(node.backend.name).mapRecords,
      seed,
      clock,
      ...mapWarnings(node.name, clock, (code, fields, message) => {
        if (node.logger) warn(node.logger, code, { cluster: node.name, ...fields }, message);
      }),
      members: () => table.read(),
      member: (name) => table.find(name),
      announce: (done) =>
        turn((nowMs) => {
          engine.setReplicates(nowMs, true);
          engine.commandLayer(nowMs, 'maps', 'open');
          done();
        }),
      send: ({ to, bytes: data, isReliable, isDense }, sent) => {
        turn((nowMs) => {
          const unicast: MapUnicast = { to, data, isReliable, isDense };
          const request = engine.commandLayer(nowMs, 'maps', 'send', unicast);
          if (sent) this.#requests.set(request, sent);
        });
      },
    });
  }

  onEvent(event: GossipEvent): void {
    // Pass a message to the maps only in a later step, because the engine is still in the middle of reporting events.
    if (event.type === 'layer' && event.layer === 'maps')
      this.#clock.soon(() => this.driver.receive(event.from, event.payload));
    else if (event.type === 'done') {
      this.#requests.get(event.request)?.(event.ok);
      this.#requests.delete(event.request);
    } else if (isMemberEvent(event)) this.driver.onMemberChange(event.member);
  }
}
