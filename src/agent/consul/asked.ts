import { BLOCKING, type BlockingQueries, type Question } from '../api/blocking.ts';
import type { AgentContext } from '../context.ts';
import { HttpError } from '../http/answers.ts';
import type { HttpRequest, HttpResponse } from '../http/port.ts';
import { filterOf } from './filter.ts';

/** What the routes of Consul share. */
export interface ConsulContext extends Pick<AgentContext, 'cluster' | 'catalog' | 'services' | 'kv' | 'log'> {
  readonly blocking: BlockingQueries;
}

/** Options of all lists. */
export const LISTED = {
  ...BLOCKING,
  dc: 'Only members of this datacenter. Without it those of all.',
};

/** The same for lists whose entries can be chosen. */
export const FILTER = { ...LISTED, filter: 'Only entries that match this expression, written as for Consul.' };

/** Options that choose other entries, so that their answers have an index of their own. */
const CHOOSING = ['passing', 'tag', 'near', 'node-meta', 'dc', 'keys', 'separator', 'recurse', 'filter'];

/** Answers a list at once, or when it has changed. `isFiltered`: the question looks at `?filter=` itself. */
export function answerList<T>(
  { blocking, catalog }: ConsulContext,
  request: HttpRequest,
  question: Question<T>,
  isFiltered = false,
): Promise<HttpResponse & { readonly body: Uint8Array }> {
  const { query } = request;
  if (query.has('filter') && !isFiltered)
    throw new HttpError(501, 'filter: only lists of services, members and checks have it. Leave it out.');
  checkDatacenter(catalog, query);
  const chosen = CHOOSING.flatMap((name) => query.getAll(name).map((value) => [name, value]));
  const variant = `${question.variant ?? ''} ${JSON.stringify(chosen)}`;
  return blocking.answer(request, { ...question, variant });
}

/** The same for a list whose entries can be chosen with `?filter=`. */
export function answerFiltered<T extends object>(
  context: ConsulContext,
  request: HttpRequest,
  question: Question<readonly T[]>,
): ReturnType<typeof answerList> {
  const filter = filterOf(request.query);
  if (!filter) return answerList(context, request, question);
  const [first] = question.read();
  if (first) filter.assertFits(first);
  return answerList(context, request, { ...question, read: () => question.read().filter(filter.test) }, true);
}

function checkDatacenter(catalog: AgentContext['catalog'], query: URLSearchParams): void {
  const wanted = query.get('dc');
  if (!wanted) return;
  // It goes through all members.
  const { datacenters } = catalog;
  if (datacenters.includes(wanted)) return;
  throw new HttpError(404, `There is no datacenter ${wanted}. There is ${datacenters.join(', ')}.`);
}

/** `?node-meta=role:web`, also several times. Here these are the tags of members. */
export function hasNodeMeta(query: URLSearchParams, tags: Readonly<Record<string, string>>): boolean {
  return query.getAll('node-meta').every((pair) => {
    const [name = '', ...value] = pair.split(':');
    return tags[name] === value.join(':');
  });
}

/** Whether the nearest have to come first. Only for this agent it is known without asking others. */
export function isNearFirst(query: URLSearchParams, self: string): boolean {
  const near = query.get('near');
  if (near === null || near === '') return false;
  if (near === '_agent' || near === self) return true;
  throw new HttpError(501, `near: only _agent is possible here. Ask the agent of ${near} instead.`);
}
