import type { Clock } from '../../../core/util/clock.ts';
import { Throttle } from '../../../core/util/rate-limit.ts';
import type { MapProblems } from '../../../features/maps/replicator.ts';
import type { Warn } from '../../events/logger.ts';

/** Pause between two warnings with the same code, ms. */
const WARNING_MS = 60_000;

/** Turns the problems of a node's maps into warnings. */
export function mapWarnings(node: string, clock: Clock, warn: Warn): MapProblems {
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
        `the listeners of map ${JSON.stringify(map)} are behind, and skip overwritten values; for every change, read a subscribe() loop that awaits its work`,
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
