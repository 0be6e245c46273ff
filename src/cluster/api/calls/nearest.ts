import type { MemberInfo } from '../../../core/protocol/base/types.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { isIntegerWithin } from '../../../core/util/numbers.ts';
import { AS_IS } from '../../../core/util/options.ts';
import { zoneOf } from '../../../core/wire/zone.ts';
import { callLayer } from '../../../features/layers/call.ts';
import type { Distances } from '../../../features/layers/coordinates/coordinates.ts';
import { optionsArgument } from '../../input/arguments.ts';
import { invalidValue } from '../../input/describe.ts';
import type { Member } from '../../members/member.ts';
import type { ClusterNode } from '../node.ts';
import { zoneNameOf } from '../operations/zone-name.ts';

/** Options of `cluster.nearest()`. */
export interface NearestOptions {
  /** Selects members, for example `({ tags }) => tags.role === 'cache'`. */
  readonly filter?: ((member: Member) => boolean) | undefined;
}

/** A function that picks the nearest of `members`. Members whose distance is unknown rank last. */
type Choose = (members: readonly Member[], distances: Distances) => Member[];

/** Pairs the name of each member with its round trip from this node, in ms. */
export function roundTripsByName({ names, rttMs }: Distances): [string, number][] {
  return names.map((name, i) => [name, rttMs[i] as number]);
}

/**
 * Validates the arguments of nearest(), and returns the function that picks the members. Throws ERR_ARGUMENT_INVALID.
 */
export function nearestArguments(count: number, options: NearestOptions): Choose {
  const { filter = () => true } = optionsArgument(options, { filter: AS_IS });
  if (!isIntegerWithin(count, 1, Number.MAX_SAFE_INTEGER)) {
    throw new HearsayError('ERR_ARGUMENT_INVALID', invalidValue('count', count, 'a whole number from 1 up'));
  }
  if (typeof filter !== 'function') {
    throw new HearsayError('ERR_ARGUMENT_INVALID', invalidValue('filter', filter, 'a function that takes a member'));
  }
  return (members, distances) => {
    const known = new Map(roundTripsByName(distances));
    const farOf = ({ name }: Member): number => known.get(name) ?? Number.MAX_VALUE;
    return members
      .filter((member) => member.status === 'alive' && !member.isSelf && filter(member))
      .sort((a, b) => farOf(a) - farOf(b))
      .slice(0, count);
  };
}

/** The round-trip time to each other zone, ms, by zone name. Empty if this node has no zone. */
async function tripsToZones(cluster: ClusterNode): Promise<Map<string, number>> {
  if (zoneOf(cluster.self.meta) === undefined) return new Map();
  const lines = await callLayer(cluster, 'zones', 'lines');
  return new Map(
    lines.flatMap(({ zone, report }) => (report?.roundTripMs === undefined ? [] : [[zone, report.roundTripMs]])),
  );
}

/**
 * Distances from this node to all members. Members probe only inside their own zone, so a member of another zone is
 * given the distance to that zone.
 */
export async function distancesTo(
  members: readonly Pick<MemberInfo, 'name' | 'meta'>[],
  cluster: ClusterNode,
): Promise<Distances> {
  const near = await callLayer(cluster, 'coordinates', 'distances');
  const trips = await tripsToZones(cluster);
  if (trips.size === 0) return near;
  const known = new Set(near.names);
  const far = members.flatMap(({ name, meta }): [string, number][] => {
    const ms = known.has(name) ? undefined : trips.get(zoneOf(meta)?.name ?? '');
    return ms === undefined ? [] : [[name, ms]];
  });
  return {
    names: [...near.names, ...far.map(([name]) => name)],
    rttMs: Float64Array.from([...near.rttMs, ...far.map(([, ms]) => ms)]),
  };
}

/**
 * Estimated round trip between two members, ms. If one is in our zone and the other is not, and their coordinates give
 * no estimate, the result is our own round trip to the other zone.
 */
export async function roundTripOf(cluster: ClusterNode, a: string, b: string): Promise<number | undefined> {
  const near = await callLayer(cluster, 'coordinates', 'rtt', { a, b });
  const [own, first, second] = [cluster.self.name, a, b].map((name) => {
    const member = cluster.member(name);
    return member && zoneNameOf(member);
  });
  if (near !== undefined || first === second || (first !== own && second !== own)) return near;
  return (await tripsToZones(cluster)).get((first === own ? second : first) ?? '');
}
