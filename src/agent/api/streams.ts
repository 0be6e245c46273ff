import { formatHostPort } from '../../core/util/address.ts';
import { EventBuffer } from '../../core/util/event-buffer.ts';
import type { ClusterEvent } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import { choiceOf, isOn, jsonLines, type Route } from '../http/port.ts';
import { LOG_LEVELS, type LogLevel, type LogLine, readableLine } from '../log.ts';
import { EVENT_KINDS } from '../view/events.ts';
import type { LiveEventKind } from '../view/messages.ts';
import { instanceText } from '../view/text.ts';
import { type StateName, stateOf } from './member-shape.ts';

/** Maximum number of lines that wait for a slow reader. Beyond that, the oldest are dropped. */
const LINES_MAX = 1024;
const TEXT = { 'content-type': 'text/plain; charset=utf-8' };

/** A line of `GET /v1/hearsay/events`. */
export interface EventLine {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly kind: LiveEventKind | 'listening';
  /** The member that the event is about. For a message event, the sender. */
  readonly name: string;
  readonly address: string;
  readonly state?: StateName;
  readonly tags?: Readonly<Record<string, string>>;
  /** For a message event, the message's text. For a check event, the checked instance as `name:port`. */
  readonly text?: string;
}

/** The events that are streamed. Zone events are only logged, and layer events are meant for programs. */
type StreamedEvent = Exclude<ClusterEvent, { type: 'layer' } | { zone: string }>;

/** Streaming routes: they send one JSON value per line until the client disconnects. */
export function streamRoutes({ cluster, catalog, log }: AgentContext): readonly Route[] {
  return [
    {
      method: 'GET',
      path: '/v1/hearsay/events',
      access: 'read',
      summary: 'Streams member events, check events and messages of programs.',
      handle: ({ caller: { signal } }) => jsonLines(eventLines({ cluster, catalog }, signal)),
    },
    {
      method: 'GET',
      path: '/v1/agent/monitor',
      access: 'read',
      summary: 'Streams the log, starting with its latest lines.',
      query: {
        loglevel: 'debug, info, warn or error. Default info, whatever the agent itself prints.',
        logjson: 'Each line is JSON.',
      },
      handle: ({ caller: { signal }, query }) => {
        const lines = logLines(log, choiceOf(query, 'loglevel', LOG_LEVELS) ?? 'info', signal);
        return isOn(query, 'logjson') ? jsonLines(lines) : { status: 200, headers: TEXT, body: readableLines(lines) };
      },
    },
  ];
}

async function* eventLines(
  { cluster, catalog }: Pick<AgentContext, 'cluster' | 'catalog'>,
  signal: AbortSignal,
): AsyncGenerator<EventLine> {
  const lines = new EventBuffer<EventLine>(LINES_MAX, () => undefined);
  const forget = catalog.health.follow((instance) => {
    const { member: name, ownStatus: kind, host, port } = instance;
    lines.push({ at: Date.now(), kind, name, address: formatHostPort(host, port), text: instanceText(instance) });
  });
  // This ends when the client disconnects or the cluster stops.
  const followMembers = async (): Promise<void> => {
    for await (const event of cluster.events({ signal })) {
      if (event.type !== 'layer' && !('zone' in event))
        lines.push({ at: Date.now(), kind: EVENT_KINDS[event.type], ...detailsOf(event) });
    }
  };
  const end = (): void => {
    forget();
    lines.close();
  };
  followMembers().then(end, end);
  // Tell the client that the subscription is active. If it fetches the member list after receiving this 'listening'
  // event, it misses no change.
  yield { at: Date.now(), kind: 'listening', name: cluster.name, address: cluster.self.address };
  yield* lines;
}

function detailsOf(event: StreamedEvent): Omit<EventLine, 'at' | 'kind'> {
  if (event.type === 'message') {
    const { from, address, data } = event.message;
    return { name: from, address, text: Buffer.from(data).toString() };
  }
  if (event.type === 'conflict') return { name: event.conflict.member.name, address: event.conflict.other };
  const { member } = event;
  return { name: member.name, address: member.address, state: stateOf(member), tags: member.tags };
}

function logLines(log: AgentContext['log'], level: LogLevel, signal: AbortSignal): AsyncIterable<LogLine> {
  const lines = new EventBuffer<LogLine>(LINES_MAX, () => forget());
  for (const line of log.recent(level)) lines.push(line);
  const forget = log.follow(level, (line) => lines.push(line));
  signal.addEventListener('abort', () => lines.close(), { once: true });
  return lines;
}

async function* readableLines(lines: AsyncIterable<LogLine>): AsyncGenerator<string> {
  for await (const line of lines) yield `${readableLine(line)}\n`;
}
