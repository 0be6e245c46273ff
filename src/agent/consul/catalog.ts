import type { Instance, Member } from '../../index.ts';
import { json } from '../http/answers.ts';
import type { HttpRequest, Route } from '../http/port.ts';
import { isOn } from '../http/query.ts';
import { answerFiltered, answerList, type ConsulContext, FILTER, hasNodeMeta, isNearFirst, LISTED } from './asked.ts';
import { filterOf } from './filter.ts';
import {
  type ConsulCheck,
  serviceIdOf,
  toCatalogEntry,
  toHealthEntry,
  toNode,
  toNodeCheck,
  toServiceCheck,
  toServiceList,
  toServiceMap,
} from './shapes.ts';

/** An instance and its member. */
interface Found {
  readonly instance: Instance;
  readonly node: Member;
}

const CHOICE = {
  tag: 'Only instances with this tag; may be given several times.',
  near: '_agent: the nearest first.',
  'node-meta': 'Only on members with this tag, such as role:web.',
};

/** What is in the whole cluster: `/v1/catalog` and `/v1/health`. */
export function catalogRoutes(context: ConsulContext): readonly Route[] {
  const { catalog, cluster, services } = context;
  const find = async ({ query, params }: HttpRequest) => {
    const registry = await catalog.open();
    const name = params['service'] as string;
    const [tags, near] = [query.getAll('tag'), isNearFirst(query, cluster.name)];
    const isPassing = isOn(query, 'passing');
    return (): Found[] =>
      sorted(registry.all(name, { near }), near).flatMap((instance) => {
        const node = cluster.member(instance.member);
        const isChosen =
          node &&
          tags.every((tag) => instance.tags.includes(tag)) &&
          hasNodeMeta(query, node.tags) &&
          isAsked(query, node.name) &&
          (!isPassing || instance.ownStatus === 'passing');
        return isChosen ? [{ instance, node }] : [];
      });
  };
  const isAsked = (query: URLSearchParams, node: string): boolean =>
    !query.get('dc') || catalog.datacenterOf(node) === query.get('dc');
  const servicesOf = (node: string): readonly Instance[] => sorted(catalog.servicesOf(node), false);
  const datacenterOf = ({ name }: Member): string => catalog.datacenterOf(name);
  /** Why an instance has a problem. '' when there is none, and when another agent runs its checks. */
  const problemOf = (instance: Instance): string =>
    (instance.member === cluster.name && services.service(serviceIdOf(instance))?.registration.problem) || '';
  const checks = (isChosen: (check: ConsulCheck) => boolean): ConsulCheck[] => {
    const all = catalog.registry?.allNames.flatMap((name) => sorted(catalog.registry?.all(name) ?? [], false)) ?? [];
    return [
      ...catalog.nodes.map((node) => toNodeCheck(node)),
      ...all.map((one) => toServiceCheck(one, problemOf(one))),
    ].filter(isChosen);
  };
  /** A route that answers with something about one member and its services. */
  const nodeRoute = (path: string, summary: string, show: (node: Member | undefined) => object | null): Route => ({
    method: 'GET',
    path: `/v1/catalog/${path}/:node`,
    access: 'read',
    summary,
    query: LISTED,
    handle: async (request) => {
      await catalog.open();
      const read = () => show(cluster.member(request.params['node'] as string));
      return answerList(context, request, { about: '', isPrefix: true, variant: request.path, read });
    },
  });
  return [
    {
      method: 'GET',
      path: '/v1/catalog/datacenters',
      access: 'read',
      summary: 'Lists the names of the datacenters.',
      handle: () => json(catalog.datacenters),
    },
    {
      method: 'GET',
      path: '/v1/catalog/nodes',
      access: 'read',
      summary: 'Lists the members that have not left.',
      query: { 'node-meta': CHOICE['node-meta'], ...FILTER },
      handle: (request) =>
        answerFiltered(context, request, {
          about: 'node/',
          isPrefix: true,
          read: () =>
            catalog.nodes
              .filter(({ name, tags }) => hasNodeMeta(request.query, tags) && isAsked(request.query, name))
              .map((one) => toNode(one, datacenterOf(one))),
        }),
    },
    {
      method: 'GET',
      path: '/v1/catalog/services',
      access: 'read',
      summary: 'Lists the names of all services, each with the tags of its instances.',
      query: FILTER,
      handle: async (request) => {
        const registry = await catalog.open();
        const filter = filterOf(request.query);
        const isWanted = (instance: Instance): boolean => {
          const node = cluster.member(instance.member);
          return !filter || (node !== undefined && filter.test(toCatalogEntry(instance, node, datacenterOf(node))));
        };
        const read = () =>
          Object.fromEntries(
            registry.allNames.flatMap((name) => {
              const all = registry.all(name).filter((one) => isAsked(request.query, one.member) && isWanted(one));
              return all.length === 0 ? [] : [[name, [...new Set(all.flatMap(({ tags }) => tags))].sort()]];
            }),
          );
        return answerList(context, request, { about: 'service/', isPrefix: true, variant: 'names', read }, true);
      },
    },
    {
      method: 'GET',
      path: '/v1/catalog/service/:service',
      access: 'read',
      summary: 'Lists the instances of a service, each with its member.',
      query: { ...CHOICE, ...FILTER },
      handle: async (request) => {
        const found = await find(request);
        return answerFiltered(context, request, {
          about: `service/${request.params['service']}`,
          read: () => found().map(({ instance, node }) => toCatalogEntry(instance, node, datacenterOf(node))),
        });
      },
    },
    nodeRoute('node', 'Shows a member and its services by their ids. null: there is no such member.', (node) =>
      node ? { Node: toNode(node, datacenterOf(node)), Services: toServiceMap(servicesOf(node.name)) } : null,
    ),
    nodeRoute('node-services', 'Shows a member and a list of its services.', (node) =>
      node
        ? { Node: toNode(node, datacenterOf(node)), Services: toServiceList(servicesOf(node.name)) }
        : { Node: null, Services: null },
    ),
    {
      method: 'GET',
      path: '/v1/health/service/:service',
      access: 'read',
      summary: 'Lists the instances of a service, each with its member and its health.',
      query: { passing: 'Only instances whose checks pass.', ...CHOICE, ...FILTER },
      handle: async (request) => {
        const found = await find(request);
        return answerFiltered(context, request, {
          about: `service/${request.params['service']}`,
          variant: 'health',
          read: () =>
            found().map(({ instance, node }) => toHealthEntry(instance, node, datacenterOf(node), problemOf(instance))),
        });
      },
    },
    ...(
      [
        [
          '/v1/health/node/:node',
          'node',
          'Lists the checks of a member and of its services.',
          (check, name) => check.Node === name,
        ],
        [
          '/v1/health/checks/:service',
          'service',
          'Lists the checks of a service.',
          (check, name) => check.ServiceName === name,
        ],
        [
          '/v1/health/state/:state',
          'state',
          'Lists all checks that are any, passing, warning or critical.',
          (check, state) => state === 'any' || check.Status === state,
        ],
      ] satisfies [string, string, string, (check: ConsulCheck, wanted: string) => boolean][]
    ).map(
      ([path, parameter, summary, isChosen]): Route => ({
        method: 'GET',
        path,
        access: 'read',
        summary,
        query: FILTER,
        handle: async (request) => {
          await catalog.open();
          const wanted = request.params[parameter] as string;
          const read = () => checks((check) => isChosen(check, wanted));
          return answerFiltered(context, request, { about: '', isPrefix: true, variant: request.path, read });
        },
      }),
    ),
  ];
}

/** In the same order on every agent and at every time, so that an unchanged list looks unchanged. */
function sorted(instances: readonly Instance[], isInOrder: boolean): readonly Instance[] {
  return isInOrder ? instances : [...instances].sort((a, b) => (a.id < b.id ? -1 : 1));
}
