/** `hearsay/socket.io`: a Socket.IO adapter without a broker (docs/recipes.md). */
import type { Adapter } from 'socket.io-adapter';
import { unknownKeys } from '../../core/util/misspelling.ts';
import { sharedState } from '../../core/util/shared-state.ts';
import { type Cluster, HearsayError, type Logger } from '../../index.ts';
import { HearsayAdapter, type Namespace } from './adapter.ts';
import { Bus } from './bus.ts';

/** Options of the Socket.IO adapter. */
export interface AdapterOptions {
  /** Servers with the same topic share their rooms. Default 'socket.io'. */
  readonly topic?: string | undefined;
  /**
   * 'publish' sends each event at once, and only to members with a server. 'broadcast', the default, sends it to
   * all members. Servers with either setting work together.
   */
  readonly via?: 'broadcast' | 'publish' | undefined;
  /** Receives the warning HEARSAY_SOCKET_IO. Default: the warning is emitted as a process warning. */
  readonly logger?: Pick<Logger, 'warn'> | undefined;
}

/** The open buses of each cluster, by topic, and the Socket.IO server that each belongs to. */
const buses = sharedState(
  'buses',
  () => new WeakMap<Cluster, Map<string, { readonly server: object; readonly bus: Bus }>>(),
);

/**
 * Connects the Socket.IO servers of a cluster: `io.adapter(createAdapter(cluster))`. Throws
 * ERR_ARGUMENT_INVALID.
 */
export function createAdapter(cluster: Cluster, options: AdapterOptions = {}): (namespace: object) => Adapter {
  if (typeof cluster?.subscribe !== 'function')
    throw invalid('cluster: expected a member, from `await Cluster.start()`');
  const { topic = 'socket.io', via = 'broadcast', logger } = options;
  const problems = unknownKeys('', options as Record<string, unknown>, ['topic', 'via', 'logger']);
  if (via !== 'broadcast' && via !== 'publish') problems.push(`via: expected 'broadcast' or 'publish'`);
  if (logger !== undefined && typeof logger?.warn !== 'function')
    problems.push('logger: expected an object with warn()');
  if (problems.length > 0) throw invalid(problems.join('; '));
  const byTopic = buses.get(cluster) ?? new Map<string, { readonly server: object; readonly bus: Bus }>();
  buses.set(cluster, byTopic);

  // A function declaration, because Socket.IO calls adapterOf() with `new`, which an arrow function does not allow.
  function adapterOf(given: object): Adapter {
    const namespace = given as Namespace;
    const { server } = namespace;
    const before = byTopic.get(topic);
    before?.bus.finishCloses(before.server === server ? namespace.name : undefined);
    const open = byTopic.get(topic) ?? {
      server,
      bus: new Bus(cluster, { topic, via, logger }, () => byTopic.delete(topic)),
    };
    // Refuse a second server with this topic. A member does not receive its own broadcasts, so two servers on one
    // member would not hear each other.
    if (open.server !== server)
      throw invalid(
        `topic: another Socket.IO server of this member uses ${JSON.stringify(topic)}; choose another topic`,
      );
    byTopic.set(topic, open);
    return new HearsayAdapter(namespace, open.bus);
  }
  return adapterOf;
}

function invalid(message: string): HearsayError {
  return new HearsayError('ERR_ARGUMENT_INVALID', `createAdapter: ${message}`);
}
