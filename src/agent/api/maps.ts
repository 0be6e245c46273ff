import type { Clock } from '../../core/util/clock.ts';
import type { Cluster, ClusterMap, MapRecord } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import { HttpError, json, type Route } from '../http/port.ts';
import { KV_MAP, readEntry } from '../services/kv-store.ts';
import type { MapEntries, MapEntry, MapSummary } from '../view/messages.ts';
import { beginningOf, TEXT_MAX } from '../view/text.ts';
import { refusing } from './actions.ts';
import { replicate } from './map-replicas.ts';

const PAGE = 100;
/** The number of members with which a map is compared. */
const COMPARED = 3;
/** The interval between these comparisons, ms. Comparing equal maps costs a few hundred bytes. */
const COMPARE_MS = 10_000;
/** Number of random members that are asked for the names of their maps. */
const ASKED = 32;

/** What the agent tracks about a map: its last change, and its last comparison with other members' replicas. */
interface Watched {
  lastChangeAt: number;
  comparedAt: number;
  compared: number;
  same: number;
}

/** The HTTP routes for the replicated maps that this member has open. */
export function mapRoutes({ cluster }: AgentContext, clock: Clock): readonly Route[] {
  const watched = new WeakMap<ClusterMap, Watched>();
  const watch = (map: ClusterMap): Watched => {
    const known = watched.get(map);
    if (known) return known;
    const fresh = { lastChangeAt: lastWriteAt(map), comparedAt: Number.NEGATIVE_INFINITY, compared: 0, same: 0 };
    map.on('change', () => {
      fresh.lastChangeAt = clock.wallMs();
    });
    watched.set(map, fresh);
    return fresh;
  };
  return [
    {
      method: 'GET',
      path: '/v1/hearsay/maps',
      access: 'read',
      summary: 'Lists the open replicated maps, and whether other replicas are equal.',
      handle: () =>
        refusing(async () => {
          const maps = cluster.mapNames().map((name) => cluster.map(name));
          return json(await Promise.all(maps.map((map) => summarize(map, watch(map), clock))));
        }),
    },
    {
      method: 'GET',
      path: '/v1/hearsay/map-names',
      access: 'read',
      summary: `Asks up to ${ASKED} random members for the names of their replicated maps.`,
      handle: () =>
        refusing(async () => {
          const others = cluster.members().filter(({ isSelf, extended }) => extended && !isSelf);
          return json(await cluster.admin.mapNames(sampleOf(others, ASKED)));
        }),
    },
    {
      method: 'POST',
      path: '/v1/hearsay/maps/:name',
      // Read access suffices to open a map, because opening it exposes only data that the caller may read anyway.
      access: 'read',
      summary: 'Opens a replicated map, so that this member holds a replica.',
      query: { existing: 'Answers 404 for a map that no member has, instead of creating it.' },
      handle: ({ params, query }) =>
        refusing(async () => {
          const map = await replicate(cluster, params['name'] as string, !query.has('existing'));
          return json(await summarize(map, watch(map), clock));
        }),
    },
    {
      method: 'GET',
      path: '/v1/hearsay/maps/:name',
      access: 'read',
      summary: 'Shows a hundred entries of a replicated map, in the order of their keys.',
      query: {
        prefix: 'Only keys with this prefix.',
        after: 'Only keys after this one: the last of a page.',
        key: 'Only this key, with its whole value.',
      },
      handle: ({ params, query }) => {
        const map = openMap(cluster, params['name'] as string);
        const key = query.get('key');
        if (key !== null) {
          const records = [...map.records()].filter((record) => record.key === key);
          const entries = [...shownRecords(map, records)].map((record) => entryOf(record, record.value.length));
          return json({ entries, isMore: false } satisfies MapEntries);
        }
        return json(pageOf(shownRecords(map, map.records()), query.get('prefix') ?? '', query.get('after') ?? ''));
      },
    },
  ];
}

/**
 * Returns the time of the map's latest write, by the writer's clock; 0 for an empty map. It serves as the time of the
 * last change until this member sees a change itself.
 */
function lastWriteAt(map: ClusterMap): number {
  let last = 0;
  for (const { at } of map.records()) last = Math.max(last, at);
  return last;
}

function openMap(cluster: Cluster, name: string): ClusterMap {
  const names = cluster.mapNames();
  if (names.includes(name)) return cluster.map(name);
  throw new HttpError(404, `This member has no map ${JSON.stringify(name)}. It has ${names.join(', ') || 'none'}.`);
}

async function summarize(map: ClusterMap, watched: Watched, clock: Clock): Promise<MapSummary> {
  if (clock.now() - watched.comparedAt >= COMPARE_MS) {
    watched.comparedAt = clock.now();
    await compare(map, watched);
  }
  const { lastChangeAt, compared, same } = watched;
  const { bytes, records, tombstones } = map.stats;
  return { name: map.name, keys: records - tombstones, bytes, compared, same, lastChangeAt };
}

async function compare(map: ClusterMap, watched: Watched): Promise<void> {
  const peers = sampleOf(map.peers, COMPARED);
  const reports = await Promise.allSettled(peers.map((peer) => map.exchange(peer)));
  const complete = reports.flatMap((one) => (one.status === 'fulfilled' && one.value.isComplete ? [one.value] : []));
  watched.compared = complete.length;
  watched.same = complete.filter(({ stats }) => stats.entriesSent + stats.entriesApplied === 0).length;
}

function sampleOf<T>(all: readonly T[], count: number): T[] {
  const rest = [...all];
  return Array.from(
    { length: Math.min(count, all.length) },
    () => rest.splice(Math.floor(Math.random() * rest.length), 1)[0] as T,
  );
}

/**
 * Yields a map's records for display. For the KV store's map, it strips the trailer with the flags and write times from
 * each value (see kv-store.ts).
 */
function* shownRecords(map: ClusterMap, records: Iterable<MapRecord>): Generator<MapRecord> {
  for (const record of records)
    yield map.name === KV_MAP ? { ...record, value: readEntry(map, record.key)?.value ?? record.value } : record;
}

/**
 * Returns the next page of entries, in the order of their keys. It looks at each record once, and keeps no more than a
 * page.
 */
export function pageOf(records: Iterable<MapRecord>, prefix: string, after: string): MapEntries {
  const entries: MapEntry[] = [];
  let isMore = false;
  for (const record of records) {
    const { key } = record;
    if (!key.startsWith(prefix) || key <= after) continue;
    const last = entries.at(-1);
    if (entries.length === PAGE && last && key > last.key) {
      isMore = true;
      continue;
    }
    const place = entries.findIndex((entry) => entry.key > key);
    entries.splice(place < 0 ? entries.length : place, 0, entryOf(record, TEXT_MAX));
    if (entries.length > PAGE) {
      entries.pop();
      isMore = true;
    }
  }
  return { entries, isMore };
}

function entryOf({ key, value, by, at }: MapRecord, textMax: number): MapEntry {
  const text = beginningOf(value, textMax);
  const shown = text === undefined ? {} : { text, ...(value.length > textMax && { isCut: true as const }) };
  return { key, ...shown, bytes: value.length, by, at };
}
