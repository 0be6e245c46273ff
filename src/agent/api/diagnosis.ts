import type { Clock } from '../../core/util/clock.ts';
import type { AgentContext } from '../context.ts';
import { choiceOf, HttpError, json, type Route } from '../http/port.ts';
import { NetworkView } from '../view/network.ts';
import { type SpreadKind, SpreadWatch } from '../view/spread.ts';
import { TrafficRecorder } from '../view/traffic.ts';
import type { View } from '../view/view.ts';
import { refusing } from './actions.ts';

const SPREAD_KINDS: readonly SpreadKind[] = ['rumor', 'broadcast', 'joined', 'failed', 'left'];

/** Diagnostic routes: why a member was declared dead, how far an update has spread, and which path is slow. */
export function diagnosisRoutes({ cluster }: AgentContext, view: View, clock: Clock): readonly Route[] {
  const { admin } = cluster;
  const spread = new SpreadWatch(cluster, clock, (name) => view.idOf(name));
  const network = new NetworkView(cluster, clock, (name) => view.idOf(name));
  return [
    {
      method: 'GET',
      path: '/v1/hearsay/network',
      access: 'read',
      summary: 'Shows round trips between zones, lost zones, and 2D coordinates of members.',
      handle: () => refusing(async () => json(await network.read())),
    },
    {
      method: 'GET',
      path: '/v1/hearsay/suspicions',
      access: 'read',
      summary: 'Lists the suspicions of the last hour, and how each ended.',
      handle: () => refusing(async () => json((await admin.suspicions()).map((one) => view.withId(one)))),
    },
    {
      method: 'GET',
      path: '/v1/hearsay/suspicions/:name',
      access: 'read',
      summary: 'Asks another member for its latest suspicion of this one. null: it has none, or does not answer.',
      query: { at: 'The member to ask, such as the one that declared it dead. Default: this agent.' },
      handle: ({ params: { name = '' }, query }) =>
        refusing(async () => {
          const report = await admin.suspicionAt(query.get('at') || cluster.name, name);
          return json(report ? view.withId(report) : null);
        }),
    },
    {
      method: 'GET',
      path: '/v1/hearsay/spread',
      access: 'read',
      summary: 'Shows how the latest update reached the members. null: there was none lately.',
      query: { news: `${SPREAD_KINDS.join(', ')}. Default failed.` },
      handle: ({ query }) =>
        refusing(async () => {
          const kind = choiceOf(query, 'news', SPREAD_KINDS) ?? 'failed';
          return json((await spread.latest(kind)) ?? null);
        }),
    },
    {
      method: 'POST',
      path: '/v1/hearsay/spread',
      // Read access suffices for this POST: a test rumor changes no state, and at most one is sent every two seconds.
      access: 'read',
      summary: 'Sends a test rumor, which programs do not see, and shows how it spreads.',
      handle: () =>
        refusing(async () => {
          await spread.start();
          return json(await spread.latest('rumor'));
        }),
    },
  ];
}

export function trafficRoute({ cluster }: AgentContext, clock: Clock): Route {
  const recorder = new TrafficRecorder(cluster, clock);
  return {
    method: 'GET',
    path: '/v1/hearsay/traffic',
    access: 'read',
    summary: 'Shows what this member sent, received and dropped in the last 15 minutes.',
    handle: () => {
      const { traffic } = recorder;
      if (!traffic) throw new HttpError(503, 'The agent has just started. Ask again in a second.');
      return json(traffic);
    },
  };
}
