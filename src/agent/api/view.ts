import type { AgentContext } from '../context.ts';
import { acceptsGzip, HttpError, json, type Route } from '../http/port.ts';
import type { MemberDetails } from '../view/messages.ts';
import type { View } from '../view/view.ts';
import { toInstance } from './services.ts';

/** The data of the dashboard, which other programs may read too. */
export function viewRoutes({ cluster, catalog }: AgentContext, view: View): readonly Route[] {
  return [
    {
      method: 'GET',
      path: '/v1/hearsay/snapshot',
      access: 'read',
      summary: 'Returns all members and the latest events. The WebSocket /v1/hearsay/live streams later changes.',
      handle: async ({ headers }) => {
        const { etag, json: body, gzip } = view.snapshot();
        const common = { etag, 'cache-control': 'no-cache', vary: 'accept-encoding' };
        if (headers['if-none-match'] === etag) return { status: 304, headers: common };
        const type = { ...common, 'content-type': 'application/json' };
        if (!acceptsGzip({ headers })) return { status: 200, headers: type, body };
        return { status: 200, headers: { ...type, 'content-encoding': 'gzip' }, body: await gzip };
      },
    },
    {
      method: 'GET',
      path: '/v1/hearsay/member/:name',
      access: 'read',
      summary: 'Describes one member.',
      handle: async ({ params }) => {
        const member = catalog.failed.member(params['name'] as string);
        if (!member) throw new HttpError(404, `There is no member ${JSON.stringify(params['name'])}.`);
        const suspicion = (await cluster.admin.suspicions()).find(({ name }) => name === member.name);
        const details: MemberDetails = {
          ...view.details(member),
          services: catalog.servicesOf(member.name).map(toInstance),
          ...(suspicion ? { suspicion: view.withId(suspicion) } : {}),
        };
        return json(details);
      },
    },
  ];
}
