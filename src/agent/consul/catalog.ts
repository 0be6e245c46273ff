import type { Clock } from '../../core/util/clock.ts';
import type { Instance, Member } from '../../index.ts';
import { json } from '../http/answers.ts';
import type { HttpRequest, HttpResponse, Route } from '../http/port.ts';
import { isOn } from '../http/query.ts';
import { answerFiltered, answerList, type ConsulContext, FILTER, isChosenNode } from './asked.ts';
import { filtered, filterOf } from './filter.ts';
import { ServiceNames } from './service-names.ts';
import { idOf, toCatalogEntry, toNode, toService } from './shapes.ts';
import { CATALOG, NODES, SERVICES, serviceSubject } from './subjects.ts';

const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;

type Service = ReturnType<typeof toService>;

export const CHOICE = {
  tag: 'Only instances with this tag; may be given several times.',
  near: '_agent: the nearest first.',
  'node-meta': 'Only on members with this tag, such as role:web.',
};

/** Answers a blocking query for the instances of a service. `variant` names the shape that `toEntry` gives them. */
export async function answerInstances(
  context: ConsulContext,
  request: HttpRequest,
  variant: string,
  toEntry: (instance: Instance, node: Member) => object,
): Promise<HttpResponse> {
  const { catalog, cluster, proximity } = context;
  const { query, params } = request;
  await catalog.open();
  proximity.assertPossible(query);
  const order = await proximity.orderOf(query);
  const lower = (text: string): string => text.toLowerCase();
  const [tags, isPassing] = [query.getAll('tag').map(lower), isOn(query, 'passing')];
  const read = () =>
    order
      .sort(catalog.instancesOf(params['service'] as string), ({ member }) => member)
      .flatMap((instance) => {
        const node = cluster.member(instance.member);
        const isChosen =
          node &&
          tags.every((tag) => instance.tags.some((one) => lower(one) === tag)) &&
          isChosenNode(context, query, node) &&
          (!isPassing || instance.health === 'passing');
        return isChosen ? [toEntry(instance, node)] : [];
      });
  const subject = serviceSubject(params['service']);
  return answerFiltered(context, request, { subject, variant, inputs: () => [order.basis], read });
}

/** The routes under `/v1/catalog`, which list the members and services of the whole cluster. */
export function catalogRoutes(context: ConsulContext, clock: Clock): readonly Route[] {
  const { catalog, cluster, proximity } = context;
  /** An input of the answers about members, because no event tells when a failed member is forgotten. */
  const members = (): unknown => catalog.members;
  const nodeOf = (nameOrId: string): Member | undefined =>
    catalog.node(nameOrId) ??
    (UUID.test(nameOrId) ? catalog.nodes.find((node) => idOf(node) === nameOrId.toLowerCase()) : undefined);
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
      const read = () => {
        const node = nodeOf(params['node'] as string);
        const isFound = node && isChosenNode(context, query, node);
        const services = filtered(isFound ? catalog.servicesOf(node.name).map(toService) : [], query);
        return isFound ? { Node: toNode(node, datacenterOf(node)), Services: show(services) } : none;
      };
      const asked = { subject: CATALOG, isPrefix: true, variant: request.path, inputs: () => [members()], read };
      return answerList(context, request, asked, true);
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
      query: { near: CHOICE.near, 'node-meta': CHOICE['node-meta'], ...FILTER },
      handle: async (request) => {
        const order = await proximity.orderOf(request.query);
        return answerFiltered(context, request, {
          subject: NODES,
          isPrefix: true,
          inputs: () => [members(), order.basis],
          read: () =>
            order
              .sort(catalog.nodes, ({ name }) => name)
              .filter((node) => isChosenNode(context, request.query, node))
              .map((node) => toNode(node, datacenterOf(node))),
        });
      },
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
        const names = new ServiceNames(registry, clock, isWanted);
        const asked = { subject: SERVICES, isPrefix: true, variant: 'names', read: () => names.read() };
        return answerList(context, request, { ...asked, indexOf: () => names.index }, true);
      },
    },
    {
      method: 'GET',
      path: '/v1/catalog/service/:service',
      access: 'read',
      summary: 'Lists the instances of a service, each with its member.',
      query: { ...CHOICE, ...FILTER },
      handle: (request) =>
        answerInstances(context, request, '', (instance, node) => toCatalogEntry(instance, node, datacenterOf(node))),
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
