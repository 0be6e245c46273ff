import { type IncomingMessage, request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import type { CheckWay } from '../services/definition.ts';
import { type CheckResult, OUTPUT_BYTES } from './result.ts';
import { shownUrl, tlsOptions } from './target.ts';

type HttpWay = Extract<CheckWay, { readonly type: 'http' }>;

const REDIRECTS_MAX = 10;

/** 2xx is passing, 429 is a warning, and everything else critical, as in Consul. */
export async function checkHttp(way: HttpWay, signal: AbortSignal): Promise<CheckResult> {
  let [step, url] = [way, new URL(way.url)];
  let response = await ask(step, url, signal);
  for (let i = 0; i < REDIRECTS_MAX && way.followsRedirects; i++) {
    const { location } = response.headers;
    const status = response.statusCode as number;
    if (location === undefined || status < 301 || status > 308 || !URL.canParse(location, url.href)) break;
    response.destroy();
    const next = new URL(location, url);
    [step, url] = [redirected(step, status, url, next), next];
    response = await ask(step, url, signal);
  }
  const { statusCode = 0, statusMessage = '' } = response;
  const status = statusCode >= 200 && statusCode < 300 ? 'passing' : statusCode === 429 ? 'warning' : 'critical';
  const text = await beginningOf(response);
  const output = `HTTP ${way.method} ${shownUrl(way.url)}: ${statusCode} ${statusMessage} Output: ${text}`;
  return { status, output: output.slice(0, OUTPUT_BYTES) };
}

/**
 * Returns the request that follows a redirect. The rules are those of Go's client. Only 307 and 308 repeat the method
 * and the body. A redirect to another host drops the Host header and the credentials.
 */
function redirected(way: HttpWay, status: number, from: URL, to: URL): HttpWay {
  const isKept = (name: string): boolean =>
    /^host$/i.test(name)
      ? from.host === to.host
      : !/^(authorization|cookie)$/i.test(name) || from.hostname === to.hostname;
  const headers = Object.fromEntries(Object.entries(way.headers).filter(([name]) => isKept(name)));
  return status >= 307
    ? { ...way, headers }
    : { ...way, headers, body: '', method: way.method === 'HEAD' ? 'HEAD' : 'GET' };
}

function ask(way: HttpWay, url: URL, signal: AbortSignal): Promise<IncomingMessage> {
  const { method, body } = way;
  // Handle two headers separately: Node does not accept a list for Host, and does not set Content-Length for the body
  // of a GET.
  const { host: [host] = [], 'content-length': _, ...given } = plainHeaders(way.headers);
  const headers = {
    'user-agent': 'hearsay health check',
    accept: 'text/plain, text/*, */*',
    ...given,
    ...(host === undefined ? {} : { host }),
    ...(body === '' ? {} : { 'content-length': Buffer.byteLength(body) }),
  };
  // Each check opens its own connection, because accepting connections is part of being healthy.
  const options = { method, signal, headers, agent: false };
  return new Promise((resolve, reject) => {
    const sent =
      url.protocol === 'https:'
        ? requestHttps(url.href, { ...tlsOptions(url.hostname.replace(/^\[|\]$/g, ''), way), ...options })
        : requestHttp(url.href, options);
    sent.on('response', resolve).on('error', reject).end(body);
  });
}

function plainHeaders(headers: HttpWay['headers']): Record<string, string[]> {
  return Object.fromEntries(Object.entries(headers).map(([name, values]) => [name.toLowerCase(), [...values]]));
}

/**
 * Reads only the beginning of a response's body, because some bodies never end. The HTTP status alone decides the
 * check's result, so a body that is slow or breaks off is no failure.
 */
async function beginningOf(response: IncomingMessage): Promise<string> {
  const pieces: Uint8Array[] = [];
  let length = 0;
  try {
    for await (const piece of response) {
      pieces.push(piece as Uint8Array);
      length += (piece as Uint8Array).length;
      if (length >= OUTPUT_BYTES) break;
    }
  } catch {
    pieces.push(Buffer.from(' (the body did not end)'));
  }
  return Buffer.concat(pieces).subarray(0, OUTPUT_BYTES).toString('utf8');
}
