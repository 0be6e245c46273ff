import { describe } from '../../cluster/input/describe.ts';
import type { Member } from '../../index.ts';
import { BLOCKING, type BlockingQueries, type BlockingQuery } from '../api/blocking.ts';
import type { AgentContext } from '../context.ts';
import { HttpError, type HttpRequest, type HttpResponse, isOn, type Route } from '../http/port.ts';
import { filtered } from './filter.ts';
import type { Proximity } from './proximity.ts';

/** What the routes of Consul share. */
export interface ConsulContext extends Pick<AgentContext, 'cluster' | 'catalog' | 'services' | 'kv' | 'log'> {
  readonly blocking: BlockingQueries;
  readonly proximity: Proximity;
  /** True when a read with `?consistent` is answered like any other read, instead of being refused. */
  readonly consistentAsStale: boolean;
}

/** The query parameters that every list route accepts, with their descriptions. */
export const LISTED = {
  ...BLOCKING,
  dc: 'Only members of this datacenter. Without it those of all.',
};

/** The query parameters of lists that can be filtered. */
export const FILTER = { ...LISTED, filter: 'Only entries that match this expression, written as for Consul.' };

/**
 * The query parameters that change the content of a list. Blocking queries keep a separate index (X-Consul-Index) for
 * each combination of their values.
 */
const CHOOSING = ['passing', 'tag', 'near', 'node-meta', 'dc', 'datacenter', 'keys', 'separator', 'recurse', 'filter'];

type Context = Pick<AgentContext, 'cluster' | 'catalog'>;

/** The datacenter that a request names; '' when it names none. */
export function datacenterIn(query: URLSearchParams): string {
  return query.get('dc') || query.get('datacenter') || '';
}

/**
 * Refuses an unknown datacenter with status 500, as Consul does. It does not use 404, because for a KV key that would
 * wrongly say that the key does not exist.
 */
function assertDatacenter({ catalog }: Pick<Context, 'catalog'>, query: URLSearchParams): void {
  const wanted = datacenterIn(query);
  // Most requests name no datacenter. Test for that first, because `catalog.datacenters` scans all members.
  if (wanted === '' || catalog.datacenters.includes(wanted)) return;
  throw new HttpError(500, `No path to datacenter ${describe(wanted)}. There is ${catalog.datacenters.join(', ')}.`);
}

/**
 * Makes every writing route refuse a request that is meant for another datacenter, namespace or partition, because it
 * would change the local one instead.
 */
export function refusingForeignWrites(context: Context, routes: readonly Route[]): Route[] {
  return routes.map((route) => {
    if (route.method === 'GET' || route.access === 'read' || route.access === 'open') return route;
    return {
      ...route,
      handle: (request) => {
        assertOwnScope(context, request.query);
        return route.handle(request);
      },
    };
  });
}

function assertOwnScope(context: Context, query: URLSearchParams): void {
  assertDatacenter(context, query);
  const own = context.catalog.datacenterOf(context.cluster.name);
  if (![own, ''].includes(datacenterIn(query))) {
    const why = 'Services belong to their agent, and all datacenters share one set of keys';
    throw new HttpError(400, `dc: this agent takes writes for ${own} only. ${why}. Nothing was written.`);
  }
  for (const name of ['ns', 'partition']) {
    if ((query.get(name) || 'default') !== 'default')
      throw new HttpError(400, `${name}: hearsay has no namespaces and no partitions. Nothing was written.`);
  }
}

/**
 * Answers a blocking query for a list, either at once or when the list has changed. Pass `isFiltered` if
 * `blockingQuery` applies `?filter=`. Otherwise a request with that parameter is refused.
 */
export function answerList<T>(
  { blocking, catalog, consistentAsStale }: ConsulContext,
  request: HttpRequest,
  blockingQuery: BlockingQuery<T>,
  isFiltered = false,
): Promise<HttpResponse & { readonly body: Uint8Array }> {
  const { query } = request;
  if (query.get('filter') && !isFiltered)
    throw new HttpError(501, 'filter: only lists of services, members and checks have it. Leave it out.');
  if (isOn(query, 'consistent') && !consistentAsStale) {
    const advice = 'Leave it out, or start the agent with --consistent-as-stale to answer it as an ordinary read';
    throw new HttpError(501, `consistent: this needs a leader, which hearsay does not have. ${advice}.`);
  }
  assertDatacenter({ catalog }, query);
  const chosen = CHOOSING.flatMap((name) => query.getAll(name).map((value) => [name, value]));
  const variant = `${blockingQuery.variant ?? ''} ${JSON.stringify(chosen)}`;
  return blocking.answer(request, { ...blockingQuery, variant });
}

/** Answers a blocking query for a list that can be filtered with `?filter=`. */
export function answerFiltered<T extends object>(
  context: ConsulContext,
  request: HttpRequest,
  blockingQuery: BlockingQuery<readonly T[]>,
): ReturnType<typeof answerList> {
  const read = () => filtered(blockingQuery.read(), request.query);
  return answerList(context, request, { ...blockingQuery, read }, true);
}

/** Whether a member matches `?dc=` and `?node-meta=role:web`. A member's tags correspond to Consul's node metadata. */
export function isChosenNode({ catalog }: ConsulContext, query: URLSearchParams, { name, tags }: Member): boolean {
  const datacenter = datacenterIn(query);
  if (datacenter !== '' && catalog.datacenterOf(name) !== datacenter) return false;
  return query.getAll('node-meta').every((pair) => {
    const [tag = '', ...value] = pair.split(':');
    return tags[tag] === value.join(':');
  });
}
