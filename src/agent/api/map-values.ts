import type { MapRequest } from '../../cluster/api/maps/map-requests.ts';
import { errorMessage } from '../../core/util/error-message.ts';
import type { AgentContext } from '../context.ts';
import { HttpError, type HttpRequest, type HttpResponse, json, type Route } from '../http/port.ts';
import { refusing } from './actions.ts';
import { askHolder, keeperOf } from './map-replicas.ts';

const VALUE_PATH = '/v1/hearsay/maps/:name/value';
const KEY = { key: 'The key.' };

/** The routes for the keys and values of the maps that programs have opened. Values are passed as plain bytes. */
export function mapValueRoutes(agent: AgentContext): readonly Route[] {
  const { cluster } = agent;
  const write = writerOf(agent);
  const withKey =
    (use: (map: string, key: string, body: Uint8Array) => Promise<HttpResponse>) =>
    ({ params, query, body }: HttpRequest): Promise<HttpResponse> =>
      refusing(async () => {
        const key = query.get('key');
        if (!key) throw new HttpError(400, 'key: expected at least one character.');
        return use(programMap(params), key, body);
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
          const prefix = query.get('prefix') ?? '';
          const { head } = await askHolder(cluster, { do: 'keys', map: programMap(params), prefix });
          return json((head as string[]).sort());
        }),
    },
    {
      method: 'GET',
      path: VALUE_PATH,
      access: 'read',
      summary: "Returns the bytes of a key in a program's map.",
      query: KEY,
      handle: withKey(async (map, key) => {
        const { head: isFound, bytes: body } = await askHolder(cluster, { do: 'get', map, key });
        if (!isFound) throw new HttpError(404, `Map ${JSON.stringify(map)} has no key ${JSON.stringify(key)}.`);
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
      handle: withKey(async (map, key, body) => {
        await write({ do: 'set', map, key }, body);
        return json({ written: key });
      }),
    },
    {
      method: 'DELETE',
      path: VALUE_PATH,
      access: 'local',
      summary: "Deletes a key in a program's map.",
      query: KEY,
      handle: withKey(async (map, key) => {
        const existed = await write({ do: 'delete', map, key });
        return json({ deleted: key, existed });
      }),
    },
  ];
}

/** Returns a function that writes to the program's map and to a replica at the agent, which outlives the program. */
function writerOf({
  cluster,
  log,
}: AgentContext): (request: MapRequest & { key: string }, value?: Uint8Array) => Promise<unknown> {
  const keep = keeperOf(cluster);
  return async (request, value) => {
    const { head } = await askHolder(cluster, request, value);
    await keep(request, value).catch((error: unknown) =>
      log.warn({ map: request.map }, `the agent keeps no replica of this write: ${errorMessage(error)}`),
    );
    return head;
  };
}

/** The name of the map in a request's path. Throws an HttpError for an internal map. */
function programMap(params: HttpRequest['params']): string {
  const name = params['name'] as string;
  if (!name.startsWith('hearsay.')) return name;
  const problem = `Map ${JSON.stringify(name)} is internal, like every name that begins with "hearsay."`;
  throw new HttpError(400, `${problem}. Use \`hearsay kv\`, \`hearsay services\` or \`hearsay shards\`.`);
}
