import { callLayer } from '../../layers/call.ts';
import type { LeafAnswer } from '../../layers/leaves/index.ts';
import { OUTCOME } from '../../layers/leaves/message.ts';
import type { Registry } from '../../registry/registry.ts';
import { bytesOf } from '../../util/bytes.ts';
import { HearsayError } from '../../util/errors.ts';
import { encodeMixed, type LeafRequest, parseMixed } from '../leaf/request.ts';
import { LeafServices } from './leaf-services.ts';
import type { ClusterMap } from './map.ts';
import type { ClusterNode } from './node.ts';
import { SERVICES_MAP } from './registry-port.ts';
import type { Answers } from './requests.ts';

/** The size limit of the map entries in one answer to a leaf. Each character of a key counts as one byte. */
export const ENTRIES_BYTES_MAX = 1024 * 1024;

interface RequestTarget extends ClusterNode {
  registry(): Registry;
  ask(members: readonly string[], data: Uint8Array, options: { readonly timeoutMs: number }): Promise<Answers>;
}

/** Returns the named map if leaves may use it. */
type Lend = (name: string) => Promise<ClusterMap | undefined>;

/** Handles requests from the leaves attached to this member: for maps, for services, or to other members. */
export class LeafRequestHandler {
  readonly #cluster: RequestTarget;
  readonly #lend: Lend;
  readonly #services: LeafServices;

  constructor(cluster: RequestTarget, lend: Lend) {
    this.#cluster = cluster;
    this.#lend = lend;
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
      case 'get': {
        const value = (await this.#map(request.map)).get(request.key);
        return encodeMixed(value !== undefined, ...(value ? [value] : []));
      }
      case 'set': {
        const { map, key, ttlMs } = request;
        (await this.#map(map)).set(key, bytes, ttlMs === undefined ? {} : { ttlMs });
        return encodeMixed(true);
      }
      case 'delete':
        return encodeMixed((await this.#map(request.map)).delete(request.key));
      case 'entries':
        return entriesOf(await this.#map(request.map), request.prefix);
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

  async #map(name: string): Promise<ClusterMap> {
    const map = await this.#lend(name);
    if (map) return map;
    const text = `map: no member that ${JSON.stringify(this.#cluster.name)} knows has a map ${JSON.stringify(name)}; open it on a member with cluster.map()`;
    throw new HearsayError('ERR_MAP_UNAVAILABLE', text);
  }

  async #registry(): Promise<Registry> {
    const opened = this.#cluster.registry();
    await this.#lend(SERVICES_MAP);
    return opened;
  }
}

function entriesOf(map: ClusterMap, prefix: string): Uint8Array {
  const lengths: [key: string, length: number][] = [];
  const values: Uint8Array[] = [];
  let left = ENTRIES_BYTES_MAX;
  for (const [key, value] of map.entries({ prefix })) {
    left -= key.length + value.length;
    if (left < 0) {
      const text = `entries: expected at most ${ENTRIES_BYTES_MAX} bytes, and there are more; ask for a longer prefix`;
      throw new HearsayError('ERR_MESSAGE_TOO_LARGE', text);
    }
    lengths.push([key, value.length]);
    values.push(value);
  }
  return encodeMixed(lengths, ...values);
}
