// An agent that has just started knows only itself. Routes that describe the cluster therefore wait until it knows
// more, because an empty answer would make a proxy drop all its backends.
import type { Clock } from '../../core/util/clock.ts';
import type { AgentContext } from '../context.ts';
import { HttpError, type Route } from '../http/port.ts';
import { caughtUp } from '../services/caught-up.ts';

/**
 * How long a request waits for a starting agent to learn about the cluster, ms. After that it gets 503. An agent
 * without peers finds out sooner that it is alone, so its requests do not fail.
 */
const WAIT_MS = 5000;

interface Subject {
  readonly name: string;
  /** The paths whose answers depend on this subject. */
  readonly paths: RegExp;
  load(agent: AgentContext): Promise<unknown>;
}

/**
 * The kinds of data that a route may have to wait for. A route waits for the first one whose `paths` match its path.
 */
const SUBJECTS: readonly Subject[] = [
  {
    name: 'members',
    paths: /^\/v1\/(agent\/members|catalog\/(nodes|datacenters)|coordinate\/|hearsay\/(map|member|shards|zones))/,
    load: ({ catalog }) => catalog.joined,
  },
  {
    name: 'services',
    paths: /^\/v1\/(catalog|health|hearsay\/(services|check))/,
    load: ({ catalog }) => catalog.open(),
  },
  {
    name: 'keys',
    paths: /^\/v1\/kv\//,
    load: ({ catalog, kv }) => catalog.joined.then(() => kv.open()).then(caughtUp),
  },
];

/** Wraps the routes that describe the cluster, so that each waits until the agent has loaded its data (SUBJECTS). */
export function waitingUntilKnown(agent: AgentContext, routes: readonly Route[], clock: Clock): Route[] {
  const gates = new Map(SUBJECTS.map((subject) => [subject, gateOf(subject, agent, clock)]));
  return routes.map((route) => {
    const gate = gates.get(SUBJECTS.find(({ paths }) => paths.test(route.path)) as Subject);
    if (!gate || route.isPage) return route;
    return { ...route, handle: (request) => gate()?.then(() => route.handle(request)) ?? route.handle(request) };
  });
}

/**
 * Returns a function that each request calls before its route runs. Until the agent has loaded the subject's data, the
 * function returns a promise that the request must wait for. After that, it returns undefined.
 */
function gateOf({ name, load }: Subject, agent: AgentContext, clock: Clock): () => Promise<void> | undefined {
  const waiting = new Set<() => void>();
  let state: 'idle' | 'loading' | 'known' = 'idle';
  const open = (): void => {
    state = 'known';
    for (const resume of waiting) resume();
    waiting.clear();
  };
  return () => {
    if (state === 'known') return undefined;
    // If loading fails, the route runs into the same failure and reports it.
    if (state === 'idle') void load(agent).then(open, open);
    state = 'loading';
    return new Promise((resolve, reject) => {
      const resume = (): void => {
        cancel();
        resolve();
      };
      const cancel = clock.after(WAIT_MS, () => {
        waiting.delete(resume);
        const message = `This agent has just started, and does not know the ${name} of its cluster yet. Try again.`;
        reject(new HttpError(503, message, { 'retry-after': '1' }));
      });
      waiting.add(resume);
    });
  };
}
