import type { Instance, Member } from '../../index.ts';
import type { Route } from '../http/port.ts';
import { consulMetadataOf } from '../services/consul-metadata.ts';
import { answerFiltered, type ConsulContext, FILTER, isChosenNode } from './asked.ts';
import { CHOICE, finder, serviceSubject, sorted } from './catalog.ts';
import {
  type ConsulCheck,
  serviceIdOf,
  toCheck,
  toMaintenanceCheck,
  toNode,
  toSerfCheck,
  toService,
  toServiceChecks,
} from './shapes.ts';

/** The checks of the whole cluster: `/v1/health`. */
export function clusterHealthRoutes(context: ConsulContext): readonly Route[] {
  const { catalog, cluster, services } = context;

  /**
   * Returns a member's node-level checks, beginning with the Serf check for whether it is alive. For this agent, all
   * its node-level checks follow. For another member, we know only whether it is in maintenance.
   */
  const checksOfNode = (node: Member, instances: readonly Instance[], isStale = false): ConsulCheck[] => {
    const serf = toSerfCheck(node, isStale);
    if (node.isSelf) return [serf, ...services.checksOf('').map((running) => toCheck(running, node.name))];
    const reason = instances.map((one) => consulMetadataOf(one).nodeMaintenance).find((one) => one !== undefined);
    return reason === undefined ? [serf] : [serf, toMaintenanceCheck(node.name, reason)];
  };

  const checksOfInstance = (instance: Instance): ConsulCheck[] => {
    const local = instance.member === cluster.name ? services.service(serviceIdOf(instance)) : undefined;
    return toServiceChecks(instance, local?.registration.problem ?? '', local?.definition.checks[0]?.way);
  };

  const allChecks = (query: URLSearchParams): ConsulCheck[] => {
    const byMember = new Map<string, Instance[]>();
    for (const instance of sorted(catalog.instances)) {
      const list = byMember.get(instance.member) ?? [];
      byMember.set(instance.member, list);
      list.push(instance);
    }
    return catalog.nodes.flatMap((node) => {
      const instances = byMember.get(node.name) ?? [];
      const isChosen = isChosenNode(context, query, node);
      return isChosen ? [...checksOfNode(node, instances), ...instances.flatMap(checksOfInstance)] : [];
    });
  };

  /** Makes a route that lists the checks whose `field` equals the path's parameter, ignoring letter case. */
  const checksRoute = (path: string, field: 'Node' | 'ServiceName' | 'Status', summary: string): Route => ({
    method: 'GET',
    path: `/v1/health/${path}`,
    access: 'read',
    summary,
    query: { 'node-meta': CHOICE['node-meta'], ...FILTER },
    handle: async (request) => {
      await catalog.open();
      const [wanted] = Object.values(request.params).map((name) => name.toLowerCase());
      const isAny = field === 'Status' && wanted === 'any';
      const read = () => allChecks(request.query).filter((check) => isAny || check[field].toLowerCase() === wanted);
      return answerFiltered(context, request, { subject: '', isPrefix: true, variant: request.path, read });
    },
  });

  return [
    {
      method: 'GET',
      path: '/v1/health/service/:service',
      access: 'read',
      summary: 'Lists the instances of a service, each with its member and its health.',
      query: { passing: 'Only instances whose checks pass.', ...CHOICE, ...FILTER },
      handle: async (request) => {
        const find = await finder(context, request);
        const read = () =>
          find().map(({ instance, node }) => ({
            Node: toNode(node, catalog.datacenterOf(node.name)),
            Service: toService(instance),
            Checks: [...checksOfNode(node, [instance], instance.isStale), ...checksOfInstance(instance)],
          }));
        return answerFiltered(context, request, {
          subject: serviceSubject(request.params['service']),
          variant: 'health',
          read,
        });
      },
    },
    checksRoute('node/:node', 'Node', 'Lists the checks of a member and of its services.'),
    checksRoute('checks/:service', 'ServiceName', 'Lists the checks of a service.'),
    checksRoute('state/:state', 'Status', 'Lists all checks that are any, passing, warning or critical.'),
  ];
}
