import { formatHostPort } from '../../../core/util/address.ts';
import { type Latency, LatencyRecorder } from '../../../core/util/latency.ts';
import { type HostNames, SERVICE_SUFFIX } from '../host-names.ts';
import type { Instance } from '../types.ts';
import type { Call, Upstream } from '../upstream.ts';
import { followSignal } from './caller-signal.ts';
import { dispatched } from './dispatched.ts';
import { failureOf, markUnsent } from './failures.ts';
import { globalFetch } from './global-fetch.ts';
import { Outliers } from './outliers.ts';
import {
  fetchFailed,
  hasStreamBody,
  initOf,
  isIdempotent,
  isRedirect,
  plainRequestOf,
  redirected,
  requestOf,
  type ServiceRequest,
  urlOf,
  withoutKeepAlive,
} from './request.ts';
import { afterBody, asRedirected, checkIntegrity, unlessReading } from './response.ts';

/** Maximum number of times that one request is sent. More tries would multiply the load during an outage. */
export const TRIES_MAX = 3;
/** The limit of the Fetch standard. */
export const REDIRECTS_MAX = 20;

/**
 * Maximum number of host names with their own latency histogram. Further names share the histogram 'other', which
 * bounds the number of metric series.
 */
export const FETCH_LATENCIES_MAX = 256;

/** The instance that has answered for a service. */
interface Responder {
  readonly instance: Instance<unknown>;
  readonly upstream: Upstream<unknown>;
  /** The origins of the service and of the instance. */
  readonly origins: readonly string[];
}

/** A response whose body may still be on its way. Call `release` when the body has ended. */
interface Exchange {
  readonly response: Response;
  readonly release: () => void;
}

/** A fetch() that sends a URL like `http://web.service.hearsay/` to an instance of that service (docs/recipes.md). */
export class ServiceFetch {
  readonly #hosts: HostNames;
  readonly #isPortDraining: (instance: Instance<unknown>) => boolean;
  readonly #outliers = new Outliers();
  /** The origin under which each instance was last called. It is kept because parsing a URL is costly. */
  readonly #origins = new WeakMap<Instance<unknown>, string>();
  readonly #latencies = new Map<string, LatencyRecorder>();

  constructor(hosts: HostNames, isPortDraining: (instance: Instance<unknown>) => boolean) {
    this.#hosts = hosts;
    this.#isPortDraining = isPortDraining;
  }

  get latency(): Record<string, Latency> | undefined {
    if (this.#latencies.size === 0) return undefined;
    return Object.fromEntries([...this.#latencies].map(([host, { snapshot }]) => [host, snapshot]));
  }

  async fetch(input: string | URL | Request, init?: RequestInit): Promise<Response> {
    const given = input instanceof Request ? input : String(input);
    const url = urlOf(typeof given === 'string' ? given : given.url);
    if (!url?.hostname.endsWith(SERVICE_SUFFIX)) return globalFetch(input, init);
    const request = plainRequestOf(url, given, init) ?? (await requestOf(url, given, init));
    const beganMs = performance.now();
    let response: Response;
    try {
      response = await this.#follow(request);
    } finally {
      this.#record(url.hostname, performance.now() - beganMs);
    }
    if (request.source.integrity) await checkIntegrity(response, request.source.integrity);
    return response;
  }

  /**
   * Follows redirects here instead of leaving them to fetch(). Otherwise a refused connection to the redirect's target
   * would look like a refused connection to the instance. We would then retry a POST that the instance has already
   * handled.
   */
  async #follow(first: ServiceRequest): Promise<Response> {
    let request = first;
    let responder: Responder | undefined;
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
      const { url, source } = request;
      source.signal?.throwIfAborted();
      let response: Response;
      // Resolve a service's host name only for the original URL, or for a redirect from an instance (`responder`). A
      // foreign host must not be able to redirect a request to a service.
      if (url.hostname.endsWith(SERVICE_SUFFIX) && (redirects === 0 || responder)) {
        [response, responder] = await this.#balance(request);
      } else {
        if (!responder?.origins.includes(url.origin)) responder = undefined;
        const exchange = await this.#send(request, url.origin, url.href.slice(url.origin.length), responder);
        response = exchange.response;
        afterBody(response, exchange.release);
      }
      if (!isRedirect(request, response)) return redirects === 0 ? response : asRedirected(response);
      await response.body?.cancel().catch(() => undefined);
      request = redirected(request, response, responder?.origins ?? [url.origin]);
    }
    throw fetchFailed('redirect count exceeded');
  }

  /** Sends a request to an instance of its service. Retries after a failure if repeating the request is safe. */
  async #balance(request: ServiceRequest): Promise<[Response, Responder]> {
    const { protocol, hostname, origin, href } = request.url;
    const upstream = this.#hosts.upstream(hostname);
    let call = upstream.pick();
    const tried = new Set<string>();
    for (let tries = 1; ; tries++) {
      const { instance } = call;
      try {
        const base = this.#originOf(protocol, instance);
        const responder = { instance, upstream, origins: [origin, base] };
        const exchange = await this.#send(request, base, href.slice(origin.length), responder);
        this.#report(call, upstream, exchange, request);
        return [exchange.response, responder];
      } catch (error) {
        const failure = request.source.signal?.aborted ? 'aborted' : failureOf(error);
        // Count an abort as a failure, because many clients implement their timeout as an abort without a reason.
        if (failure === 'aborted') this.#outliers.failed(call, upstream.candidates());
        else if (failure === 'caller') call.end();
        else call.failed();
        const isSafe =
          failure === 'unsent' || ((failure === 'closed' || failure === 'broken') && isIdempotent(request));
        if (!isSafe || hasStreamBody(request) || tries === TRIES_MAX) throw error;
        // Prefer an instance that has not been tried. If there is none and the failure was a closed connection, try an
        // instance for a second time. A healthy instance closes idle connections too, so a new connection may succeed.
        const next =
          upstream.pickOther(tried.add(instance.id)) ?? (failure === 'closed' && upstream.pickOther(new Set()));
        if (!next) throw error;
        call = next;
      }
    }
  }

  #originOf(protocol: string, instance: Instance<unknown>): string {
    const known = this.#origins.get(instance);
    if (known?.startsWith(protocol)) return known;
    const { origin } = new URL(`${protocol}//${formatHostPort(instance.host, instance.port)}`);
    this.#origins.set(instance, origin);
    return origin;
  }

  #record(hostname: string, ms: number): void {
    const latencies = this.#latencies;
    const key = latencies.has(hostname) || latencies.size < FETCH_LATENCIES_MAX ? hostname : 'other';
    const recorder = latencies.get(key) ?? new LatencyRecorder();
    latencies.set(key, recorder);
    recorder.add(ms);
  }

  #report(
    call: Call<unknown>,
    upstream: Upstream<unknown>,
    { response, release }: Exchange,
    request: ServiceRequest,
  ): void {
    const { signal } = request.source;
    if (response.status >= 500) {
      this.#outliers.failed(call, upstream.candidates());
      afterBody(response, release);
      return;
    }
    // Record a success now, because the caller may never read the body. That resets the instance's count of consecutive
    // failures, so keep the old count in `streak`. If the body fails later, restore the count plus one.
    const streak = this.#outliers.succeeded(call);
    // The call is load until its body ends. An unread body ends only when it is garbage-collected, which says nothing
    // about the instance.
    unlessReading(response, call.ok);
    afterBody(response, (wasReading, error) => {
      release();
      // Programs end an event stream by aborting or cancelling its body, which says nothing about the instance. Nor
      // does an error during the caller's own upload, which may be that of its source.
      const isBroken = error !== undefined && !signal?.aborted && !hasStreamBody(request);
      if (isBroken && wasReading) call.failed();
      // A body that broke before anybody read it is weak evidence, since a healthy instance also gives up on a client
      // that does not read. So it only counts towards a streak of failures, as does a timeout during the read.
      else if (isBroken || (wasReading && signal?.reason?.name === 'TimeoutError'))
        this.#outliers.failed(call, upstream.candidates(), streak + 1);
      else call.ok();
    });
  }

  /**
   * Sends the request once. Until the response's body has ended, the exchange is aborted when the caller aborts or the
   * instance's member dies.
   */
  async #send(request: ServiceRequest, origin: string, path: string, to: Responder | undefined): Promise<Exchange> {
    // Open a separate watch that aborts when the instance's member dies. The balancer's `call.signal` would not do: it
    // stops watching when the call ends, but a body that is read later may still stall.
    let isWaiting = (): boolean => false;
    const mayRepeat = (): boolean => !hasStreamBody(request) && (isIdempotent(request) || isWaiting());
    const watch = to?.upstream.watch(to.instance, mayRepeat);
    const controller = watch?.controller ?? new AbortController();
    const unfollow = followSignal(request, controller);
    const release = (): void => {
      watch?.release();
      unfollow();
    };
    // Several workers can share the instance's port. Avoid keep-alive while one of them drains: any connection to that
    // port may lead to the draining worker, which is about to close its idle connections.
    const init = initOf(
      to && this.#isPortDraining(to.instance) ? withoutKeepAlive(request) : request,
      controller.signal,
    );
    const sent = dispatched(origin, async () => globalFetch(origin + path, init));
    isWaiting = sent.isWaiting;
    try {
      return { response: await sent.result, release };
    } catch (error) {
      release();
      // If the member was declared dead while the request was still connecting, the request counts as unsent and can be
      // retried. This is usual for a dead machine: it does not refuse connections, so the dead declaration arrives
      // before the connect timeout.
      if (controller.signal.aborted && !request.source.signal?.aborted && isWaiting()) markUnsent(error);
      throw error;
    }
  }
}
