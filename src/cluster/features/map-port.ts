import { MapDriver } from '../../driver/map-driver.ts';
import { chooseBackend } from '../../kernels/backend.ts';
import { callLayer } from '../../layers/call.ts';
import type { Clock } from '../../util/clock.ts';
import type { WarningCode } from '../../util/errors.ts';
import { type Bridge, layerCallerOf } from '../bridge/bridge.ts';

/** Pause between two warnings with the same code, ms. */
const WARNING_MS = 60_000;

/** Warns the operators of this node about something that only they can correct. */
export type MapWarning = (code: WarningCode, fields: object, message: string) => void;

/** Drives the maps of a Cluster on the application's thread. The cluster is their network. */
export function driveMaps(node: string, clock: Clock, bridge: () => Bridge, warn: MapWarning): MapDriver {
  const layers = layerCallerOf((name, ...args) => bridge().call(name, ...args));
  const warnedMs = new Map<WarningCode, number>();
  const warnAtTimes: MapWarning = (code, fields, message) => {
    if (clock.now() - (warnedMs.get(code) ?? Number.NEGATIVE_INFINITY) < WARNING_MS) return;
    warnedMs.set(code, clock.now());
    warn(code, fields, message);
  };
  return new MapDriver({
    node,
    seed: Math.floor(Math.random() * 2 ** 32),
    // A bundle may have the addon only beside the worker file.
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
    cannotShare: (member) =>
      warnAtTimes(
        'HEARSAY_OLD_MEMBER',
        { member },
        `${JSON.stringify(member)} runs a version of hearsay that cannot share maps with this one, so neither sees the other's writes; upgrade it`,
      ),
  });
}

/** Ignores an error, because the next exchange finds what was lost. */
function ignore(): void {}
