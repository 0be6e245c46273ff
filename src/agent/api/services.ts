import { zoneNameOf } from '../../cluster/api/operations/zone-name.ts';
import type { Instance } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import { HttpError, isOn, json, type Route } from '../http/port.ts';
import { type FailedInstance, type ServiceState, shownStatusOf } from '../services/service-health.ts';
import type { CheckOutput, ServiceDetails, ServiceInstance, ServiceSummary } from '../view/messages.ts';
import { refusing } from './actions.ts';

const PROBLEMS_MAX = 100;
/** The worst first. */
const ORDER: readonly ServiceInstance['status'][] = ['failed', 'critical', 'draining', 'warning', 'passing'];

/** Routes that show the services of the cluster, for troubleshooting. */
export function serviceRoutes({ cluster, catalog, log }: AgentContext): readonly Route[] {
  const summarize = (service: ServiceState): ServiceSummary => {
    const all = instancesOf(service);
    const problems = all.filter(({ status }) => status !== 'passing');
    const members = [...new Set(all.map(({ member }) => member))].flatMap((name) => catalog.failed.member(name) ?? []);
    return {
      name: service.name,
      isDown: service.isDown,
      instances: all.length,
      passing: all.length - problems.length,
      zones: [...new Set(members.flatMap((member) => zoneNameOf(member) ?? []))].sort(),
      problems: problems.slice(0, PROBLEMS_MAX),
    };
  };
  return [
    {
      method: 'GET',
      path: '/v1/hearsay/services',
      access: 'read',
      summary: 'Counts the instances of each service, and lists unhealthy ones, also of failed members.',
      handle: () =>
        refusing(async () => {
          await Promise.all([catalog.open(), catalog.recalling]);
          return json(catalog.health.all.map(summarize));
        }),
    },
    {
      method: 'GET',
      path: '/v1/hearsay/services/:name',
      access: 'read',
      summary: 'Lists all instances of a service, the worst first.',
      handle: ({ params: { name = '' } }) =>
        refusing(async () => {
          await Promise.all([catalog.open(), catalog.recalling]);
          const service = catalog.health.of(name);
          if (!service) throw new HttpError(404, `There is no service ${JSON.stringify(name)}.`);
          return json({ name, isDown: service.isDown, instances: instancesOf(service) } satisfies ServiceDetails);
        }),
    },
    {
      method: 'GET',
      path: '/v1/hearsay/check/:id',
      access: 'read',
      summary: 'Fetches the latest check output of an instance. The id is member/name:port.',
      handle: ({ params }) =>
        refusing(async () => {
          const registry = await catalog.open();
          const id = params['id'] as string;
          const members = cluster.members({ all: true }).filter(({ name }) => id.startsWith(`${name}/`));
          const instance = members.flatMap(({ name }) => catalog.servicesOf(name)).find((one) => one.id === id);
          if (!instance) throw new HttpError(404, `There is no service instance ${JSON.stringify(id)}.`);
          return json({ output: await registry.explain(instance) } satisfies CheckOutput);
        }),
    },
    {
      method: 'PUT',
      path: '/v1/hearsay/drain/:member',
      access: 'write',
      summary: "Takes a member's service instances out of rotation, also those that its program has registered.",
      query: {
        service: 'Only the instances of this service.',
        undo: 'Puts them back.',
        shards: 'Also hands its shards and singletons over, until it restarts.',
      },
      handle: ({ params: { member = '' }, query }) =>
        refusing(async () => {
          const [service, undo] = [query.get('service') || undefined, isOn(query, 'undo')];
          if (undo && isOn(query, 'shards'))
            throw new HttpError(400, 'A drain of shards ends only when the process restarts.');
          const shards = isOn(query, 'shards') ? await cluster.admin.drainShards(member) : undefined;
          const instances = await cluster.admin.drain(member, { undo, ...(service && { service }) });
          if (instances === 0 && shards === undefined) {
            const what = service === undefined ? 'service' : `instance of ${JSON.stringify(service)}`;
            throw new HttpError(404, `${JSON.stringify(member)} runs no ${what}.`);
          }
          log.info({ member, service, instances, shards }, undo ? 'instances were put back' : 'instances were drained');
          return json({ instances, shards });
        }),
    },
  ];
}

function instancesOf({ instances, lost }: ServiceState): ServiceInstance[] {
  const all = [...lost.map((one) => withStatus(one, 'failed')), ...instances.map(toInstance)];
  return all.sort((a, b) => ORDER.indexOf(a.status) - ORDER.indexOf(b.status) || (a.id < b.id ? -1 : 1));
}

export function toInstance(instance: Instance): ServiceInstance {
  return withStatus(instance, shownStatusOf(instance));
}

function withStatus(instance: Instance | FailedInstance, status: ServiceInstance['status']): ServiceInstance {
  const { id, name, member, host, port, since, tags } = instance;
  return { service: name, id, member, address: host, port, status, since, tags };
}
