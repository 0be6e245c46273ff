// Maps on a small simulated cluster.
import type { Simulation, SimulationOptions } from '../../../src/sim/index.ts';
import type { MapOptions } from '../../../src/state/map-options.ts';
import type { ReplicatedMap } from '../../../src/state/replicated-map.ts';
import { textOf } from '../../../src/util/bytes.ts';
import { joined } from '../../helpers/simulations.ts';

export interface MapCluster {
  readonly simulation: Simulation;
  readonly maps: ReplicatedMap[];
}

export function mapCluster(nodes: number, options: MapOptions = {}, simulation: SimulationOptions = {}): MapCluster {
  const sim = joined(nodes, { seed: nodes, backend: 'js', ...simulation });
  const maps = Array.from({ length: nodes }, (_, i) => sim.map(`n${i}`, 'm', options));
  sim.run(2000);
  return { simulation: sim, maps };
}

/** Lets time pass until all these maps are equal. Returns how long it took, in ms. */
export function untilSame(simulation: Simulation, maps: readonly ReplicatedMap[], limitMs = 60_000): number {
  return simulation.until(() => maps.every(({ digest }) => digest === maps[0]?.digest), limitMs);
}

export const text = (value: Uint8Array | undefined): string | undefined => value && textOf(value);
