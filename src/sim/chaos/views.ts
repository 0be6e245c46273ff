import { nameOf, type View } from './history.ts';

/** Most differing items that a problem names. */
const NAMED_MAX = 3;

/** Says how the members' lists differ from the running processes; undefined when they do not. */
export function membershipProblem(views: readonly View[]): string | undefined {
  const running = views.map(({ life, startedAt }) => `${nameOf(life)} alive ${startedAt}`).sort();
  for (const { life, members } of views) {
    const difference = differenceOf(members, running);
    if (difference) return `members: ${life} ${difference}`;
  }
  const firstMs = Math.min(...views.map(({ startedAt }) => startedAt));
  const [oldest] = views.flatMap(({ life, startedAt }) => (startedAt === firstMs ? [nameOf(life)] : [])).sort();
  const wrong = views.find((view) => view.oldest !== oldest);
  return wrong && `oldest: ${wrong.life} says ${wrong.oldest}, but ${oldest} has run for the longest time`;
}

/** Says what keeps these views from being those of a settled cluster; undefined when nothing does. */
export function agreementProblem(views: readonly View[]): string | undefined {
  const membership = membershipProblem(views);
  if (membership) return membership;
  const registered = views.flatMap(({ ownInstances }) => ownInstances).sort();
  const [first] = views;
  const firstEntries = first ? entriesOf(first) : [];
  for (const view of views) {
    if (view.openCalls.length > 0) return `unsettled: the call ${view.openCalls[0]} neither resolved nor rejected`;
    const registry = differenceOf(view.instances, registered);
    if (registry) return `registry: ${view.life} ${registry}`;
    const map = differenceOf(entriesOf(view), firstEntries);
    if (map) return `maps: compared with ${first?.life}, ${view.life} ${map}`;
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
