import type { Instance, Member } from '../../index.ts';
import type { HttpRequest, HttpResponse, Route } from '../http/port.ts';
import { consulMetadataOf } from '../services/consul-metadata.ts';
import { byMember } from '../services/member-instances.ts';
import { isReachable } from '../services/reachable.ts';
import { answerFiltered, answerList, type ConsulContext, FILTER, isChosenNode } from './asked.ts';
import { answerInstances, CHOICE } from './catalog.ts';
import { filterOf } from './filter.ts';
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
import { CATALOG, serviceSubject } from './subjects.ts';

const [OPEN, COMMA, CLOSE] = ['[', ',', ']'].map((text) => Buffer.from(text)) as [Buffer, Buffer, Buffer];

interface Part {
  readonly inputs: readonly unknown[];
  /** The JSON of the entries, without the brackets. */
  readonly bytes: Buffer;
}

/** Writes a JSON list that joins the entries of many members. Only the parts that have changed are serialized again. */
class MemberLists {
  #parts = new Map<string, Part>();

  /** `inputsOf` returns all values on which a member's entries depend. They are compared by identity. */
  write(
    members: readonly Member[],
    inputsOf: (member: Member) => readonly unknown[],
    entriesOf: (member: Member) => readonly object[],
  ): Buffer {
    const parts = new Map<string, Part>();
    const pieces: Buffer[] = [];
    for (const member of members) {
      const inputs = inputsOf(member);
      let part = this.#parts.get(member.name);
      if (!part?.inputs.every((input, i) => input === inputs[i]))
        part = { inputs, bytes: Buffer.from(JSON.stringify(entriesOf(member)).slice(1, -1)) };
      parts.set(member.name, part);
      if (part.bytes.length > 0) pieces.push(COMMA, part.bytes);
    }
    this.#parts = parts;
    return Buffer.concat([OPEN, ...pieces.slice(1), CLOSE]);
  }
}

/** The checks of the whole cluster: `/v1/health`. */
export function clusterHealthRoutes(context: ConsulContext): readonly Route[] {
  const { catalog, cluster, services, proximity } = context;
  const isAlive = (node: Member): boolean => isReachable(cluster.registry(), node);

  /**
   * Returns a member's node-level checks, beginning with the Serf check for whether it is alive. For this agent, all
   * its node-level checks follow. For another member, we know only whether it is in maintenance.
   */
  const checksOfNode = (node: Member, instances: readonly Instance[]): ConsulCheck[] => {
    const serf = toSerfCheck(node.name, isAlive(node));
    if (node.isSelf) return [serf, ...services.checksOf('').map((running) => toCheck(running, node.name))];
    const reason = instances.map((one) => consulMetadataOf(one).nodeMaintenance).find((one) => one !== undefined);
    return reason === undefined ? [serf] : [serf, toMaintenanceCheck(node.name, reason)];
  };

  const checksOfInstance = (instance: Instance): ConsulCheck[] => {
    const local = instance.member === cluster.name ? services.service(serviceIdOf(instance)) : undefined;
    return toServiceChecks(instance, local?.registration.problem ?? '', local?.definition.checks[0]?.way);
  };

  /** Answers with the wanted checks of the wanted members and of their instances. */
  const answerChecks = async (
    request: HttpRequest,
    isWantedNode: (node: Member) => boolean,
    isWanted: (check: ConsulCheck) => boolean,
  ): Promise<HttpResponse> => {
    await catalog.open();
    const { query, path } = request;
    const [order, filter, lists] = [await proximity.orderOf(query), filterOf(query), new MemberLists()];
    const inputsOf = (node: Member) => [catalog.servicesOf(node.name), isAlive(node), node.isSelf && services.revision];
    const checksOf = (node: Member): readonly ConsulCheck[] => {
      const instances = catalog.servicesOf(node.name);
      const checks = [...checksOfNode(node, instances), ...instances.flatMap(checksOfInstance)].filter(isWanted);
      return filter?.select(checks) ?? checks;
    };
    const asked = {
      subject: CATALOG,
      isPrefix: true,
      variant: path,
      inputs: () => [catalog.members, order.basis],
      read: () =>
        order.sort(
          catalog.nodes.filter((node) => isWantedNode(node) && isChosenNode(context, query, node)),
          ({ name }) => name,
        ),
      toJson: (nodes: readonly Member[]) => lists.write(nodes, inputsOf, checksOf),
    };
    return answerList(context, request, asked, true);
  };

  const answerServiceChecks = async (request: HttpRequest, service: string): Promise<HttpResponse> => {
    await catalog.open();
    const order = await proximity.orderOf(request.query);
    const read = (): ConsulCheck[] => {
      const instances = byMember(catalog.instancesOf(service));
      const nodes = [...instances.keys()]
        .sort()
        .flatMap((name) => cluster.member(name) ?? [])
        .filter((node) => isChosenNode(context, request.query, node));
      return order
        .sort(nodes, ({ name }) => name)
        .flatMap(({ name }) => instances.get(name)?.flatMap(checksOfInstance) ?? []);
    };
    const asked = { subject: serviceSubject(service), variant: 'checks', inputs: () => [order.basis], read };
    return answerFiltered(context, request, asked);
  };

  /** Makes a route that lists checks. `answer` gets the path's parameter in lower case. */
  const checksRoute = (
    path: string,
    summary: string,
    query: object,
    answer: (request: HttpRequest, wanted: string) => Promise<HttpResponse>,
  ): Route => ({
    method: 'GET',
    path: `/v1/health/${path}`,
    access: 'read',
    summary,
    query: { ...query, 'node-meta': CHOICE['node-meta'], ...FILTER },
    handle: (request) => answer(request, Object.values(request.params).join().toLowerCase()),
  });
  const [near, always] = [{ near: CHOICE.near }, () => true];

  return [
    {
      method: 'GET',
      path: '/v1/health/service/:service',
      access: 'read',
      summary: 'Lists the instances of a service, each with its member and its health.',
      query: { passing: 'Only instances whose checks pass.', ...CHOICE, ...FILTER },
      handle: (request) =>
        answerInstances(context, request, 'health', (instance, node) => ({
          Node: toNode(node, catalog.datacenterOf(node.name)),
          Service: toService(instance),
          Checks: [...checksOfNode(node, [instance]), ...checksOfInstance(instance)],
        })),
    },
    checksRoute('node/:node', 'Lists the checks of a member and of its services.', {}, (request, wanted) =>
      answerChecks(request, ({ name }) => name.toLowerCase() === wanted, always),
    ),
    checksRoute('checks/:service', 'Lists the checks of a service.', near, answerServiceChecks),
    checksRoute(
      'state/:state',
      'Lists all checks that are any, passing, warning or critical.',
      near,
      (request, wanted) => answerChecks(request, always, ({ Status }) => wanted === 'any' || Status === wanted),
    ),
  ];
}
