import type { Directory } from './directory.ts';
import type { Instance } from './types.ts';
import type { Call, Upstream } from './upstream.ts';

/** Names with this ending are services: `web.service.hearsay`. */
export const SERVICE_SUFFIX = '.service.hearsay';

type Open = (name: string, tag: string | undefined, instances: () => readonly Instance[]) => Upstream<unknown>;

/**
 * Resolves host names such as `web.service.hearsay` to an Upstream, which balances calls over a service's instances. As
 * in DNS, the case of names and tags does not matter (RFC 4343).
 */
export class HostNames {
  readonly #directory: Directory;
  readonly #open: Open;
  /** By host name. */
  readonly #upstreams = new Map<string, Upstream<unknown>>();

  constructor(directory: Directory, open: Open) {
    this.#directory = directory;
    this.#open = open;
  }

  /** Chooses an instance for a host name. Throws ERR_SERVICE_UNAVAILABLE. */
  pick(hostname: string): { readonly call: Call<unknown>; readonly upstream: Upstream<unknown> } {
    const upstream = this.#upstreams.get(hostname) ?? this.#upstreamOf(hostname);
    const call = upstream.pick();
    // Cache the upstream only after a successful pick, so that names of services that do not exist take no memory.
    this.#upstreams.set(hostname, upstream);
    return { call, upstream };
  }

  /** `v2.web.service.hearsay` means instances of `web` with the tag `v2`, unless `v2.web` is a service. */
  #upstreamOf(hostname: string): Upstream<unknown> {
    const directory = this.#directory;
    const labels = hostname.slice(0, -SERVICE_SUFFIX.length).toLowerCase();
    const dot = directory.spellingsOf(labels).length > 0 ? -1 : labels.lastIndexOf('.');
    const [name, tag] = [labels.slice(dot + 1), dot < 0 ? undefined : labels.slice(0, dot)];
    const hasTag = ({ tags }: Instance): boolean => tag === undefined || tags.some((one) => one.toLowerCase() === tag);
    let sources: (readonly Instance[])[] = [];
    let instances: readonly Instance[] = [];
    // Cache the filtered list, because an Upstream expects the same array object until the instances change.
    return this.#open(name, tag, () => {
      const lists = directory.spellingsOf(name).map((spelling) => directory.list(spelling, undefined));
      if (lists.length !== sources.length || lists.some((list, i) => list !== sources[i]))
        [sources, instances] = [lists, lists.flat().filter(hasTag)];
      return instances;
    });
  }
}
