import { HearsayError } from '../../../core/util/errors.ts';
import { AS_IS } from '../../../core/util/options.ts';
import { META_BYTES_MAX } from '../../../core/wire/constants.ts';
import type { Tags } from '../../../core/wire/tags.ts';
import { isZoneName, STARTED_TAG, ZONE_TAG, type ZoneTags, zoneOf } from '../../../core/wire/zone.ts';
import type { ZoneLinkStatus } from '../../../features/layers/zones/index.ts';
import { dataArgument, optionsArgument } from '../../input/arguments.ts';
import { isRecord } from '../../input/checks.ts';
import { invalidValue } from '../../input/describe.ts';
import { isLiving, type Member } from '../../members/member.ts';

/** A zone as this node sees it. */
export interface ZoneInfo {
  /** Name of the zone. */
  readonly name: string;
  /** Number of living members. */
  readonly members: number;
  /** True for the zone of this node. */
  readonly isOwn: boolean;
  /** False when no member of our zone can reach it. Its members then keep their last status. */
  readonly isReachable: boolean;
  /**
   * The latest round trip to this zone, ms. It is measured by the relays, which are the three oldest members of a zone.
   */
  readonly roundTripMs: number | undefined;
  /** How long the member lists of our zone and this zone have differed, ms. 0 while they are equal. */
  readonly lagMs: number | undefined;
  /** The traffic between our zone's relays and that zone. */
  readonly traffic: ZoneLinkTraffic | undefined;
}

/** The traffic with another zone, bytes. It includes all UDP packets, but only the TCP streams that our zone opened. */
export interface ZoneLinkTraffic {
  /** To that zone. */
  readonly sent: number;
  /** From that zone. */
  readonly received: number;
  /** To that zone, averaged over the last ten seconds. */
  readonly sentPerSecond: number;
  /** From that zone, averaged over the last ten seconds. */
  readonly receivedPerSecond: number;
}

/** Options of `cluster.oldest()`. */
export interface OldestOptions {
  /** Only members with these tags: `{ role: 'web' }`. Default: all. */
  readonly tag?: Tags | undefined;
  /** Only members of this zone. Default: all. */
  readonly zone?: string | undefined;
}

function wantedTags(tag: unknown = {}): [name: string, value: unknown][] {
  if (isRecord(tag)) return Object.entries(tag);
  throw new HearsayError('ERR_ARGUMENT_INVALID', "tag: expected an object such as { role: 'web' }");
}

/** Members that have all these tags. Throws ERR_ARGUMENT_INVALID. */
export function withTags(members: readonly Member[], tag?: unknown): readonly Member[] {
  const wanted = wantedTags(tag);
  if (wanted.length === 0) return members;
  return members.filter(({ tags }) => wanted.every(([name, value]) => tags[name] === value));
}

/** Cached values that are derived from one member list. Each is computed when it is first needed. */
interface Census {
  readonly living: readonly Member[];
  /** The cached results of oldestOf(), keyed by its options. */
  readonly oldest: Map<string, Member | undefined>;
  zones?: { readonly own: string | undefined; readonly counts: readonly (readonly [string, number])[] };
}

/** Maximum number of results of oldestOf() that are cached for one member list. */
const ANSWERS_MAX = 100;

/**
 * Caches a Census for each array that members() has returned. A census is computed from that array rather than updated
 * by events, because events arrive some time after the member list has changed. With events, a node that has just
 * joined would briefly know no other member and consider itself the oldest.
 */
const censuses = new WeakMap<readonly Member[], Census>();
/** Caches each member's zone tags. This is safe because a Member stays the same object until the member changes. */
const places = new WeakMap<Member, ZoneTags | undefined>();

function censusOf(all: readonly Member[]): Census {
  const census = censuses.get(all) ?? { living: all.filter(isLiving), oldest: new Map() };
  censuses.set(all, census);
  return census;
}

function placeOf(member: Member): ZoneTags | undefined {
  if (!places.has(member)) places.set(member, zoneOf(member.meta));
  return places.get(member);
}

/**
 * The oldest living member. The result is cached for the array `all`, which stays the same object until a member
 * changes. Throws ERR_ARGUMENT_INVALID.
 */
export function oldestOf(all: readonly Member[], options: OldestOptions): Member | undefined {
  const { tag, zone } = optionsArgument(options, { tag: AS_IS, zone: AS_IS });
  if (zone !== undefined && typeof zone !== 'string')
    throw new HearsayError('ERR_ARGUMENT_INVALID', invalidValue('zone', zone, 'the name of a zone'));
  const { living, oldest } = censusOf(all);
  // Build the cache key. A filter value that is not a string is reduced to its effect: true for undefined, which
  // selects members without the tag, and false for anything else, which matches no member.
  const wanted = wantedTags(tag).map(([name, value]) => [
    name,
    typeof value === 'string' ? value : value === undefined,
  ]);
  const request = JSON.stringify([zone, wanted]);
  if (!oldest.has(request)) {
    if (oldest.size >= ANSWERS_MAX) oldest.clear();
    const chosen = withTags(living, tag).filter((member) => zone === undefined || placeOf(member)?.name === zone);
    oldest.set(request, chosen.length === 0 ? undefined : chosen.reduce(older));
  }
  return oldest.get(request);
}

function older(a: Member, b: Member): Member {
  const difference = startedMs(b) - startedMs(a);
  return difference < 0 || (difference === 0 && b.name < a.name) ? b : a;
}

/** Returns when a member started, ms. Without `startedAt`, the tags of its zone have the start in seconds. */
function startedMs(member: Member): number {
  return member.startedAt ?? 1000 * (placeOf(member)?.startedS ?? Number.MAX_SAFE_INTEGER);
}

/**
 * Validates new metadata, and returns its bytes. Throws ERR_ARGUMENT_INVALID if this node has a zone, because the zone
 * is stored in the metadata and would be overwritten.
 */
export function metaArgument(meta: unknown, self: Member): Uint8Array {
  if (zoneOf(self.meta) !== undefined)
    throw new HearsayError('ERR_ARGUMENT_INVALID', 'meta: this node has a zone, which is a tag; use setTags()');
  const bytes = dataArgument('meta', meta);
  if (bytes.length <= META_BYTES_MAX) return new Uint8Array(bytes);
  throw new HearsayError('ERR_META_TOO_LARGE', `meta: expected at most ${META_BYTES_MAX} bytes, got ${bytes.length}`);
}

/**
 * Returns `tags` plus this node's zone tags, so that a node stays in its zone when it replaces its tags. If `tags`
 * names a zone, that zone replaces the current one. Throws ERR_ARGUMENT_INVALID.
 */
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
 * Describes each zone by combining the member list with the link status from the layer `zones`. If this node has no
 * zone, it does not run that layer, and only the member list is used.
 */
export async function zonesOf(
  all: readonly Member[],
  askLayer: () => Promise<readonly ZoneLinkStatus[]>,
): Promise<ZoneInfo[]> {
  const census = censusOf(all);
  census.zones ??= countZones(census.living);
  const { own, counts } = census.zones;
  const links = own === undefined ? [] : await askLayer();
  return counts.map(([name, count]) => {
    const link = links.find(({ zone }) => zone === name);
    const { roundTripMs, lagMs, sent = 0, received = 0, sentPerSecond = 0, receivedPerSecond = 0 } = link?.report ?? {};
    return {
      name,
      members: count,
      isOwn: name === own,
      isReachable: link?.isReachable !== false,
      roundTripMs,
      lagMs,
      traffic: link?.report && { sent, received, sentPerSecond, receivedPerSecond },
    };
  });
}

function countZones(members: readonly Member[]): NonNullable<Census['zones']> {
  const counts = new Map<string, number>();
  for (const member of members) {
    const name = placeOf(member)?.name;
    if (name !== undefined) counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const self = members.find(({ isSelf }) => isSelf);
  return { own: self && placeOf(self)?.name, counts: [...counts].sort() };
}
