import { nameOf, type View } from './program.ts';

/** Maximum number of differing items that the description of a problem lists. */
const NAMED_MAX = 3;

/** Says how the members' lists differ from the running processes; undefined when they do not. */
export function membershipProblem(views: readonly View[]): string | undefined {
  const running = views.map(({ processId, startedAt }) => `${nameOf(processId)} alive ${startedAt}`).sort();
  for (const { processId, members } of views) {
    const difference = differenceOf(members, running);
    if (difference) return `members: ${processId} ${difference}`;
  }
  const firstMs = Math.min(...views.map(({ startedAt }) => startedAt));
  const [oldest] = views
    .flatMap(({ processId, startedAt }) => (startedAt === firstMs ? [nameOf(processId)] : []))
    .sort();
  const wrong = views.find((view) => view.oldest !== oldest);
  return wrong && `oldest: ${wrong.processId} says ${wrong.oldest}, but ${oldest} has run for the longest time`;
}

/** Describes the first sign in `views` that the cluster has not converged; undefined when it has converged. */
export function agreementProblem(views: readonly View[]): string | undefined {
  const membership = membershipProblem(views);
  if (membership) return membership;
  const registered = views.flatMap(({ ownInstances }) => ownInstances).sort();
  const [first] = views;
  const firstEntries = first ? entriesOf(first) : [];
  for (const view of views) {
    if (view.openCalls.length > 0) return `unsettled: the call ${view.openCalls[0]} neither resolved nor rejected`;
    const registry = differenceOf(view.instances, registered);
    if (registry) return `registry: ${view.processId} ${registry}`;
    const map = differenceOf(entriesOf(view), firstEntries);
    if (map) return `maps: compared with ${first?.processId}, ${view.processId} ${map}`;
  }
  return undefined;
}

function entriesOf({ versions, count }: View): string[] {
  return Object.entries({ ...versions, count })
    .map(([key, version]) => `${key}=${version}`)
    .sort();
}

/** Compares two sorted lists. */
function differenceOf(actual: readonly string[], expected: readonly string[]): string | undefined {
  if (actual.length === expected.length && actual.every((item, i) => item === expected[i])) return undefined;
  const lacks = expected.filter((item) => !actual.includes(item));
  const extra = actual.filter((item) => !expected.includes(item));
  const list = (verb: string, items: string[]): string[] =>
    items.length === 0 ? [] : [`${verb} ${items.length} (${items.slice(0, NAMED_MAX).join(', ')})`];
  return [...list('lacks', lacks), ...list('wrongly has', extra)].join(' and ') || 'has duplicates';
}
