// A resolver for @grpc/grpc-js 1.14: `new Client('hearsay:greeter', credentials)` calls the instances of the
// service `greeter` in turn. Copy it into your project and pin grpc-js, because its resolver API is
// experimental and changes in minor versions.
import { experimental, type ServiceConfig, status } from '@grpc/grpc-js';
import type { Instance, Registry } from 'hearsay';

/** Without it a channel sends all calls to its first address. */
const ROUND_ROBIN: ServiceConfig = { loadBalancingConfig: [{ round_robin: {} }], methodConfig: [] };

/** Call it once, before the first client is created. */
export function registerResolver(registry: Registry): void {
  class HearsayResolver implements experimental.Resolver {
    readonly #service: string;
    readonly #listener: experimental.ResolverListener;
    #watching: AbortController | undefined;

    constructor(target: experimental.GrpcUri, listener: experimental.ResolverListener) {
      this.#service = target.path;
      this.#listener = listener;
    }

    static getDefaultAuthority(target: experimental.GrpcUri): string {
      return target.path;
    }

    /**
     * Starts the watch, which reports every change. The channel expects the first result after this call, and not
     * during it. It calls again whenever it connects to a new instance, so answering every call would loop forever.
     */
    updateResolution(): void {
      // Without instances, the channel's calls wait for a new result, which makes them fail.
      if (this.#watching && registry.instances(this.#service).length > 0) return;
      this.destroy();
      this.#watching = new AbortController();
      const { signal } = this.#watching;
      queueMicrotask(() => this.#watch(signal).catch((error: Error) => signal.aborted || this.#fail(error.message)));
    }

    destroy(): void {
      this.#watching?.abort();
      this.#watching = undefined;
    }

    async #watch(signal: AbortSignal): Promise<void> {
      if (signal.aborted) return;
      // watch() yields nothing until there is an instance.
      if (registry.instances(this.#service).length === 0) this.#report([]);
      for await (const { all } of registry.watch(this.#service, { signal })) this.#report(all);
    }

    #report(instances: readonly Instance[]): void {
      const endpoints = instances.map(({ host, port }) => ({ addresses: [{ host, port }] }));
      // An empty list, unlike an error, makes the channel give up the addresses that it has.
      const note = endpoints.length === 0 ? `no instance of ${this.#service} is available` : '';
      this.#listener(experimental.statusOrFromValue(endpoints), {}, experimental.statusOrFromValue(ROUND_ROBIN), note);
    }

    #fail(details: string): void {
      this.destroy(); // the channel's next call starts a new watch
      const error = experimental.statusOrFromError<experimental.Endpoint[]>({ code: status.UNAVAILABLE, details });
      this.#listener(error, {}, experimental.statusOrFromValue(ROUND_ROBIN), '');
    }
  }
  experimental.registerResolver('hearsay', HearsayResolver);
}
