import type { ZoneLine } from '../../layers/zones/index.ts';
import { textOf } from '../../util/bytes.ts';
import { HearsayError } from '../../util/errors.ts';
import { AS_IS } from '../../util/options.ts';
import type { Tags } from '../../wire/tags.ts';
import { isZoneName, STARTED_TAG, ZONE_TAG, zoneOf } from '../../wire/zone.ts';
import { dataArgument, optionsArgument } from '../input/arguments.ts';
import { isRecord } from '../input/checks.ts';
import { invalidValue } from '../input/describe.ts';
import type { Member } from '../members/member.ts';

/** A zone as this node sees it. */
export interface ZoneInfo {
  readonly name: string;
  /** Number of living members. */
  readonly members: number;
  /** True for the zone of this node. */
  readonly isOwn: boolean;
  /** False when no member of our zone can reach it. Its members then keep their last status. */
  readonly isReachable: boolean;
  /** The last round trip to it, ms. The three oldest members of a zone measure it. */
  readonly roundTripMs: number | undefined;
  /**
   * 0 while our zone and this one have the same list of members. Otherwise the time since they last had, ms.
   */
  readonly lagMs: number | undefined;
  /** What the three oldest members of our zone send there and get from there. */
  readonly traffic: LineTraffic | undefined;
}

/** Bytes of packets, and of the streams that were opened on our side. */
export interface LineTraffic {
  readonly sent: number;
  readonly received: number;
  /** The average of the last ten seconds. */
  readonly sentPerSecond: number;
  readonly receivedPerSecond: number;
}

export interface OldestOptions {
  /** Only members with these tags: `{ role: 'web' }`. Default: all. */
  readonly tag?: Tags;
  /** Only members of this zone. Default: all. */
  readonly zone?: string;
}

/** Members that have all these tags. Throws ERR_ARGUMENT_INVALID. */
export function withTags(members: readonly Member[], tag: unknown = {}): readonly Member[] {
  if (!isRecord(tag)) throw new HearsayError('ERR_ARGUMENT_INVALID', "tag: expected an object such as { role: 'web' }");
  const wanted = Object.entries(tag);
  if (wanted.length === 0) return members;
  return members.filter(({ tags }) => wanted.every(([name, value]) => tags[name] === value));
}

/** The oldest of some members. Throws ERR_ARGUMENT_INVALID. */
export function oldestOf(members: readonly Member[], options: OldestOptions): Member | undefined {
  const { tag, zone } = optionsArgument(options, { tag: AS_IS, zone: AS_IS });
  if (zone !== undefined && typeof zone !== 'string')
    throw new HearsayError('ERR_ARGUMENT_INVALID', invalidValue('zone', zone, 'the name of a zone'));
  // Older releases announce their start only together with a zone, in seconds.
  const startedMs = ({ startedAt, meta }: Member): number =>
    startedAt ?? 1000 * (zoneOf(meta)?.startedS ?? Number.MAX_SAFE_INTEGER);
  const [first, ...others] = withTags(members, tag).filter(
    ({ meta }) => zone === undefined || zoneOf(meta)?.name === zone,
  );
  return others.reduce((oldest, member) => {
    const difference = startedMs(member) - startedMs(oldest as Member);
    return difference < 0 || (difference === 0 && member.name < (oldest as Member).name) ? member : oldest;
  }, first);
}

/** The bytes of new metadata. Throws ERR_ARGUMENT_INVALID when they would replace the zone of this node. */
export function metaArgument(meta: unknown, self: Member): Uint8Array {
  if (zoneOf(self.meta) === undefined) return dataArgument('meta', meta);
  throw new HearsayError('ERR_ARGUMENT_INVALID', 'meta: this node has a zone, which is a tag; use setTags()');
}

/** Adds the zone of this node to new tags, which may contain another zone. Throws ERR_ARGUMENT_INVALID. */
export function keepZone(tags: Tags, self: Member): Tags {
  const own = zoneOf(self.meta);
  if (own === undefined || !isRecord(tags)) return tags;
  const { [ZONE_TAG]: zone = own.name } = tags;
  if (!isZoneName(zone)) {
    const expected = 'one word of at most 64 letters, digits, dots, dashes and underscores';
    throw new HearsayError('ERR_ARGUMENT_INVALID', invalidValue('tags.zone', zone, expected));
  }
  return { ...tags, [ZONE_TAG]: zone, [STARTED_TAG]: String(own.startedS) };
}

/**
 * Combines the list of members with what the layer `zones` answers. Members without a zone do not have it.
 */
export async function zonesOf(members: readonly Member[], askLayer: () => Promise<unknown>): Promise<ZoneInfo[]> {
  const counts = new Map<string, number>();
  for (const { meta } of members) {
    const name = zoneOf(meta)?.name;
    if (name !== undefined) counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const self = members.find(({ isSelf }) => isSelf);
  const own = self && zoneOf(self.meta)?.name;
  const lines = own === undefined ? [] : ((await askLayer()) as readonly ZoneLine[]);
  return [...counts].sort().map(([name, count]) => {
    const line = lines.find(({ zone }) => zone === name);
    const { roundTripMs, lagMs, sent = 0, received = 0, sentPerSecond = 0, receivedPerSecond = 0 } = line?.report ?? {};
    return {
      name,
      members: count,
      isOwn: name === own,
      isReachable: line?.isReachable !== false,
      roundTripMs,
      lagMs,
      traffic: line?.report && { sent, received, sentPerSecond, receivedPerSecond },
    };
  });
}

/** Reads an event of the layer `zones`. */
export function zoneEventOf(data: Uint8Array): {
  readonly type: 'zoneUnreachable' | 'zoneReachable';
  readonly zone: string;
} {
  return { type: data[0] === 0 ? 'zoneUnreachable' : 'zoneReachable', zone: textOf(data.subarray(1)) };
}
