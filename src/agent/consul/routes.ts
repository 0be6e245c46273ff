import type { Clock } from '../../core/util/clock.ts';
import { BlockingQueries } from '../api/blocking.ts';
import type { AgentContext } from '../context.ts';
import { HttpError, json, type Route } from '../http/port.ts';
import { NOT_SAVED, warningHeaders } from '../system/saved-files.ts';
import { localRoutes } from './agent.ts';
import type { ConsulContext } from './asked.ts';
import { catalogRoutes } from './catalog.ts';
import { coordinateRoutes } from './coordinates.ts';
import { clusterHealthRoutes } from './health.ts';
import { kvRoutes } from './kv.ts';
import { Proximity } from './proximity.ts';
import { followSubjects } from './subjects.ts';

/** Paths of Consul that hearsay will not have, and why. */
const REFUSED: Readonly<Record<string, string>> = {
  session: 'Sessions and locks need consensus, which hearsay does not have. Use a database for locks.',
  txn: 'Transactions need consensus, which hearsay does not have.',
  acl: 'hearsay has no ACLs. Tokens are in the file of --http-tokens.',
  connect: 'hearsay has no service mesh.',
  config: 'hearsay has no service mesh.',
  operator: 'There are no servers to operate: all members are equal.',
  snapshot: 'There is no state of servers to save: each member has the whole.',
  query: 'hearsay has no prepared queries. Ask /v1/health/service/NAME?passing&near=_agent instead.',
  event: 'hearsay has no events of Consul. POST /v1/hearsay/broadcast sends something to all members.',
  'catalog/register':
    'The catalog is what agents say of their services. PUT /v1/agent/service/register also takes one of another machine, with its Address.',
  'catalog/deregister':
    'PUT /v1/agent/service/deregister/ID removes a service at its agent. `hearsay prune` removes members that have failed.',
};

/** The routes for programs that were written for Consul. Paths and answers are Consul's. */
export function consulRoutes(agent: AgentContext, clock: Clock): readonly Route[] {
  const { cluster, catalog, services, kv, log } = agent;
  const blocking = new BlockingQueries(clock);
  const consistentAsStale = agent.settings['consistentAsStale']?.value === true;
  const proximity = new Proximity(cluster, clock);
  const context: ConsulContext = { cluster, catalog, services, kv, log, blocking, proximity, consistentAsStale };
  followSubjects(context);
  return [
    ...localRoutes(context).map((route) => (route.method === 'GET' ? route : saving(route, context))),
    ...catalogRoutes(context, clock),
    ...clusterHealthRoutes(context),
    ...kvRoutes(context, clock),
    ...coordinateRoutes(context),
    ...['leader', 'peers'].map(
      (what): Route => ({
        method: 'GET',
        path: `/v1/status/${what}`,
        // As in Consul. Clients ask it without their token, to see whether the agent runs.
        access: 'open',
        summary: `Names this agent, because no other has to be asked. There ${what === 'leader' ? 'is no leader' : 'are no servers'}.`,
        handle: () => json(what === 'leader' ? cluster.self.address : [cluster.self.address]),
      }),
    ),
    ...Object.entries(REFUSED).flatMap(([name, why]) => [
      ...refusals(`/v1/${name}`, why),
      ...refusals(`/v1/${name}/*rest`, why),
    ]),
  ];
}

/** Wraps a route so that it answers only when its change is on disk. */
function saving(route: Route, { services }: ConsulContext): Route {
  return {
    ...route,
    handle: async (request) => {
      const answer = await route.handle(request);
      return (await services.save()) ? answer : { ...answer, headers: warningHeaders([NOT_SAVED]) };
    },
  };
}

function refusals(path: string, why: string): readonly Route[] {
  return (['GET', 'PUT', 'POST', 'DELETE'] as const).map((method) => ({
    method,
    path,
    access: 'open',
    summary: why,
    isPage: true,
    handle: () => {
      throw new HttpError(501, why);
    },
  }));
}
