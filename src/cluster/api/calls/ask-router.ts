import { SERVICE } from '../../../core/calls/request.ts';
import { bytesOf } from '../../../core/util/bytes.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { Places } from '../../../core/util/places.ts';
import { ASKS_MAX, type AskRequest, type AskResult, OUTCOME } from '../../../features/layers/messages/requests.ts';
import { stopped } from '../../bridge/abort.ts';
import { type MemberCalls, prefixed } from './member-calls.ts';

/** A request to more members than this never takes links, because it would open too many. */
export const ASKED_ON_LINKS_MAX = 64;
const UNSENT = bytesOf('the request was not sent: too many others were open until its timeout');

/**
 * Routes the program's ask() calls to named members. A request to a single member travels on the link to that member,
 * which is a persistent connection (see MemberCalls). The request is `requestKind u8 | data`, and the reply is
 * `outcome u8 | data`. If it cannot be sent there, it queues for the layer `messages`, and returns to the link if that
 * is ready when its turn comes.
 *
 * A request to several members takes the layer. While that is full, it takes the link to each member, and waits only
 * for the requests to the same member.
 */
export class AskRouter {
  readonly #links: MemberCalls;
  readonly #clock: Clock;
  readonly #askLayer: (request: AskRequest) => Promise<AskResult>;
  readonly #inLayer: Places;
  /** For each member, limits how many requests to several members are open on its link at once. */
  readonly #onLink = new Map<string, Places>();

  constructor(links: MemberCalls, clock: Clock, askLayer: (request: AskRequest) => Promise<AskResult>) {
    this.#links = links;
    this.#clock = clock;
    this.#askLayer = askLayer;
    this.#inLayer = new Places(clock, ASKS_MAX);
  }

  async ask({ to, requestKind, timeoutMs, data: given }: AskRequest): Promise<AskResult> {
    const body = prefixed(requestKind, given);
    if (to.length === 1 && this.#links.mayReach(to[0] as string))
      return this.#askLink(to[0] as string, body, timeoutMs);
    if (this.#inLayer.take()) return this.#askInPlace(to, body, timeoutMs);
    const names = [...new Set(to)];
    const linked = names.length <= ASKED_ON_LINKS_MAX ? names.filter((name) => this.#links.mayReach(name)) : [];
    const others = names.filter((name) => !linked.includes(name));
    const parts = linked.map((name) => this.#queueForLink(name, body, timeoutMs));
    if (others.length > 0) parts.push(this.#queueForLayer(others, body, timeoutMs));
    const results = await Promise.all(parts);
    return { answers: results.flatMap(({ answers }) => answers), silent: results.flatMap(({ silent }) => silent) };
  }

  async #queueForLayer(to: readonly string[], body: Uint8Array, timeoutMs: number): Promise<AskResult> {
    return (await this.#inLayer.wait(timeoutMs)) ? this.#askInPlace(to, body, timeoutMs) : unsent(to);
  }

  async #queueForLink(name: string, body: Uint8Array, timeoutMs: number): Promise<AskResult> {
    const places = this.#onLink.get(name) ?? new Places(this.#clock, ASKS_MAX);
    this.#onLink.set(name, places);
    if (!places.take() && !(await places.wait(timeoutMs))) return unsent([name]);
    try {
      return await this.#askLink(name, body, timeoutMs);
    } finally {
      places.leave();
      if (places.isUnused) this.#onLink.delete(name);
    }
  }

  async #askLink(name: string, body: Uint8Array, timeoutMs: number): Promise<AskResult> {
    const endMs = this.#clock.now() + timeoutMs;
    const leftMs = (): number => Math.round(endMs - this.#clock.now());
    let hasReturned = false;
    for (let waitMs = timeoutMs; ; waitMs = Math.max(1, leftMs())) {
      const reply = await this.#links.request(name, SERVICE.requests, body, waitMs);
      if (reply instanceof Uint8Array)
        return { answers: [{ name, outcome: reply[0] ?? OUTCOME.error, data: reply.slice(1) }], silent: [] };
      if (this.#links.isStopped) throw stopped();
      if (reply.isSent || !this.#links.mayReach(name) || leftMs() < 1) break;
      const mustWait = !this.#inLayer.take();
      if (mustWait && !(await this.#inLayer.wait(leftMs()))) break;
      // Return to the link only once. It may count as ready and still refuse the request, which would then loop.
      if (!mustWait || hasReturned || !this.#links.isReady(name, SERVICE.requests))
        return this.#askInPlace([name], body, Math.max(1, leftMs()));
      hasReturned = true;
      this.#inLayer.leave();
    }
    return { answers: [], silent: [name] };
  }

  /** Sends a request through the layer `messages`, and then gives up its place there. */
  #askInPlace(to: readonly string[], body: Uint8Array, timeoutMs: number): Promise<AskResult> {
    const request = { to, requestKind: body[0] as number, data: body.subarray(1), timeoutMs };
    return this.#askLayer(request).finally(this.#inLayer.leave);
  }
}

function unsent(to: readonly string[]): AskResult {
  return { answers: to.map((name) => ({ name, outcome: OUTCOME.error, data: UNSENT })), silent: [] };
}
