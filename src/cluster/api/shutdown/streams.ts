// Connections that never finish by themselves: WebSockets and event streams. Their clients reconnect.
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { type DrainLimits, SILENCE_MS } from './budget.ts';
import { sentHeadOf, type WebSocketLike, webSocketOf } from './internals.ts';
import type { Traffic } from './traffic.ts';

/** How often a shutdown looks at the connections, for each thousand of them, ms. The limit keeps its deadlines. */
const SWEEP_MS = 25;
const SWEEP_MAX_MS = 250;
/** The time for the closing handshake of a WebSocket, ms. */
const HANDSHAKE_MS = 1000;
const GOING_AWAY = 1001;
const EVENT_STREAM = /^text\/event-stream/i;
const NAMES_MAX = 5;

export interface Stream {
  readonly name: string;
  readonly traffic: Pick<Traffic, 'silentMs' | 'isUnanswered' | 'askedAgoMs'>;
  /** True if it is the answer to a request, and not a feed. */
  readonly isAnswer?: boolean;
  deadlines(limits: DrainLimits, elapsedMs: number): readonly [silenceMs: number, openMs: number];
  end(): void;
}

/**
 * Calls `sweep` again and again, and returns a function that ends this. After a long pause, `elapsedMs` runs ahead, so
 * that a deadline is met early rather than late.
 */
export function keepSweeping(
  countConnections: () => number,
  sweep: (elapsedMs: number, pauseMs: number) => void,
): () => void {
  const beganMs = performance.now();
  let timer: NodeJS.Timeout;
  const plan = (): void => {
    const pauseMs = Math.min(SWEEP_MAX_MS, SWEEP_MS * Math.max(1, Math.ceil(countConnections() / 1000)));
    timer = setTimeout(() => {
      plan();
      sweep(performance.now() - beganMs + pauseMs - SWEEP_MS, pauseMs);
    }, pauseMs).unref();
  };
  plan();
  return () => clearTimeout(timer);
}

/** Ends the streams that are silent or have reached their limit. Returns the names of the latter. */
export function endStreams(streams: readonly Stream[], limits: DrainLimits, elapsedMs: number): string[] {
  return streams.flatMap(({ name, traffic, deadlines, end }) => {
    const [silenceMs, openMs] = deadlines(limits, elapsedMs);
    const isSilent = traffic.silentMs >= silenceMs;
    if (!isSilent && elapsedMs < openMs) return [];
    end();
    return isSilent ? [] : name;
  });
}

export function webSocketStream(
  traffic: Stream['traffic'],
  socket: Socket | undefined,
  webSocket: WebSocketLike | undefined = socket && webSocketOf(socket),
): Stream {
  const end = (): void => {
    // On a socket of another library, we cannot know where a frame ends.
    if (webSocket) webSocket.close(GOING_AWAY);
    else socket?.on('error', () => {}).end();
    setTimeout(() => socket?.destroy(), HANDSHAKE_MS).unref();
  };
  // What the server sends long after the client's last message is a feed, and no answer.
  const deadlines: Stream['deadlines'] = ({ webSocketMs }) => [
    traffic.isUnanswered ? webSocketMs : SILENCE_MS,
    traffic.askedAgoMs < webSocketMs ? webSocketMs : Math.min(webSocketMs, SILENCE_MS),
  ];
  return { name: 'WebSocket', traffic, deadlines, end };
}

/** Undefined for an ordinary response, which the client needs whole. */
export function responseStream(traffic: Stream['traffic'], response: ServerResponse): Stream | undefined {
  const { req: request } = response;
  if (response.writableEnded) return undefined;
  if (isSocketIoPoll(request))
    return {
      name: nameOf(request),
      traffic,
      deadlines: ({ webSocketMs }) => [SILENCE_MS, webSocketMs],
      end: () => response.destroy(),
    };
  if (!response.headersSent) return undefined;
  const type = response.getHeader('content-type') ?? /^content-type: *(.*)/im.exec(sentHeadOf(response))?.[1];
  return EVENT_STREAM.test(String(type)) ? eventStream(traffic, request, response) : undefined;
}

export function http2Stream(
  traffic: Stream['traffic'],
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
): Stream | undefined {
  if (stream.writableEnded || !EVENT_STREAM.test(String(stream.sentHeaders?.['content-type']))) return undefined;
  return eventStream(traffic, { method: headers[':method'], url: headers[':path'] }, stream);
}

type RequestLine = Pick<IncomingMessage, 'method' | 'url'>;

function eventStream(traffic: Stream['traffic'], request: RequestLine, body: NodeJS.WritableStream): Stream {
  // An event stream may end after any event. The program's next write to it must not crash the process.
  const end = (): void => void body.on('error', () => {}).end();
  // A client reopens the stream of a GET, but not that of a POST. So silence does not end the latter.
  const isAnswer = request.method !== 'GET';
  const deadlines: Stream['deadlines'] = ({ silentEventStreamMs, eventStreamMs }, elapsedMs) => [
    !isAnswer && elapsedMs >= silentEventStreamMs ? SILENCE_MS : Number.POSITIVE_INFINITY,
    eventStreamMs,
  ];
  return { name: nameOf(request), traffic, isAnswer, deadlines, end };
}

function isSocketIoPoll({ method, url = '' }: RequestLine): boolean {
  return method === 'GET' && /[?&]EIO=\d/.test(url) && /[?&]transport=polling/.test(url) && /[?&]sid=/.test(url);
}

/** A query may hold a secret. */
export function nameOf({ method, url }: RequestLine): string {
  return `${method} ${url?.split('?')[0]}`;
}

/** For a warning. */
export function describeConnections(count: number, names: readonly string[]): string {
  const named = [...new Set(names)].slice(0, NAMES_MAX).join(', ');
  return `${count} open connection${count === 1 ? '' : 's'}${named && `: ${named}`}`;
}
