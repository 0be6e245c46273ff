import { MapDriver } from '../../driver/map-driver.ts';
import { chooseBackend } from '../../kernels/backend.ts';
import { callLayer } from '../../layers/call.ts';
import type { Clock } from '../../util/clock.ts';
import { type Bridge, layerCallerOf } from '../bridge/bridge.ts';
import { type MapWarning, mapWarnings } from './map-warnings.ts';

/** Drives the maps of a Cluster on the application's thread. The cluster is their network. */
export function driveMaps(node: string, clock: Clock, bridge: () => Bridge, warn: MapWarning): MapDriver {
  const layers = layerCallerOf((name, ...args) => bridge().call(name, ...args));
  return new MapDriver({
    node,
    seed: Math.floor(Math.random() * 2 ** 32),
    // If the engine is native, ask for 'auto' rather than 'native', so that this thread can fall back to JS. In a
    // bundled application, only the worker thread may be able to find the addon.
    kernel: chooseBackend(bridge().hello.backend.name === 'js' ? 'js' : 'auto').mapRecords,
    clock,
    members: () => bridge().members(),
    member: (name) => bridge().member(name),
    announce: (done) => void bridge().call('replicate').then(done, ignore),
    send: ({ to, bytes: data, isReliable, isDense }, sent = ignore) => {
      callLayer(layers, 'maps', 'send', { to, data, isReliable, isDense }).then(
        () => sent(true),
        () => sent(false),
      );
    },
    ...mapWarnings(node, clock, warn),
  });
}

/** Ignores an error, because the next anti-entropy exchange repairs what was lost. */
function ignore(): void {}
