import { bytesOf } from '../../../core/util/bytes.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { callLayer } from '../../../features/layers/call.ts';
import type { Asker, LeafAnswer } from '../../../features/layers/leaves/index.ts';
import { OUTCOME } from '../../../features/layers/leaves/message.ts';
import { INSTANCES_MAX, keyOf } from '../../../features/registry/record.ts';
import type { Registration } from '../../../features/registry/registration.ts';
import type { Registry } from '../../../features/registry/registry.ts';
import { invalidValue } from '../../input/describe.ts';
import { encodeMixed, type LeafRequest, type LeafService, parseMixed } from '../../leaf/request.ts';
import { isMapRequest, type MapRequest } from '../maps/map-requests.ts';
import type { ClusterOffers } from '../maps/offers-port.ts';
import type { ClusterNode } from '../node.ts';
import type { LeafFeeds } from '../topics/leaf-feeds.ts';
import type { Answers } from './requests.ts';

export interface RequestTarget extends ClusterNode {
  registry(): Registry;
  offers(): ClusterOffers;
  requestMap(request: MapRequest, value: Uint8Array): Promise<Uint8Array>;
  ask(members: readonly string[], data: Uint8Array, options: { readonly timeoutMs: number }): Promise<Answers>;
}

/** Maximum number of services that one leaf may offer. */
export const LEAF_SERVICES_MAX = 16;
/** Maximum number of services of all leaves together. It leaves room for the services of this member's own program. */
export const ALL_LEAVES_SERVICES_MAX = INSTANCES_MAX / 2;
/**
 * The pattern that a leaf's service names must match. Only hearsay's agent may announce names outside this pattern,
 * because programs written for Consul use such names.
 */
const NAME = /^[a-z0-9](?:[\w.-]{0,61}[a-z0-9])?$/i;

/**
 * The services of the leaves that are attached to this member. This member announces each leaf's services, and
 * withdraws them when that leaf has gone.
 */
export class LeafServices {
  /** The registrations, keyed by the leaf's session and then by the service's key. */
  readonly #offers = new Map<number, Map<string, Promise<Registration>>>();
  readonly #whenGone: (session: number) => Promise<unknown>;

  constructor(whenGone: (session: number) => Promise<unknown>) {
    this.#whenGone = whenGone;
  }

  /** Announces a service, or what has changed about it. */
  async offer(
    { session, name, host }: Asker,
    { service, status, reason }: Extract<LeafRequest, { readonly do: 'offer' }>,
    registry: Registry,
  ): Promise<void> {
    if (!NAME.test(service.name))
      throw refused(invalidValue('name', service.name, '1 to 63 letters, digits, hyphens, underscores and dots'));
    const own = this.#of(session);
    const announcement = { ...service, id: name, host: service.host ?? host };
    const key = keyOf(announcement);
    // A draining instance is first announced as critical. With a better status, callers could pick it in the moment
    // between the announcement and the drain.
    const said = status === 'draining' ? 'critical' : status;
    const known = own.get(key);
    if (known) (await known).replace(announcement);
    else {
      if (own.size >= LEAF_SERVICES_MAX) throw refused(`a leaf may offer ${LEAF_SERVICES_MAX} services`);
      if (this.#size >= ALL_LEAVES_SERVICES_MAX)
        throw refused(
          `the core member announces ${ALL_LEAVES_SERVICES_MAX} services of leaves already; use more members`,
        );
      // A leaf may attach again before we hear that its previous session has ended. The service is then still
      // registered under that previous session, so close the old registration first.
      void registry.own.find((other) => other.key === key)?.close();
      own.set(key, registry.announce(announcement, said));
    }
    try {
      const registration = (await own.get(key)) as Registration;
      registration.set(said, reason);
      if (status === 'draining') await registration.drain();
    } catch (error) {
      own.delete(key);
      throw error;
    }
  }

  async withdraw({ session, name }: Asker, service: Pick<LeafService, 'name' | 'port'>): Promise<void> {
    const own = this.#offers.get(session);
    const key = keyOf({ ...service, id: name });
    const registration = own?.get(key);
    own?.delete(key);
    await (await registration)?.close();
  }

  get #size(): number {
    let size = 0;
    for (const own of this.#offers.values()) size += own.size;
    return size;
  }

  #of(session: number): Map<string, Promise<Registration>> {
    const known = this.#offers.get(session);
    if (known) return known;
    const own = new Map<string, Promise<Registration>>();
    this.#offers.set(session, own);
    const end = (): void => {
      this.#offers.delete(session);
      for (const offer of own.values())
        offer.then(
          (registration) => registration.close(),
          () => {},
        );
    };
    this.#whenGone(session).then(end, end);
    return own;
  }
}

function refused(why: string): HearsayError {
  return new HearsayError('ERR_ARGUMENT_INVALID', `register: ${why}`);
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
