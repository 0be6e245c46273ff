import type { Clock } from '../../core/util/clock.ts';
import { refusingForeignWrites } from '../consul/asked.ts';
import { consulRoutes } from '../consul/routes.ts';
import type { AgentContext } from '../context.ts';
import type { Route } from '../http/port.ts';
import { countRequests, metricsRoutes } from '../metrics/routes.ts';
import { pageRoutes } from '../pages.ts';
import type { View } from '../view/view.ts';
import { actionRoutes } from './actions.ts';
import { adminRoutes } from './admin.ts';
import { diagnosisRoutes, trafficRoute } from './diagnosis.ts';
import { healthRoutes } from './health.ts';
import { keyringRoutes } from './keyring.ts';
import { mapValueRoutes } from './map-values.ts';
import { mapRoutes } from './maps.ts';
import { membersRoute, selfRoute } from './members.ts';
import { waitingUntilKnown } from './not-known-yet.ts';
import { withOpenApi } from './openapi.ts';
import { programRoutes, shardsRoute } from './programs.ts';
import { serviceRoutes } from './services.ts';
import { streamRoutes } from './streams.ts';
import { viewRoutes } from './view.ts';
import { zonesRoute } from './zones.ts';

/** All HTTP routes of the agent. */
export function routesOf(agent: AgentContext, view: View, clock: Clock): readonly Route[] {
  const routes = withOpenApi([
    selfRoute(agent),
    membersRoute(agent),
    zonesRoute(agent),
    shardsRoute(agent),
    ...programRoutes(agent),
    ...actionRoutes(agent),
    ...adminRoutes(agent),
    ...keyringRoutes(agent),
    ...streamRoutes(agent),
    ...healthRoutes(agent),
    ...metricsRoutes(agent),
    ...viewRoutes(agent, view),
    ...diagnosisRoutes(agent, view, clock),
    ...serviceRoutes(agent),
    ...consulRoutes(agent, clock),
    ...mapRoutes(agent, clock),
    ...mapValueRoutes(agent),
    trafficRoute(agent, clock),
    ...pageRoutes(),
  ]);
  return countRequests(agent, waitingUntilKnown(agent, refusingForeignWrites(agent, routes), clock));
}
