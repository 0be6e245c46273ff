import { type MapEngine, MapPort } from '../../../cluster/api/maps/map-port.ts';
import { warn } from '../../../cluster/events/logger.ts';
import { runMapCommands } from '../../../cluster/runtime/map-commands.ts';
import { isFeatureEvent, isMemberEvent } from '../../../core/protocol/base/events.ts';
import type { GossipEvent } from '../../../core/protocol/base/types.ts';
import type { MapEvent } from '../../../core/protocol/built-in.ts';
import type { Clock } from '../../../core/util/clock.ts';
import type { NodeEnvironment } from './node-environment.ts';
import type { SimNode } from './sim-node.ts';

/** The MapPort of a simulated process. Simulation.map() needs no Cluster, so it can also be fed by the bare engine. */
export class SimMaps extends MapPort {
  /** True once the node's Cluster has opened a map. It then passes the events on. */
  hasCluster = false;
  readonly #clock: Clock;

  constructor(node: SimNode, seed: number, { clock }: NodeEnvironment) {
    const { name, backend, driver, table } = node;
    const engine: MapEngine = {
      hello: { name, backend },
      members: () => table.read(),
      member: (member) => table.find(member),
      driveMaps: (commands) => runMapCommands(driver, commands),
    };
    super(engine, seed, clock, (code, fields, message) => {
      if (node.logger) warn(node.logger, code, { cluster: name, ...fields }, message);
    });
    this.#clock = clock;
  }

  onEvent(event: GossipEvent): void {
    if (this.hasCluster) return;
    // Pass a message to the maps only in a later step, because the engine is still in the middle of reporting events.
    if (isFeatureEvent(event) && event.layer === 'maps')
      this.#clock.soon(() => this.receive(event as MapEvent, event.from, event.payload));
    else if (isMemberEvent(event)) this.driver.onMemberChange(event.member);
  }
}
