import { printable } from '../../core/util/printable.ts';
import type { HearsayError, KeyChangeOptions, KeyRotation } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import { bodyOf, HttpError, type HttpRequest, type HttpResponse, isOn, json, type Route } from '../http/port.ts';
import { refusing } from './actions.ts';

/** The answer to `GET /v1/operator/keyring` is a list with this single element, as in Consul. */
export interface Keyring {
  readonly WAN: false;
  readonly Datacenter: string;
  readonly Segment: '';
  /** Members that do not answer, or cannot, and why. */
  readonly Messages: Readonly<Record<string, string>>;
  /** How many members have each key. Consul lists the keys themselves here, and hearsay their fingerprints. */
  readonly Keys: Readonly<Record<string, number>>;
  /** How many members encrypt with each key. */
  readonly PrimaryKeys: Readonly<Record<string, number>>;
  readonly NumNodes: number;
}

const PATH = '/v1/operator/keyring';
const BODY = 'The body is {"Key": KEY}.';

/** The keyring routes. They act on the keys of all members, not only on those of the agent. */
export function keyringRoutes({ cluster, catalog, log }: AgentContext): readonly Route[] {
  const { keys } = cluster;
  const change = (
    method: Route['method'],
    path: string,
    summary: string,
    run: (key: string, options: KeyChangeOptions) => Promise<KeyRotation>,
  ): Route => ({
    method,
    path,
    access: 'write',
    summary,
    query: { force: 'Goes on without members that have failed or do not answer. They are cut off.' },
    handle: (request) =>
      encrypted(async () => {
        const result = await run(keyOf(request), { force: isOn(request.query, 'force') });
        log.info({ request: `${method} ${path}`, complete: result.isComplete }, 'the keys of all members were changed');
        if (result.isComplete) return json(result);
        throw new HttpError(500, rotationProblem(result));
      }),
  });
  return [
    {
      method: 'GET',
      path: PATH,
      access: 'write',
      summary: 'Counts the members that have each key, by fingerprint. Keys cannot be read.',
      handle: () =>
        encrypted(async () => {
          const { keys: found, missing } = await keys.survey();
          const by = (count: 'members' | 'primaryOf'): Record<string, number> =>
            Object.fromEntries(found.flatMap((key) => (key[count] > 0 ? [[key.fingerprint, key[count]]] : [])));
          const ring: Keyring = {
            WAN: false,
            Datacenter: catalog.datacenterOf(cluster.name),
            Segment: '',
            Messages: Object.fromEntries(missing.map(({ name, why }) => [name, why])),
            Keys: by('members'),
            PrimaryKeys: by('primaryOf'),
            NumNodes: cluster.members().length,
          };
          return json([ring]);
        }),
    },
    change('POST', PATH, `Installs a key on all members. ${BODY}`, (key, options) => keys.change('add', key, options)),
    change('PUT', PATH, `Makes an installed key the primary one on all members. ${BODY}`, (key, options) =>
      keys.change('use', key, options),
    ),
    change('DELETE', PATH, `Removes a key from all members. ${BODY}`, (key, options) =>
      keys.change('remove', key, options),
    ),
    change('POST', '/v1/hearsay/keyring/rotate', `Rotates to a new key: all three steps. ${BODY}`, (key, options) =>
      keys.rotate(key, options),
    ),
  ];
}

function keyOf(request: HttpRequest): string {
  const { Key, key = Key } = Object(bodyOf(request)) as Readonly<Record<string, unknown>>;
  if (typeof key === 'string') return key.trim();
  throw new HttpError(400, 'expected a body such as {"Key": "..."}, with a key in base64 or its fingerprint');
}

/** Says which members have not applied the key change, and what to do. */
function rotationProblem({ missing }: KeyRotation): string {
  const many = `${missing.length} ${missing.length === 1 ? 'member has' : 'members have'} not followed:`;
  return [
    many,
    ...missing.map(({ name, why }) => printable(`  ${name}  ${why}`)),
    'Until they have, all members accept the old key too, so nobody is cut off. Do this again when they answer.',
    'If members that failed will not come back, prune them first (hearsay prune), or use --force.',
  ].join('\n');
}

async function encrypted(run: () => Promise<HttpResponse>): Promise<HttpResponse> {
  try {
    return await refusing(run);
  } catch (error) {
    const { headers } = error as Partial<HttpError>;
    if (headers?.['x-hearsay-code'] !== ('ERR_ENCRYPTION_OFF' satisfies HearsayError['code'])) throw error;
    throw new HttpError(
      409,
      'This agent sends or accepts messages without encryption, so it changes no keys. Make a key with `hearsay keygen`, and start all members with it in HEARSAY_KEYS.',
      headers,
    );
  }
}
