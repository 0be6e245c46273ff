import { describe } from '../../cluster/input/describe.ts';
import type { AgentContext } from '../context.ts';
import { HttpError } from '../http/answers.ts';
import type { Route } from '../http/port.ts';

type Context = Pick<AgentContext, 'cluster' | 'catalog'>;

/** The datacenter that a request names; '' when it names none. */
export function datacenterIn(query: URLSearchParams): string {
  return query.get('dc') || query.get('datacenter') || '';
}

/**
 * Refuses an unknown datacenter with status 500, as Consul does. It does not use 404, because for a KV key that would
 * wrongly say that the key does not exist.
 */
export function assertDatacenter({ catalog }: Pick<Context, 'catalog'>, query: URLSearchParams): void {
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
