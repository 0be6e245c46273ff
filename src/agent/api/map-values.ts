import type { Cluster, ClusterMap, HearsayError } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import { HttpError, json } from '../http/answers.ts';
import type { HttpRequest, HttpResponse, Route } from '../http/port.ts';
import { refusing } from './actions.ts';
import { checkRoom } from './maps.ts';

/**
 * How long a request waits for a map to synchronize, ms. It is shorter than the time that a CLI command waits for an
 * answer.
 */
const SYNC_MS = 10_000;
const VALUE_PATH = '/v1/hearsay/maps/:name/value';
const KEY = { key: 'The key.' };

/** The routes for the keys and values of the maps that programs have opened. Values are passed as plain bytes. */
export function mapValueRoutes({ cluster }: AgentContext): readonly Route[] {
  const maps = new ProgramMaps(cluster);
  const withKey =
    (use: (map: ClusterMap, key: string, body: Uint8Array) => HttpResponse) =>
    ({ params, query, body }: HttpRequest): Promise<HttpResponse> =>
      refusing(async () => {
        const key = query.get('key');
        if (!key) throw new HttpError(400, 'key: expected at least one character.');
        return use(await maps.open(params['name'] as string), key, body);
      });
  return [
    {
      method: 'GET',
      path: '/v1/hearsay/maps/:name/keys',
      access: 'read',
      summary: "Lists the shared keys of a program's map, sorted.",
      query: { prefix: 'Only keys with this prefix.' },
      handle: ({ params, query }) =>
        refusing(async () => {
          const map = await maps.open(params['name'] as string);
          return json([...map.keys({ prefix: query.get('prefix') ?? '' })].sort());
        }),
    },
    {
      method: 'GET',
      path: VALUE_PATH,
      access: 'read',
      summary: "Returns the bytes of a key in a program's map.",
      query: KEY,
      handle: withKey((map, key) => {
        const body = map.get(key);
        if (!body) throw new HttpError(404, `Map ${JSON.stringify(map.name)} has no key ${JSON.stringify(key)}.`);
        // A browser must not interpret a value as a page.
        const headers = { 'content-type': 'application/octet-stream', 'x-content-type-options': 'nosniff' };
        return { status: 200, headers, body };
      }),
    },
    {
      method: 'PUT',
      path: VALUE_PATH,
      access: 'local',
      summary: "Writes the body to a key in a program's map.",
      query: KEY,
      handle: withKey((map, key, body) => {
        map.set(key, body);
        return json({ written: key });
      }),
    },
    {
      method: 'DELETE',
      path: VALUE_PATH,
      access: 'local',
      summary: "Deletes a key in a program's map.",
      query: KEY,
      handle: withKey((map, key) => json({ deleted: key, existed: map.delete(key) })),
    },
  ];
}

/**
 * Opens maps on demand. A newly opened map is closed again if no other member has it, so that a misspelt name does not
 * create a map.
 */
class ProgramMaps {
  readonly #cluster: Cluster;
  readonly #opening = new Map<string, Promise<ClusterMap>>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Resolves when the replica is up to date. */
  open(name: string): Promise<ClusterMap> {
    const opening = this.#opening.get(name) ?? this.#open(name).finally(() => this.#opening.delete(name));
    this.#opening.set(name, opening);
    return opening;
  }

  async #open(name: string): Promise<ClusterMap> {
    const quoted = JSON.stringify(name);
    if (name.startsWith('hearsay.')) {
      const advice = 'Use `hearsay kv`, `hearsay services` or `hearsay shards`';
      throw new HttpError(400, `Map ${quoted} is internal, like every name that begins with "hearsay.". ${advice}.`);
    }
    const isNew = !this.#cluster.mapNames().includes(name);
    checkRoom(this.#cluster, name);
    const map = this.#cluster.map(name);
    const isSynced = await map.synced({ signal: AbortSignal.timeout(SYNC_MS) }).then(
      () => true,
      // Treat an incomplete map (ERR_MAP_INCOMPLETE) as synchronized. Its missing records will not arrive any more, and
      // an operator must be able to use the map in order to repair it.
      (error: HearsayError) => error.code === 'ERR_MAP_INCOMPLETE',
    );
    if (isNew && map.peers.length === 0) {
      map.close();
      if (isSynced) throw new HttpError(404, `No member has a map ${quoted}. A program opens it with cluster.map().`);
    }
    if (!isSynced) {
      const advice = 'Nothing was changed. Try again, unless the map has a `secret`: the agent cannot share such a map';
      throw new HttpError(503, `Map ${quoted} is not synchronized after ${SYNC_MS / 1000} s. ${advice}.`);
    }
    return map;
  }
}
