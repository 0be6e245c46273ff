import { parseBoolean, parseChoice, parseText } from '../../core/util/parse.ts';
import { refusing } from '../api/actions.ts';
import type { RunningCheck } from '../checks/running-check.ts';
import {
  bodyOf,
  HttpError,
  type HttpRequest,
  type HttpResponse,
  isOn,
  json,
  parameter,
  type Route,
  text,
} from '../http/port.ts';
import { type CheckStatus, readCheck, readService, type ServiceDefinition, STATUSES } from '../services/definition.ts';
import { type LocalService, worstOf } from '../services/local-services.ts';
import { answerList, type ConsulContext, FILTER } from './asked.ts';
import { filtered } from './filter.ts';
import { toAgentService, toCheck } from './shapes.ts';
import { LOCAL } from './subjects.ts';

const CHOSEN = { filter: FILTER.filter };
/** The HTTP status for each check status. It matters because load balancers read only the HTTP status, not the body. */
const HTTP_STATUS: Readonly<Record<CheckStatus, number>> = { passing: 200, warning: 429, critical: 503 };
const DONE: HttpResponse = { status: 200 };

/** The routes under `/v1/agent`, for the services that are registered with this agent and for their checks. */
export function localRoutes(context: ConsulContext): readonly Route[] {
  const { services, catalog, cluster, log } = context;
  const author = { allowsScripts: false, warn: (message: string) => log.warn({}, message) };
  const unknownService = (id: string) =>
    new HttpError(
      404,
      `No service ${JSON.stringify(id)} is registered at this agent. GET /v1/agent/services lists them.`,
    );
  const unknownCheck = (id: string) =>
    new HttpError(404, `No check ${JSON.stringify(id)} is registered at this agent. GET /v1/agent/checks lists them.`);
  const report = (id: string, status: CheckStatus, output: string): HttpResponse => {
    const outcome = services.report(id, status, output);
    if (outcome === 'done') return DONE;
    if (outcome === 'unknown') throw unknownCheck(id);
    throw new HttpError(400, `${id} has no TTL: the agent runs this check itself.`);
  };
  const toService = (definition: ServiceDefinition) => toAgentService(definition, catalog.datacenterOf(cluster.name));
  /** Answers a health request for the services in `found`. `toBody` turns their entries into the JSON body. */
  const health = (found: readonly LocalService[], request: HttpRequest, toBody: (all: object[]) => unknown) => {
    const checksOf = ({ definition }: LocalService) => services.checksOf(definition.id);
    const checks = found.flatMap(checksOf);
    const isDrained = found.some(({ registration }) => registration.status === 'draining');
    const status = found.length === 0 ? 404 : HTTP_STATUS[isDrained ? 'critical' : worstOf(checks)];
    if (request.query.get('format')?.toLowerCase() === 'text' || request.headers['accept']?.startsWith('text/plain'))
      return { ...text('', status), body: found.length === 0 ? '' : aggregated(checks, isDrained) };
    const entries = found.map((one) => ({
      AggregatedStatus: aggregated(checksOf(one), one.registration.status === 'draining'),
      Service: toService(one.definition),
      Checks: checksOf(one).map((running) => toLocalCheck(running)),
    }));
    return { ...json(toBody(entries)), status };
  };
  const toLocalCheck = (running: RunningCheck) =>
    toCheck(running, cluster.name, services.service(running.definition.serviceId)?.definition);
  return [
    {
      method: 'PUT',
      path: '/v1/agent/service/register',
      access: 'local',
      summary: 'Registers a service that runs beside this agent, with its checks.',
      query: { 'replace-existing-checks': 'Removes existing checks that the new definition lacks.' },
      handle: (request) =>
        refusing(async () => {
          const service = readService(bodyOf(request), author);
          await services.register(service, 'program', !isOn(request.query, 'replace-existing-checks'));
          return DONE;
        }),
    },
    {
      method: 'PUT',
      path: '/v1/agent/service/deregister/:id',
      access: 'local',
      summary: 'Removes a service, and its checks.',
      handle: async ({ params }) => {
        if (await services.deregister(params['id'] as string)) return DONE;
        throw unknownService(params['id'] as string);
      },
    },
    {
      method: 'PUT',
      path: '/v1/agent/service/maintenance/:id',
      access: 'local',
      summary: 'Turns maintenance mode on or off for a service.',
      query: { enable: 'true or false.', reason: 'A human-readable reason.' },
      handle: ({ params, query }) => {
        const id = params['id'] as string;
        if (services.setMaintenance(id, isEnabled(query), query.get('reason') ?? '')) return DONE;
        throw unknownService(id);
      },
    },
    {
      method: 'PUT',
      path: '/v1/agent/maintenance',
      access: 'local',
      summary: 'Turns maintenance mode on or off for all services of this agent.',
      query: { enable: 'true or false.', reason: 'A human-readable reason.' },
      handle: ({ query }) => {
        services.setMaintenance('', isEnabled(query), query.get('reason') ?? '');
        return DONE;
      },
    },
    {
      method: 'GET',
      path: '/v1/agent/services',
      access: 'read',
      summary: 'Shows the services that are registered at this agent, by their ids.',
      query: CHOSEN,
      handle: ({ query }) => {
        const all = services.services.map(({ definition }) => toService(definition));
        return json(Object.fromEntries(filtered(all, query).map((one) => [one.ID, one])));
      },
    },
    {
      method: 'GET',
      path: '/v1/agent/service/:id',
      access: 'read',
      summary: 'Shows one local service. The X-Consul-ContentHash of an answer can be sent back to wait for a change.',
      query: { hash: 'The X-Consul-ContentHash of an earlier answer.', wait: 'How long to wait, such as 30s.' },
      handle: async (request) => {
        const id = request.params['id'] as string;
        const read = () => {
          const found = services.service(id);
          return found ? toService(found.definition) : null;
        };
        const answer = await answerList(context, request, { subject: LOCAL, variant: id, read });
        const service = read();
        if (!service) throw unknownService(id);
        return {
          ...answer,
          body: JSON.stringify({ ...service, ContentHash: answer.headers?.['x-consul-contenthash'] }),
        };
      },
    },
    {
      method: 'GET',
      path: '/v1/agent/checks',
      access: 'read',
      summary: 'Shows the checks that this agent runs, by their ids, with their output.',
      query: CHOSEN,
      handle: ({ query }) => {
        const all = services.checks.map(({ running }) => toLocalCheck(running));
        return json(Object.fromEntries(filtered(all, query).map((one) => [one.CheckID, one])));
      },
    },
    {
      method: 'PUT',
      path: '/v1/agent/check/register',
      access: 'local',
      summary: 'Adds a check to a service, or to the whole member.',
      handle: (request) =>
        refusing(async () => {
          const check = readCheck(bodyOf(request), author);
          if (services.registerCheck(check, 'program')) return DONE;
          throw unknownService(check.serviceId);
        }),
    },
    {
      method: 'PUT',
      path: '/v1/agent/check/deregister/:id',
      access: 'local',
      summary: 'Removes a check.',
      handle: ({ params }) => {
        if (services.deregisterCheck(params['id'] as string)) return DONE;
        throw unknownCheck(params['id'] as string);
      },
    },
    ...(['pass', 'warn', 'fail'] as const).map(
      (word): Route => ({
        method: 'PUT',
        path: `/v1/agent/check/${word}/:id`,
        access: 'local',
        summary: `A program says that its check ${{ pass: 'passes', warn: 'has a warning', fail: 'fails' }[word]}. For checks with a TTL.`,
        query: { note: 'What to show as the output.' },
        handle: ({ params, query }) => {
          const status = ({ pass: 'passing', warn: 'warning', fail: 'critical' } as const)[word];
          return report(params['id'] as string, status, query.get('note') ?? '');
        },
      }),
    ),
    {
      method: 'PUT',
      path: '/v1/agent/check/update/:id',
      access: 'local',
      summary: 'Sets the status of a TTL check. The body is {"Status": "passing", "Output": "..."}.',
      handle: (request) => {
        const fields = new Map(Object.entries(Object(bodyOf(request))).map(([name, one]) => [name.toLowerCase(), one]));
        const status = parseChoice(fields.get('status'), STATUSES);
        if (!status) throw new HttpError(400, 'Status: expected passing, warning or critical');
        return report(request.params['id'] as string, status, parseText(fields.get('output')) ?? '');
      },
    },
    {
      method: 'GET',
      path: '/v1/agent/health/service/id/:id',
      access: 'read',
      summary:
        'Returns the health of a local service as the status: 200 passing, 429 warning, 503 critical, 404 unknown.',
      query: { format: 'text: only the status.' },
      handle: (request) => {
        const found = services.service(request.params['id'] as string);
        const unknown = { AggregatedStatus: 'critical', Service: null, Checks: null };
        return health(found ? [found] : [], request, ([only = unknown]) => only);
      },
    },
    {
      method: 'GET',
      path: '/v1/agent/health/service/name/:name',
      access: 'read',
      summary: 'Returns the worst health of the local services with this name, as the HTTP status.',
      query: { format: 'text: only the status.' },
      handle: (request) => {
        const named = services.services.filter(({ definition }) => definition.name === request.params['name']);
        return health(named, request, (all) => all);
      },
    },
  ];
}

function aggregated(checks: readonly RunningCheck[], isDrained: boolean): string {
  return isDrained || checks.some(({ definition }) => definition.way.type === 'fixed')
    ? 'maintenance'
    : worstOf(checks);
}

function isEnabled(query: URLSearchParams): boolean {
  const enable = parameter(query, 'enable', 'true or false', parseBoolean);
  if (enable !== undefined) return enable;
  throw new HttpError(400, 'enable: expected true or false');
}
