import { bytesOf } from '../../../core/util/bytes.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { callLayer } from '../../../features/layers/call.ts';
import type { LeafAnswer } from '../../../features/layers/leaves/index.ts';
import { OUTCOME } from '../../../features/layers/leaves/message.ts';
import type { Registry } from '../../../features/registry/registry.ts';
import { encodeMixed, type LeafRequest, parseMixed } from '../../leaf/request.ts';
import { isMapRequest, type MapRequest } from '../maps/map-requests.ts';
import type { ClusterOffers } from '../maps/offers-port.ts';
import type { ClusterNode } from '../node.ts';
import type { LeafFeeds } from '../topics/leaf-feeds.ts';
import { LeafServices } from './leaf-services.ts';
import type { Answers } from './requests.ts';

export interface RequestTarget extends ClusterNode {
  registry(): Registry;
  offers(): ClusterOffers;
  requestMap(request: MapRequest, value: Uint8Array): Promise<Uint8Array>;
  ask(members: readonly string[], data: Uint8Array, options: { readonly timeoutMs: number }): Promise<Answers>;
}

/** Handles requests from the leaves attached to this member: for maps, for services, or to other members. */
export class LeafRequestHandler {
  readonly #cluster: RequestTarget;
  readonly #feeds: () => LeafFeeds;
  readonly #services: LeafServices;

  constructor(cluster: RequestTarget, feeds: () => LeafFeeds) {
    this.#feeds = feeds;
    this.#cluster = cluster;
    this.#services = new LeafServices((session) => callLayer(cluster, 'leaves', 'gone', session));
  }

  /** Answers a request, which comes as an event of the layer `leaves`. */
  async answer(requestId: number, body: Uint8Array): Promise<void> {
    const answer: LeafAnswer = await this.#answerTo(requestId, body).then(
      (data) => ({ requestId, outcome: OUTCOME.done, data }),
      (error: unknown) => {
        const code = error instanceof HearsayError ? error.code : 'ERR_ARGUMENT_INVALID';
        return { requestId, outcome: OUTCOME.failed, data: bytesOf(`${code} ${(error as Error).message}`) };
      },
    );
    // Ignore a failure to send the answer: it means that the node is stopping, and the answer is no longer needed.
    await callLayer(this.#cluster, 'leaves', 'answer', answer).catch(() => undefined);
  }

  async #answerTo(number: number, data: Uint8Array): Promise<Uint8Array> {
    const { head, bytes } = parseMixed(data);
    const request = head as LeafRequest;
    switch (request.do) {
      case 'get':
      case 'set':
      case 'delete':
      case 'entries':
        if (!isMapRequest(head)) throw new HearsayError('ERR_ARGUMENT_INVALID', 'map: expected texts as name and key');
        return this.#cluster.requestMap(request, bytes);
      case 'services':
        return encodeMixed((await this.#registry()).names);
      case 'instances': {
        const { service, tag } = request;
        return encodeMixed((await this.#registry()).instances(service, tag === undefined ? {} : { tag }));
      }
      case 'offer':
      case 'withdraw': {
        const asker = await callLayer(this.#cluster, 'leaves', 'asker', number);
        if (asker === undefined) return encodeMixed(false);
        if (request.do === 'offer') await this.#services.offer(asker, request, await this.#registry());
        else await this.#services.withdraw(asker, request.service);
        return encodeMixed(true);
      }
      case 'subscribe':
      case 'poll':
      case 'flush':
      case 'confirmed':
      case 'publish': {
        const asker = await callLayer(this.#cluster, 'leaves', 'asker', number);
        return asker ? this.#feeds().answer(asker, request, bytes) : encodeMixed(false);
      }
      case 'ask': {
        const { members, timeoutMs } = request;
        const { answers, errors, silent, unable } = await this.#cluster.ask(members, bytes, { timeoutMs });
        const lengths = [...answers].map(([name, { length }]) => [name, length]);
        return encodeMixed({ lengths, errors: [...errors], silent, unable }, ...answers.values());
      }
      default:
        throw new HearsayError('ERR_ARGUMENT_INVALID', `${this.#cluster.name} knows no such question of a leaf`);
    }
  }

  async #registry(): Promise<Registry> {
    const opened = this.#cluster.registry();
    await this.#cluster.offers().map?.synced();
    return opened;
  }
}
