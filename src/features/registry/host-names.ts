import type { Directory } from './directory.ts';
import type { Instance } from './types.ts';
import type { InstanceSource, Upstream } from './upstream.ts';

/** Names with this ending are services: `web.service.hearsay`. */
export const SERVICE_SUFFIX = '.service.hearsay';

type Open = (name: string, tag: string | undefined, source: InstanceSource<unknown>) => Upstream<unknown>;

/**
 * Resolves host names such as `web.service.hearsay` to an Upstream, which balances calls over a service's instances. As
 * in DNS, the case of names and tags does not matter (RFC 4343).
 */
export class HostNames {
  readonly #directory: Directory;
  readonly #open: Open;
  /** By host name. */
  readonly #upstreams = new Map<string, Upstream<unknown>>();
  /** At this size, the names that have lost their instances are forgotten. */
  #pruneAt = 0;

  constructor(directory: Directory, open: Open) {
    this.#directory = directory;
    this.#open = open;
  }

  /** Returns the load balancer for a host name. Its methods throw ERR_SERVICE_UNAVAILABLE if there is no instance. */
  upstream(hostname: string): Upstream<unknown> {
    const known = this.#upstreams.get(hostname);
    if (known) return known;
    const upstream = this.#upstreamOf(hostname);
    // Names of services that do not exist must take no memory.
    if (upstream.candidates().length === 0) return upstream;
    if (this.#upstreams.size >= this.#pruneAt) {
      for (const [name, one] of this.#upstreams) if (one.candidates().length === 0) this.#upstreams.delete(name);
      this.#pruneAt = 2 * this.#upstreams.size;
    }
    this.#upstreams.set(hostname, upstream);
    return upstream;
  }

  /** `v2.web.service.hearsay` means instances of `web` with the tag `v2`, unless `v2.web` is a service. */
  #upstreamOf(hostname: string): Upstream<unknown> {
    const directory = this.#directory;
    const labels = hostname.slice(0, -SERVICE_SUFFIX.length).toLowerCase();
    const dot = directory.spellingsOf(labels).length > 0 ? -1 : labels.lastIndexOf('.');
    const [name, tag] = [labels.slice(dot + 1), dot < 0 ? undefined : labels.slice(0, dot)];
    const hasTag = ({ tags }: Instance<unknown>): boolean => tags.some((one) => one.toLowerCase() === tag);
    let sources: (readonly Instance[])[] = [];
    let instances: readonly Instance[] = [];
    // Cache the joined list, because an Upstream expects the same array object until the instances change.
    const all = (): readonly Instance[] => {
      const lists = directory.spellingsOf(name).map((spelling) => directory.listed(spelling));
      if (lists.length !== sources.length || lists.some((list, i) => list !== sources[i]))
        [sources, instances] = [lists, lists.length === 1 ? (lists[0] ?? []) : lists.flat()];
      return instances;
    };
    return this.#open(name, tag, { all, isWanted: tag === undefined ? undefined : hasTag });
  }
}
