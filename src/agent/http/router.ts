import { HttpError } from './answers.ts';
import type { HttpMethod, Route } from './port.ts';

/** A route, and the named parts of the path that led to it. */
export interface Match {
  readonly route: Route;
  readonly params: Readonly<Record<string, string>>;
}

interface Entry {
  readonly route: Route;
  readonly parts: readonly string[];
}

/** The table of routes. */
export class Router {
  /** The routes, by the number of segments in their paths. Routes with fewer parameters come first. */
  readonly #entries = new Map<number, Entry[]>();
  /**
   * The routes whose last parameter takes the rest of the path. They are tried when no route with the same number of
   * segments matches.
   */
  readonly #open: Entry[] = [];
  readonly #paths: readonly string[];

  constructor(routes: readonly Route[]) {
    for (const route of routes) {
      const parts = route.path.split('/');
      const isOpen = parts.at(-1)?.startsWith('*') ?? false;
      const entries = isOpen ? this.#open : (this.#entries.get(parts.length) ?? []);
      if (entries.some((entry) => entry.route.path === route.path && entry.route.method === route.method))
        throw new Error(`two routes for ${route.method} ${route.path}`);
      entries.push({ route, parts });
      entries.sort((a, b) => named(a.parts) - named(b.parts));
      if (!isOpen) this.#entries.set(parts.length, entries);
    }
    // A final parameter may span several segments, because Consul's clients do not escape the slashes in an id.
    this.#open.push(...[...this.#entries.values()].flat().filter(({ parts }) => parts.at(-1)?.startsWith(':')));
    this.#paths = [...new Set(routes.map(({ path }) => path))];
  }

  /** Throws an HttpError with status 404 or 405 when there is no such route. */
  find(method: string, path: string): Match {
    const given = path.split('/');
    const fitting = (this.#entries.get(given.length) ?? []).filter(({ parts }) =>
      parts.every((part, i) => fits(part, given[i])),
    );
    if (fitting.length === 0) {
      const beginsLike = ({ parts }: Entry): boolean => parts.every((part, i) => fits(part, given[i]));
      fitting.push(...this.#open.filter((entry) => given.length >= entry.parts.length && beginsLike(entry)));
    }
    if (fitting.length === 0) throw new HttpError(404, `There is no ${path}.${this.#advice(path)}`);
    // HEAD is GET without the body.
    const wanted = method === 'HEAD' ? 'GET' : method;
    const found = fitting.find(({ route }) => route.method === wanted);
    if (!found) throw wrongMethod(method, path, [...new Set(fitting.map(({ route }) => route.method))]);
    return { route: found.route, params: paramsOf(found.parts, given) };
  }

  /** Returns the hint for an unknown path. It suggests the known path that shares the longest prefix with it. */
  #advice(path: string): string {
    let [best, length] = ['', '/v1/'.length];
    for (const candidate of this.#paths) {
      let same = 0;
      while (same < candidate.length && candidate[same] === path[same]) same++;
      if (same > length) [best, length] = [candidate, same];
    }
    return `${best ? ` Did you mean ${best}?` : ''} GET /v1/openapi.json describes all paths.`;
  }
}

function fits(part: string, given: string | undefined): boolean {
  return part[0] === '*' || (part[0] === ':' ? given !== '' : part === given);
}

function named(parts: readonly string[]): number {
  return parts.filter((part) => part.startsWith(':')).length;
}

function wrongMethod(method: string, path: string, allowed: readonly HttpMethod[]): HttpError {
  const advice = `${path} takes ${allowed.join(' and ')}, not ${method}. With curl: -X ${allowed[0]}`;
  return new HttpError(405, advice, { allow: allowed.join(', ') });
}

function paramsOf(parts: readonly string[], given: readonly string[]): Readonly<Record<string, string>> {
  const params: Record<string, string> = {};
  for (const [i, part] of parts.entries()) {
    if (!/^[:*]/.test(part)) continue;
    const text = i === parts.length - 1 ? given.slice(i).join('/') : (given[i] as string);
    try {
      params[part.slice(1)] = decodeURIComponent(text);
    } catch {
      throw new HttpError(400, `The path has a % that is not followed by two hexadecimal digits: ${text}`);
    }
  }
  return params;
}
