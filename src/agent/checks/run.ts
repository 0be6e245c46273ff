import { type IncomingMessage, request as requestHttp } from 'node:http';
import { connect as connectHttp2, constants } from 'node:http2';
import { request as requestHttps } from 'node:https';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { runScript } from '../../cluster/seeds/run-script.ts';
import { formatHostPort } from '../../core/util/address.ts';
import type { CheckWay } from '../services/definition.ts';
import { type CheckResult, OUTPUT_BYTES } from './result.ts';
import { shownUrl, targetOf, tlsOptions } from './target.ts';

/** The kinds of checks that the agent runs itself. */
export type ActiveWay = Exclude<CheckWay, { readonly type: 'ttl' | 'alias' | 'fixed' }>;

type HttpWay = Extract<CheckWay, { readonly type: 'http' }>;

const REDIRECTS_MAX = 10;

/** Answers of the health protocol of gRPC (grpc/health/v1/health.proto). */
const STATUSES = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN'];
const SERVING = 1;
const ANSWER_BYTES = 1024;

/** Runs a gRPC health check against `host:port/service`. If no service is named, it checks the whole server. */
async function checkGrpc(way: Extract<CheckWay, { readonly type: 'grpc' }>, signal: AbortSignal): Promise<CheckResult> {
  const { address, usesTls } = way;
  const slash = address.indexOf('/');
  const [authority, service] = slash < 0 ? [address, ''] : [address.slice(0, slash), address.slice(slash + 1)];
  const { host, port } = targetOf(authority);
  const session = connectHttp2(`${usesTls ? 'https' : 'http'}://${formatHostPort(host, port)}`, tlsOptions(host, way));
  const abort = (): void => session.destroy(new Error('no answer'));
  signal.addEventListener('abort', abort, { once: true });
  try {
    const status = await new Promise<number>((resolve, reject) => {
      session.on('error', reject);
      const stream = session.request({
        [constants.HTTP2_HEADER_METHOD]: 'POST',
        [constants.HTTP2_HEADER_PATH]: '/grpc.health.v1.Health/Check',
        'content-type': 'application/grpc',
        te: 'trailers',
      });
      let answer = Buffer.alloc(0);
      let [code, message]: [unknown, unknown] = [undefined, undefined];
      const read = (headers: Readonly<Record<string, unknown>>): void => {
        code = headers['grpc-status'] ?? code;
        message = headers['grpc-message'] ?? message;
      };
      stream.on('response', read).on('trailers', read).on('error', reject);
      stream.on('data', (piece: Buffer) => {
        answer = Buffer.concat([answer, piece]);
        if (answer.length > ANSWER_BYTES) stream.destroy(new Error('the answer is too long'));
      });
      stream.on('end', () => {
        if (Number(code ?? 0) === 0 && answer.length >= 5) resolve(statusIn(answer.subarray(5)));
        else reject(new Error(`gRPC status ${String(code)} ${String(message ?? '')}`.trim()));
      });
      stream.end(checkRequest(service));
    });
    const output = `gRPC check ${address}: ${STATUSES[status] ?? status}`;
    return { status: status === SERVING ? 'passing' : 'critical', output };
  } finally {
    signal.removeEventListener('abort', abort);
    session.destroy();
  }
}

/** A length-prefixed protobuf message whose field 1 is the service's name. */
function checkRequest(service: string): Buffer {
  const name = Buffer.from(service);
  const length = name.length < 128 ? [name.length] : [(name.length & 127) | 128, name.length >> 7];
  const message = name.length === 0 ? Buffer.alloc(0) : Buffer.concat([Buffer.from([0x0a, ...length]), name]);
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

/** Reads the status from a health response. It is protobuf field 1, a small integer, and is omitted when it is 0. */
function statusIn(message: Uint8Array): number {
  return message[0] === 0x08 ? (message[1] as number) : 0;
}

/** 2xx is passing, 429 is a warning, and everything else critical, as in Consul. */
async function checkHttp(way: HttpWay, signal: AbortSignal): Promise<CheckResult> {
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

/** Runs a check once. It never rejects, and it ends soon after `timeoutMs` whatever the checked service does. */
export async function runCheck(way: ActiveWay, timeoutMs: number, signal: AbortSignal): Promise<CheckResult> {
  if (way.type === 'script') return checkScript(way.args, timeoutMs, signal);
  try {
    if (way.type === 'http') return await checkHttp(way, signal);
    if (way.type === 'grpc') return await checkGrpc(way, signal);
    await checkTcp(way, signal);
    return { status: 'passing', output: `TCP connect ${way.address}: Success` };
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    const why = signal.aborted ? `no answer within ${timeoutMs / 1000} s` : message || code || String(error);
    return { status: 'critical', output: why.slice(0, OUTPUT_BYTES) };
  }
}

async function checkScript(args: readonly string[], timeoutMs: number, signal: AbortSignal): Promise<CheckResult> {
  const { code, problem, stdout, stderr } = await runScript(args, { timeoutMs, signal, outputBytes: OUTPUT_BYTES });
  const output = `${stdout}${stderr}` || problem || '';
  const status = code === 0 ? 'passing' : code === 1 ? 'warning' : 'critical';
  return { status, output: (code === null ? `${problem}\n${output}` : output).slice(0, OUTPUT_BYTES) };
}

function checkTcp(way: Extract<ActiveWay, { type: 'tcp' }>, signal: AbortSignal): Promise<void> {
  const { usesTls } = way;
  const { host, port } = targetOf(way.address);
  return new Promise((resolve, reject) => {
    const socket = usesTls ? connectTls({ host, port, ...tlsOptions(host, way) }) : connect({ host, port });
    const finish = (error?: Error): void => {
      signal.removeEventListener('abort', abort);
      socket.destroy();
      if (error) reject(error);
      else resolve();
    };
    const abort = (): void => finish(new Error('no answer'));
    signal.addEventListener('abort', abort, { once: true });
    socket.on('error', finish);
    socket.once(usesTls ? 'secureConnect' : 'connect', () => finish());
  });
}
