import type { Instance, Member } from '../../index.ts';
import { json } from '../http/answers.ts';
import type { HttpRequest, Route } from '../http/port.ts';
import { isOn } from '../http/query.ts';
import { answerFiltered, answerList, type ConsulContext, FILTER, isChosenNode, isNearFirst } from './asked.ts';
import { filtered, filterOf } from './filter.ts';
import { toCatalogEntry, toNode, toService } from './shapes.ts';

/** An instance and its member. */
interface Found {
  readonly instance: Instance;
  readonly node: Member;
}

type Service = ReturnType<typeof toService>;

export const CHOICE = {
  tag: 'Only instances with this tag; may be given several times.',
  near: '_agent: the nearest first.',
  'node-meta': 'Only on members with this tag, such as role:web.',
};

/**
 * Returns the subject (see BlockingQueries) whose changes wake the blocking queries about a service. As in Consul,
 * letter case does not matter.
 */
export function serviceSubject(name = ''): string {
  return `service/${name.toLowerCase()}`;
}

/**
 * Returns a function that finds the instances which the request asks for. Each call of it gives the current instances.
 */
export async function finder(context: ConsulContext, { query, params }: HttpRequest): Promise<() => Found[]> {
  const { catalog, cluster } = context;
  await catalog.open();
  const lower = (text: string): string => text.toLowerCase();
  const [tags, near] = [query.getAll('tag').map(lower), isNearFirst(query, cluster.name)];
  const isPassing = isOn(query, 'passing');
  return () => {
    const all = catalog.instancesOf(params['service'] as string, near);
    return (near ? all : sorted(all)).flatMap((instance) => {
      const node = cluster.member(instance.member);
      const isChosen =
        node &&
        tags.every((tag) => instance.tags.some((one) => lower(one) === tag)) &&
        isChosenNode(context, query, node) &&
        (!isPassing || instance.ownStatus === 'passing');
      return isChosen ? [{ instance, node }] : [];
    });
  };
}

/** The routes under `/v1/catalog`, which list the members and services of the whole cluster. */
export function catalogRoutes(context: ConsulContext): readonly Route[] {
  const { catalog, cluster } = context;
  const datacenterOf = ({ name }: Member): string => catalog.datacenterOf(name);
  /** Makes a route that answers with one member and its services. `none` is the answer for an unknown member. */
  const nodeRoute = (
    path: string,
    summary: string,
    none: unknown,
    show: (all: readonly Service[]) => object,
  ): Route => ({
    method: 'GET',
    path: `/v1/catalog/${path}/:node`,
    access: 'read',
    summary,
    query: FILTER,
    handle: async (request) => {
      await catalog.open();
      const { query, params } = request;
      const servicesOf = ({ name }: Member): Service[] => sorted(catalog.servicesOf(name)).map(toService);
      const find = (): Member | undefined => {
        const node = catalog.node(params['node'] as string);
        return node && isChosenNode(context, query, node) ? node : undefined;
      };
      const first = find();
      // Apply the filter once and discard the result, so that an invalid filter throws now and not while the request
      // waits.
      filtered(first ? servicesOf(first) : [], query);
      const isWanted = filterOf(query)?.test ?? (() => true);
      const read = () => {
        const node = find();
        return node
          ? { Node: toNode(node, datacenterOf(node)), Services: show(servicesOf(node).filter(isWanted)) }
          : none;
      };
      return answerList(context, request, { subject: '', isPrefix: true, variant: request.path, read }, true);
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
          subject: 'node/',
          isPrefix: true,
          read: () =>
            catalog.nodes
              .filter((node) => isChosenNode(context, request.query, node))
              .map((node) => toNode(node, datacenterOf(node))),
        }),
    },
    {
      method: 'GET',
      path: '/v1/catalog/services',
      access: 'read',
      summary: 'Lists the names of all services, each with the tags of its instances.',
      query: { 'node-meta': CHOICE['node-meta'], ...FILTER },
      handle: async (request) => {
        const registry = await catalog.open();
        const filter = filterOf(request.query);
        const isWanted = (instance: Instance): boolean => {
          const node = cluster.member(instance.member);
          if (!node || !isChosenNode(context, request.query, node)) return false;
          return !filter || filter.test(toCatalogEntry(instance, node, datacenterOf(node)));
        };
        const read = () =>
          Object.fromEntries(
            registry.allNames.flatMap((name) => {
              const all = registry.all(name).filter(isWanted);
              return all.length === 0 ? [] : [[name, [...new Set(all.flatMap(({ tags }) => tags))].sort()]];
            }),
          );
        return answerList(context, request, { subject: 'service/', isPrefix: true, variant: 'names', read }, true);
      },
    },
    {
      method: 'GET',
      path: '/v1/catalog/service/:service',
      access: 'read',
      summary: 'Lists the instances of a service, each with its member.',
      query: { ...CHOICE, ...FILTER },
      handle: async (request) => {
        const find = await finder(context, request);
        return answerFiltered(context, request, {
          subject: serviceSubject(request.params['service']),
          read: () => find().map(({ instance, node }) => toCatalogEntry(instance, node, datacenterOf(node))),
        });
      },
    },
    nodeRoute('node', 'Shows a member and its services by their ids. null: there is no such member.', null, (all) =>
      Object.fromEntries(all.map((service) => [service.ID, service])),
    ),
    nodeRoute(
      'node-services',
      'Shows a member and a list of its services.',
      { Node: null, Services: null },
      (all) => all,
    ),
    ...['catalog/connect', 'health/connect', 'health/ingress'].map(
      (path): Route => ({
        method: 'GET',
        path: `/v1/${path}/:service`,
        access: 'read',
        summary: 'An empty list, because there is no service mesh.',
        handle: (request) => answerList(context, request, { subject: 'mesh', read: () => [] }, true),
      }),
    ),
  ];
}

/** Sorts instances into the same order on every agent and at all times, so that an unchanged list looks unchanged. */
export function sorted(instances: readonly Instance[]): readonly Instance[] {
  return [...instances].sort((a, b) => (a.id < b.id ? -1 : 1));
}
