import { isUtf8 } from 'node:buffer';
import { topicArgument } from '../../cluster/input/arguments.ts';
import { EventBuffer } from '../../core/util/event-buffer.ts';
import type { Cluster, TopicGap, TopicMessage } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import { HttpError, json, jsonLines, type Route } from '../http/port.ts';
import { refusing } from './actions.ts';

/** What may wait for a slow reader of a topic. Beyond either limit, the oldest messages are dropped. */
const MESSAGES_MAX = 16_384;
const BYTES_MAX = 4 * 1024 * 1024;

/** A line of `GET /v1/hearsay/topic`. */
export type TopicLine =
  | { readonly kind: 'listening' }
  | { readonly kind: 'gap'; readonly reason: TopicGap['reason'] }
  | { readonly kind: 'dropped'; readonly count: number }
  | {
      readonly kind: 'message';
      /** Milliseconds since 1970. */
      readonly at: number;
      readonly from: string;
      readonly topic?: string;
      readonly encoding: 'utf8' | 'base64';
      readonly data: string;
    };

export function programRoutes({ cluster, catalog, programs }: AgentContext): readonly Route[] {
  return [
    {
      method: 'GET',
      path: '/v1/hearsay/programs',
      access: 'read',
      summary: 'Asks up to 256 members for their version, backend and warnings, and lists the busiest topics and jobs.',
      handle: async () => json(await programs.read()),
    },
    {
      method: 'GET',
      path: '/v1/hearsay/programs/:name',
      access: 'read',
      summary: 'Asks one member for its version, backend, warnings, topics, calls and jobs. null: it gives no report.',
      handle: ({ params: { name = '' } }) =>
        refusing(async () => {
          if (!catalog.failed.member(name)) throw new HttpError(404, `There is no member ${JSON.stringify(name)}.`);
          const reports = await cluster.admin.programs([name]);
          return json(reports.get(name) ?? null);
        }),
    },
    {
      method: 'GET',
      path: '/v1/hearsay/topic',
      access: 'read',
      summary: 'Subscribes to a topic, and streams its messages.',
      query: {
        name: 'The topic.',
        prefix: 'Follow all topics that begin with the name. Each message then has a `topic`.',
      },
      handle: ({ caller: { signal }, query }) =>
        refusing(async () => {
          const topic = query.get('name') ?? '';
          return jsonLines(topicLines(cluster, topicArgument(topic), query.has('prefix'), signal));
        }),
    },
  ];
}

async function* topicLines(
  cluster: Cluster,
  topic: string,
  prefix: boolean,
  signal: AbortSignal,
): AsyncGenerator<TopicLine> {
  if (signal.aborted) return;
  const unsubscribe = cluster.subscribe(topic, (message) => lines.push(lineOf(message, prefix)), {
    prefix,
    onGap: ({ reason }) => lines.push({ kind: 'gap', reason }),
  });
  const bytesOf = (line: TopicLine): number => (line.kind === 'message' ? line.data.length : 0);
  const lines = new EventBuffer<TopicLine>(MESSAGES_MAX, unsubscribe, bytesOf, BYTES_MAX);
  signal.addEventListener('abort', () => lines.close(), { once: true });
  yield { kind: 'listening' };
  for await (const line of lines) {
    const count = lines.dropped;
    lines.dropped = 0;
    if (count > 0) yield { kind: 'dropped', count };
    yield line;
  }
}

function lineOf({ from, topic, data }: TopicMessage, namesTopic: boolean): TopicLine {
  const encoding = isUtf8(data) ? 'utf8' : 'base64';
  return {
    kind: 'message',
    at: Date.now(),
    from,
    ...(namesTopic && { topic }),
    encoding,
    data: Buffer.from(data).toString(encoding),
  };
}

export function shardsRoute({ shards, programs }: AgentContext): Route {
  return {
    method: 'GET',
    path: '/v1/hearsay/shards',
    access: 'read',
    summary: 'Lists shards and singletons: which host has what, what is moving, and how many calls fail.',
    handle: async () => {
      const all = await shards.survey();
      if (all.length > 0) await programs.read();
      return json(all.map((status) => programs.withActivity(status)));
    },
  };
}
