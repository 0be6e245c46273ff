import type { EventEmitter } from 'node:events';
import type { GossipEvent, MemberInfo } from '../../protocol/base/types.ts';
import { formatAddress } from '../../util/address.ts';
import { isDeathNotice, type RequestLayer } from '../features/requests.ts';
import { Subscriptions, treeEventOf } from '../features/topics.ts';
import { zoneEventOf } from '../features/zones.ts';
import { toMember } from '../members/member.ts';
import { EventStreams } from './event-streams.ts';
import { type ClusterEventMap, type LayerEvent, messageOf, progressOf, publishProbe } from './events.ts';
import { logConflict, logMember, logZone } from './log-lines.ts';
import { type Logger, silentLogger } from './logger.ts';

/** Notices that come within this time of the first are about the same absence, ms. */
const SAME_ABSENCE_MS = 2000;

/** The parts of a Cluster that get events before its program does. */
export interface Receivers {
  member(member: MemberInfo): void;
  revised(member: MemberInfo): void;
  zone(zone: string, isLost: boolean): void;
  maps(from: string, data: Uint8Array): void;
  leaves(data: Uint8Array): void;
  request(layer: RequestLayer, from: string, data: Uint8Array): void;
}

type Emitter = EventEmitter<ClusterEventMap> & { readonly name: string };

/** Turns the events of the engine into those of a Cluster: for its listeners, its iterators and its log. */
export class Dispatch {
  readonly streams = new EventStreams();
  readonly subscriptions = new Subscriptions();
  isReachable = true;
  readonly #cluster: Emitter;
  readonly #logger: Logger;
  readonly #now: () => number;
  readonly #receivers: Receivers;
  #rejoinedMs = Number.NEGATIVE_INFINITY;

  constructor(cluster: Emitter, logger: Logger, now: () => number, receivers: Receivers) {
    this.#cluster = cluster;
    this.#logger = logger;
    this.#now = now;
    this.#receivers = receivers;
  }

  deliver(event: GossipEvent): void {
    const cluster = this.#cluster;
    const { name } = cluster;
    switch (event.type) {
      case 'done':
      case 'logged':
      case 'layerFault':
      case 'layerStopped':
        return;
      case 'reachability':
        this.isReachable = event.state !== 'unreachable';
        return;
      case 'layer':
        this.#deliverOfLayer(event);
        return;
      case 'revised':
        this.#receivers.revised(event.member);
        return;
      case 'probe':
        publishProbe(name, event.member.name, event.rttMs);
        return;
      case 'message': {
        const message = messageOf(event);
        this.streams.publish(name, { type: 'message', message });
        cluster.emit('message', message);
        return;
      }
      case 'conflict': {
        const conflict = { member: toMember(event.member, name), other: formatAddress(event.other) };
        logConflict(this.#logger, name, conflict);
        this.streams.publish(name, { type: 'conflict', conflict });
        cluster.emit('conflict', conflict);
        return;
      }
      default: {
        this.#receivers.member(event.member);
        // A process with many nodes sees each join once per node, so no object is made when nobody listens.
        const isRecorded = this.#logger !== silentLogger || this.streams.areRead;
        if (!isRecorded && cluster.listenerCount(event.type) === 0) return;
        const member = toMember(event.member, name);
        if (isRecorded) {
          logMember(this.#logger, name, event.type, member);
          this.streams.publish(name, { type: event.type, member });
        }
        cluster.emit(event.type, member);
      }
    }
  }

  #deliverOfLayer({ layer, from, payload: data }: LayerEvent): void {
    const cluster = this.#cluster;
    if (layer === 'broadcast') this.#deliverOfTree(layer, from, data);
    else if (layer === 'topics') {
      const ofTree = treeEventOf(data);
      if (ofTree) this.#deliverOfTree(layer, from, ofTree);
      else this.subscriptions.deliver(from, data);
    } else if (layer === 'maps') this.#receivers.maps(from, data);
    else if (layer === 'leaves') this.#receivers.leaves(data);
    else if (layer === 'zones') {
      const event = zoneEventOf(data);
      this.#receivers.zone(event.zone, event.type === 'zoneUnreachable');
      logZone(this.#logger, cluster.name, event);
      this.streams.publish(cluster.name, event);
      cluster.emit(event.type, event.zone);
    } else if (layer === 'messages' && isDeathNotice(data)) this.#rejoined();
    else if (layer === 'messages') this.#receivers.request(layer, from, data);
    else {
      const message = { layer, from, data };
      this.streams.publish(cluster.name, { type: 'layer', message });
      cluster.emit('layer', message);
    }
  }

  #deliverOfTree(layer: 'broadcast' | 'topics', from: string, data: Uint8Array): void {
    const progress = progressOf(from, data);
    if (!progress) this.#receivers.request(layer, from, data);
    else if (layer === 'broadcast') this.#cluster.emit('progress', progress);
  }

  #rejoined(): void {
    const cluster = this.#cluster;
    if (this.#now() - this.#rejoinedMs < SAME_ABSENCE_MS) return;
    this.#rejoinedMs = this.#now();
    this.#logger.warn({ cluster: cluster.name }, 'this node was declared dead, and is a member again');
    cluster.emit('rejoined');
  }
}
