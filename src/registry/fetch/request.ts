/** A call of fetch() in a form that can be sent more than once, and to another URL. */
export interface ServiceRequest {
  readonly url: URL;
  readonly init: RequestInit;
}

/** RFC 9110, section 9.2.2. fetch() does not allow TRACE. */
const IDEMPOTENT = new Set(['GET', 'HEAD', 'OPTIONS', 'PUT', 'DELETE']);
const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const BODY_HEADERS = ['content-type', 'content-length', 'content-encoding', 'content-language', 'content-location'];
const CREDENTIAL_HEADERS = ['authorization', 'proxy-authorization', 'cookie'];

/** Merges the two arguments of fetch(). */
export async function requestOf(url: URL, input: unknown, init: RequestInit | undefined): Promise<ServiceRequest> {
  if (!(input instanceof Request)) return { url, init: init ?? {} };
  const given = Object.fromEntries(Object.entries(init ?? {}).filter(([, value]) => value !== undefined));
  const { method, headers, redirect, signal, integrity, keepalive, referrer } = input;
  const body = init?.body ?? (await bodyOf(input));
  const referrerPolicy = input.referrerPolicy as NonNullable<RequestInit['referrerPolicy']>;
  const own = { method, headers, redirect, signal, integrity, keepalive, referrer, referrerPolicy };
  return { url, init: { ...own, ...given, body, duplex: 'half' } };
}

/** A Request exposes every body as a stream. One that was not made from a stream is read, for retries. */
async function bodyOf(request: Request): Promise<ArrayBuffer | ReadableStream | null> {
  if (request.body === null) return null;
  let copy: Request;
  try {
    // The Fetch standard refuses this mode exactly when the body's source is a stream.
    copy = new Request(request, { method: 'POST', mode: 'no-cors' });
  } catch {
    return request.body;
  }
  return copy.arrayBuffer();
}

export function isIdempotent({ init }: ServiceRequest): boolean {
  return IDEMPOTENT.has(methodOf(init));
}

/** A stream can be read only once. */
export function hasStreamBody({ init: { body } }: ServiceRequest): boolean {
  return typeof body === 'object' && body !== null && Symbol.asyncIterator in body;
}

export function isRedirect({ status, headers }: Response): boolean {
  return REDIRECTS.has(status) && headers.has('location');
}

/** The request that follows a redirect, by the rules of the Fetch standard. Throws as fetch() does. */
export function redirected(request: ServiceRequest, response: Response): ServiceRequest {
  const { status } = response;
  const location = response.headers.get('location') as string;
  if (request.init.redirect === 'error') throw fetchFailed('unexpected redirect');
  if (status !== 303 && hasStreamBody(request)) throw fetchFailed('a stream body cannot be redirected');
  let url = URL.canParse(location, request.url.href) ? new URL(location, request.url) : undefined;
  if (url?.protocol !== 'http:' && url?.protocol !== 'https:') throw fetchFailed('the redirect has no HTTP URL');
  // The instance sees its own address in the Host header, and may build the location from that.
  if (url.origin === new URL(response.url).origin) url = new URL(`${request.url.origin}${url.pathname}${url.search}`);
  const headers = new Headers(request.init.headers);
  if (url.origin !== request.url.origin) for (const name of CREDENTIAL_HEADERS) headers.delete(name);
  const method = methodOf(request.init);
  const becomesGet = status === 303 ? method !== 'HEAD' : status <= 302 && method === 'POST';
  if (!becomesGet) return { url, init: { ...request.init, headers } };
  for (const name of BODY_HEADERS) headers.delete(name);
  return { url, init: { ...request.init, headers, method: 'GET', body: null } };
}

export function fetchFailed(reason: string): TypeError {
  return new TypeError('fetch failed', { cause: new Error(reason) });
}

function methodOf({ method = 'GET' }: RequestInit): string {
  return String(method).toUpperCase();
}
