import type { EventEmitter } from 'node:events';
import { isBatchEvent, isFeatureEvent, splitBatch } from '../../core/protocol/base/events.ts';
import type { GossipEvent, MemberEventName, MemberInfo, ProtocolEvent } from '../../core/protocol/base/types.ts';
import type { FeatureEvent, MapEvent } from '../../core/protocol/built-in.ts';
import { formatAddress } from '../../core/util/address.ts';
import type { WarningCode } from '../../core/util/errors.ts';
import { BATCH_ENTRY_BYTES, countEntries, endOfEntry } from '../../core/wire/batch.ts';
import { STATUS } from '../../core/wire/constants.ts';
import type { RequestEvent, RequestLayer } from '../api/calls/requests.ts';
import type { ListenerCalls } from '../api/topics/listener-calls.ts';
import type { Subscriptions } from '../api/topics/topics.ts';
import { checkEventNames } from '../input/mistakes.ts';
import { type Member, toMember } from '../members/member.ts';
import { MemberRow } from '../members/member-row.ts';
import { EventStreams } from './event-streams.ts';
import { CLUSTER_EVENTS, type ClusterEventMap, messageOf, publishProbe } from './events.ts';
import { HeldEvents } from './held-events.ts';
import { logConflict, logMember, logZone } from './log-lines.ts';
import { type Logger, silentLogger } from './logger.ts';

/**
 * Several members may notify this node that they had declared it dead. Notices within this time of the first one cause
 * only one 'rejoined' event, ms.
 */
const SAME_ABSENCE_MS = 2000;

/** The parts of a Cluster that get events before its program does. */
export interface Receivers {
  subscriptions(): Subscriptions;
  warn(code: WarningCode, fields: object, message: string): void;
  member(member: MemberInfo): void;
  /** Called before the listeners get the member's 'leave' or 'dead'. */
  gone(member: string): void;
  revised(member: MemberInfo): void;
  zone(zone: string, isLost: boolean): void;
  maps(event: MapEvent, from: string, payload: Uint8Array): void;
  leaves(id: number, body: Uint8Array): void;
  request(layer: RequestLayer, from: string, request: RequestEvent, body: Uint8Array): void;
}

export type Emitter = EventEmitter<ClusterEventMap> & { readonly name: string };

const STATUS_AT = { alive: STATUS.alive, suspect: STATUS.suspect, dead: STATUS.dead, leave: STATUS.left } as const;

/** A batch of broadcasts with topics. It is queued once for each message, so that a message needs no event of its own. */
export class TopicBatch {
  readonly type = 'topicBatch';
  readonly from: string;
  readonly #batch: Uint8Array;
  #at = 0;

  constructor(from: string, batch: Uint8Array) {
    this.from = from;
    this.#batch = batch;
  }

  deliverNext(subscriptions: Subscriptions): void {
    const start = this.#at + BATCH_ENTRY_BYTES;
    this.#at = endOfEntry(this.#batch, this.#at);
    subscriptions.deliver(this.from, 'broadcast', this.#batch, start, this.#at);
  }
}

/** The same events, with one entry for each message of a batch. */
export function perMessage(events: readonly GossipEvent[]): readonly (GossipEvent | TopicBatch)[] {
  if (!events.some(isBatchEvent)) return events;
  const all: (GossipEvent | TopicBatch)[] = [];
  for (const event of events) {
    if (!isBatchEvent(event)) all.push(event);
    else if (event.type !== 'topic') all.push(...splitBatch(event));
    else
      all.push(...new Array<TopicBatch>(countEntries(event.payload)).fill(new TopicBatch(event.from, event.payload)));
  }
  return all;
}

/**
 * Returns the member as it was at the time of an event. The member table merges a whole batch of updates before it
 * reports their events. So an event's row may already show a later change of the same member; that change is reported
 * by a later event.
 */
export function memberAt(type: MemberEventName, row: MemberInfo): MemberInfo {
  const living = row.status === STATUS.suspect ? STATUS.suspect : STATUS.alive;
  const status = type in STATUS_AT ? STATUS_AT[type as keyof typeof STATUS_AT] : living;
  const stalled = type === 'stall' || (type !== 'resume' && row.stalled);
  if (status === row.status && stalled === row.stalled) return row;
  return { ...(row instanceof MemberRow ? row.toInfo() : row), status, stalled };
}

/** Turns the events of the engine into those of a Cluster: for its listeners, its iterators and its log. */
export class Dispatch {
  readonly streams = new EventStreams();
  readonly held = new HeldEvents();
  isReachable = true;
  readonly #cluster: Emitter;
  readonly #listeners: ListenerCalls;
  readonly #logger: Logger;
  readonly #now: () => number;
  readonly #receivers: Receivers;
  #rejoinedMs = Number.NEGATIVE_INFINITY;

  constructor(cluster: Emitter, listeners: ListenerCalls, logger: Logger, now: () => number, receivers: Receivers) {
    this.#cluster = cluster;
    this.#listeners = listeners;
    this.#logger = logger;
    this.#now = now;
    this.#receivers = receivers;
    checkEventNames('a cluster', cluster, CLUSTER_EVENTS);
  }

  deliver(event: GossipEvent | TopicBatch): void {
    if (event.type === 'topicBatch') event.deliverNext(this.#receivers.subscriptions());
    else if (isFeatureEvent(event)) this.#deliverFeature(event);
    else this.#deliverEvent(event);
  }

  #deliverEvent(event: ProtocolEvent): void {
    const cluster = this.#cluster;
    const { name } = cluster;
    switch (event.type) {
      case 'done':
      case 'logged':
      case 'layerFault':
      case 'layerStopped':
      case 'unreached':
        return;
      case 'reachability':
        this.isReachable = event.state !== 'unreachable';
        return;
      case 'layer': {
        const message = { layer: event.layer, from: event.from, data: event.payload };
        this.streams.publish(name, { type: 'layer', message });
        this.#tell('layer', message);
        return;
      }
      case 'revised':
        this.#receivers.revised(event.member);
        return;
      case 'probe':
        publishProbe(name, event.member.name, event.rttMs);
        return;
      case 'message': {
        const message = messageOf(event);
        this.streams.publish(name, { type: 'message', message });
        this.#tell('message', message);
        return;
      }
      case 'conflict': {
        const conflict = { member: toMember(event.member, name), other: formatAddress(event.other) };
        logConflict(this.#logger, name, conflict);
        this.streams.publish(name, { type: 'conflict', conflict });
        this.#tell('conflict', conflict);
        return;
      }
      default: {
        this.#receivers.member(event.member);
        // Create no event object when nobody listens. This matters in a process with many nodes, which sees each join
        // once per node.
        const isRecorded = this.#logger !== silentLogger || this.streams.areRead;
        if (!isRecorded && cluster.listenerCount(event.type) === 0) return;
        const member = toMember(memberAt(event.type, event.member), name);
        const { type } = event;
        if (isRecorded) logMember(this.#logger, name, type, member);
        if (type === 'dead' || type === 'leave') this.#receivers.gone(member.name);
        if (this.held.isEmpty || !this.held.has(member.name)) this.#emit(type, member);
        else this.held.add(member.name, { type, emit: () => this.#emit(type, member) });
      }
    }
  }

  #emit(type: MemberEventName, member: Member): void {
    if (this.streams.areRead) this.streams.publish(this.#cluster.name, { type, member });
    this.#tell(type, member);
  }

  #tell<K extends keyof ClusterEventMap>(type: K, ...args: ClusterEventMap[K]): void {
    this.#listeners.emit(this.#cluster, type, ...args);
  }

  #deliverFeature(feature: FeatureEvent): void {
    const cluster = this.#cluster;
    const { layer, from, payload } = feature;
    switch (feature.type) {
      case 'topic':
        this.#receivers.subscriptions().deliver(from, feature.via, payload);
        return;
      case 'gap':
        this.#receivers.subscriptions().deliverGap(feature.reason);
        return;
      case 'cannotForward':
        this.#receivers.warn(
          'HEARSAY_CANNOT_FORWARD',
          { member: from },
          `this node cannot pass broadcasts on to ${JSON.stringify(from)}; allow TCP between the two`,
        );
        return;
      case 'hold':
        this.held.add(from, feature.lane);
        return;
      case 'release':
        this.held.release(from, feature.lane);
        return;
      case 'progress':
        this.#tell('progress', { from, done: feature.done, size: feature.size });
        return;
      case 'question':
      case 'request':
        this.#receivers.request(layer as RequestLayer, from, feature, payload);
        return;
      case 'leafRequest':
        this.#receivers.leaves(feature.id, payload);
        return;
      case 'rejoined':
        this.#rejoined();
        return;
      case 'zone': {
        const event = { type: feature.isLost ? 'zoneUnreachable' : 'zoneReachable', zone: feature.zone } as const;
        this.#receivers.zone(feature.zone, feature.isLost);
        logZone(this.#logger, cluster.name, event);
        this.streams.publish(cluster.name, event);
        this.#tell(event.type, event.zone);
        return;
      }
      default:
        this.#receivers.maps(feature, from, payload);
    }
  }

  #rejoined(): void {
    const cluster = this.#cluster;
    if (this.#now() - this.#rejoinedMs < SAME_ABSENCE_MS) return;
    this.#rejoinedMs = this.#now();
    this.#logger.warn({ cluster: cluster.name }, 'this node was declared dead, and is a member again');
    this.#tell('rejoined');
  }
}
