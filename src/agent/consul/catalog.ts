import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../core/util/clock.ts';
import type { Instance, Member, Registry } from '../../index.ts';
import { type HttpRequest, type HttpResponse, isOn, json, type Route } from '../http/port.ts';
import { answerFiltered, answerList, type ConsulContext, FILTER, isChosenNode } from './asked.ts';
import { filtered, filterOf } from './filter.ts';
import { idOf, toCatalogEntry, toNode, toService } from './shapes.ts';
import { CATALOG, NODES, SERVICES, serviceSubject } from './subjects.ts';

const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;

type Service = ReturnType<typeof toService>;

export const CHOICE = {
  tag: 'Only instances with this tag; may be given several times.',
  near: '_agent: the nearest first.',
  'node-meta': 'Only on members with this tag, such as role:web.',
};

interface Summary {
  /** The registry's list from which the rest was derived. */
  readonly listed: readonly Instance[];
  readonly wanted: readonly Instance[];
  readonly tags: readonly string[];
}

/** The answer to one query of `/v1/catalog/services`. A read examines only the services that have changed. */
class ServiceNames {
  /**
   * Grows when a wanted instance comes, goes or changes, but not with its health, as in Consul. Spring Cloud reloads
   * instances only when this index grows.
   */
  index = 0;
  readonly #registry: Registry;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #isWanted: (instance: Instance) => boolean;
  #summaries = new Map<string, Summary>();

  constructor(registry: Registry, clock: Pick<Clock, 'wallMs'>, isWanted: (instance: Instance) => boolean) {
    this.#registry = registry;
    this.#clock = clock;
    this.#isWanted = isWanted;
  }

  /** The tags of each service that has a wanted instance. */
  read(): Record<string, readonly string[]> {
    const before = this.#summaries;
    const now = new Map(this.#registry.allNames.map((name) => [name, this.#summaryOf(name)]));
    const isSame = (name: string): boolean => areAlike(before.get(name)?.wanted, now.get(name)?.wanted);
    if (this.index === 0 || ![...before.keys(), ...now.keys()].every(isSame))
      this.index = Math.max(this.index + 1, this.#clock.wallMs());
    this.#summaries = now;
    return Object.fromEntries([...now].flatMap(([name, { wanted, tags }]) => (wanted[0] ? [[name, tags]] : [])));
  }

  #summaryOf(name: string): Summary {
    const [known, listed] = [this.#summaries.get(name), this.#registry.listed(name)];
    if (known?.listed === listed) return known;
    const some = listed.filter(this.#isWanted);
    const wanted = some.length === listed.length ? listed : some;
    return { listed, wanted, tags: [...new Set(wanted.flatMap(({ tags }) => tags))].sort() };
  }
}

/** Whether two lists differ in nothing but health. */
function areAlike(a: readonly Instance[] = [], b: readonly Instance[] = []): boolean {
  const fieldsOf = ({ id, host, tags, meta, weight, since }: Instance) => [id, host, tags, meta, weight, since];
  const isAlike = (one: Instance, i: number): boolean =>
    one === b[i] || isDeepStrictEqual(fieldsOf(one), fieldsOf(b[i] as Instance));
  return a === b || (a.length === b.length && a.every(isAlike));
}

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
