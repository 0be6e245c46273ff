import { formatHostPort } from '../../util/address.ts';
import type { CallSignals } from '../call-signals.ts';
import { SERVICE_SUFFIX } from '../lookup.ts';
import type { Call, Upstream } from '../upstream.ts';
import { afterBody, follow } from './aborts.ts';
import { type Failure, failureOf } from './failures.ts';
import {
  fetchFailed,
  hasStreamBody,
  isIdempotent,
  isRedirect,
  redirected,
  requestOf,
  type ServiceRequest,
} from './request.ts';

/** The signature of the global fetch(). */
export type Fetch = (input: string | URL | Request, init?: RequestInit) => Promise<Response>;

/** Instances that one request is sent to. More would multiply the load during an outage. */
const TRIES_MAX = 3;
/** The limit of the Fetch standard. */
const REDIRECTS_MAX = 20;

type Attempt = { readonly response: Response } | { readonly error: unknown; readonly failure: Failure };

/** fetch() for `http://web.service.hearsay/` (docs/recipes.md). */
export class ServiceFetch {
  readonly #open: (name: string, tag: string | undefined) => Upstream<unknown>;
  readonly #signals: CallSignals;
  /** By host name. */
  readonly #upstreams = new Map<string, Upstream<unknown>>();

  constructor(open: (name: string, tag: string | undefined) => Upstream<unknown>, signals: CallSignals) {
    this.#open = open;
    this.#signals = signals;
  }

  /**
   * Follows redirects itself. If fetch() did, a refused connection to the second URL would look like one to
   * the instance, and a POST would be sent twice.
   */
  async fetch(input: string | URL | Request, init?: RequestInit): Promise<Response> {
    const href = input instanceof Request ? input.url : String(input);
    const url = URL.canParse(href) ? new URL(href) : undefined;
    if (url === undefined || !isService(url)) return fetch(input, init);
    let request = await requestOf(url, input, init);
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
      const isOurs = isService(request.url);
      const response = await (isOurs ? this.#send(request) : fetch(request.url, request.init));
      if (!isOurs || !isRedirect(response) || request.init.redirect === 'manual')
        return redirects === 0 ? response : Object.defineProperty(response, 'redirected', { value: true });
      await response.body?.cancel().catch(() => undefined);
      request = redirected(request, response);
    }
    throw fetchFailed('redirect count exceeded');
  }

  async #send(request: ServiceRequest): Promise<Response> {
    const { hostname } = request.url;
    const upstream = this.#upstreams.get(hostname) ?? this.#upstreamOf(hostname);
    let call = upstream.pick();
    // Stored only now, so that names of services that do not exist take no memory.
    this.#upstreams.set(hostname, upstream);
    const tried = new Set<string>();
    for (;;) {
      const attempt = await this.#attempt(request, call);
      if ('response' in attempt) return attempt.response;
      tried.add(call.instance.id);
      const isSafe = attempt.failure === 'unsent' || (attempt.failure === 'broken' && isIdempotent(request));
      const next = isSafe && !hasStreamBody(request) && tried.size < TRIES_MAX && upstream.pickOther(tried);
      if (!next) throw attempt.error;
      call = next;
    }
  }

  async #attempt({ url, init }: ServiceRequest, call: Call<unknown>): Promise<Attempt> {
    const { member, host, port } = call.instance;
    // Not call.signal: that ends with ok(), and the body may still stall afterwards.
    const { controller, release: unwatch } = this.#signals.open(member);
    let unfollow: (() => void) | undefined;
    const release = (): void => {
      unwatch();
      unfollow?.();
    };
    try {
      unfollow = init.signal ? follow(init.signal, controller) : undefined;
      const target = `${url.protocol}//${formatHostPort(host, port)}${url.pathname}${url.search}`;
      const response = await fetch(target, { ...init, redirect: 'manual', signal: controller.signal });
      call.ok();
      afterBody(response, release);
      return { response };
    } catch (error) {
      release();
      const failure = init.signal?.aborted ? 'caller' : controller.signal.aborted ? 'broken' : failureOf(error);
      if (failure === 'caller') call.ok();
      else call.failed();
      return { error, failure };
    }
  }

  /** As in DNS, `v2.web.service.hearsay` means the instances of `web` with the tag `v2`. */
  #upstreamOf(hostname: string): Upstream<unknown> {
    const labels = hostname.slice(0, -SERVICE_SUFFIX.length);
    const dot = labels.lastIndexOf('.');
    return this.#open(labels.slice(dot + 1), dot < 0 ? undefined : labels.slice(0, dot));
  }
}

/** fetch() refuses a URL with credentials before it connects, and says why. */
function isService({ protocol, hostname, username, password }: URL): boolean {
  return (protocol === 'http:' || protocol === 'https:') && hostname.endsWith(SERVICE_SUFFIX) && !username && !password;
}
