import { SERVICE } from '../../../core/calls/request.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { Fifo } from '../../../core/util/fifo.ts';
import { ASKS_MAX, type AskRequest, type AskResult, OUTCOME } from '../../../features/layers/messages/requests.ts';
import { stopped } from '../../bridge/abort.ts';
import { type MemberCalls, prefixed } from './member-calls.ts';

interface Waiter {
  /** Undefined once the wait has ended. */
  enter: (() => void) | undefined;
}

/**
 * Routes the program's ask() calls to named members. A request to a single member travels on the link to that member,
 * which is a persistent connection (see MemberCalls). The request is `requestKind u8 | data`, and the reply is
 * `outcome u8 | data`.
 *
 * A request to several members is queued for the layer `messages` instead. So is a request that could not be sent on
 * the link. That one returns to the link if the link is ready when its turn comes.
 */
export class AskRouter {
  readonly #links: MemberCalls;
  readonly #clock: Clock;
  readonly #askLayer: (request: AskRequest) => Promise<AskResult>;
  /** The requests that wait until fewer than ASKS_MAX are open, the oldest first. */
  readonly #waiting = new Fifo<Waiter>();
  #open = 0;

  constructor(links: MemberCalls, clock: Clock, askLayer: (request: AskRequest) => Promise<AskResult>) {
    this.#links = links;
    this.#clock = clock;
    this.#askLayer = askLayer;
  }

  async ask(request: AskRequest): Promise<AskResult> {
    const { to, requestKind, timeoutMs } = request;
    const name = to[0] as string;
    const endMs = this.#clock.now() + timeoutMs;
    const body = prefixed(requestKind, request.data);
    const data = body.subarray(1);
    const silent = (): AskResult => ({ answers: [], silent: [...new Set(to)] });
    if (to.length !== 1 || !this.#links.mayReach(name)) {
      if (this.#open < ASKS_MAX) this.#open++;
      else if (!(await this.#enter(timeoutMs))) return silent();
      return this.#askInPlace({ to, requestKind, data, timeoutMs });
    }
    const leftMs = (): number => Math.round(endMs - this.#clock.now());
    let hasReturned = false;
    for (let waitMs = timeoutMs; ; waitMs = Math.max(1, leftMs())) {
      const reply = await this.#links.request(name, SERVICE.requests, body, waitMs);
      if (reply instanceof Uint8Array)
        return { answers: [{ name, outcome: reply[0] ?? OUTCOME.error, data: reply.slice(1) }], silent: [] };
      if (this.#links.isStopped) throw stopped();
      if (reply.isSent || !this.#links.mayReach(name) || leftMs() < 1) return silent();
      const mustWait = this.#open >= ASKS_MAX;
      if (!mustWait) this.#open++;
      else if (!(await this.#enter(leftMs()))) return silent();
      // A link that has refused a request is ready too, so each request returns only once.
      if (!mustWait || hasReturned || !this.#links.isReady(name, SERVICE.requests))
        return this.#askInPlace({ to, requestKind, data, timeoutMs: Math.max(1, leftMs()) });
      hasReturned = true;
      this.#leave();
    }
  }

  /** Sends a request through the layer `messages`, and then gives up its place among the ASKS_MAX open ones. */
  async #askInPlace(request: AskRequest): Promise<AskResult> {
    try {
      return await this.#askLayer(request);
    } finally {
      this.#leave();
    }
  }

  /** Passes a place on to the oldest request that still waits. */
  #leave(): void {
    let next = this.#waiting.shift();
    while (next && !next.enter) next = this.#waiting.shift();
    if (next?.enter) next.enter();
    else this.#open--;
  }

  /**
   * Waits until fewer than ASKS_MAX requests are open in the layer. Resolves with true when a finished request passes
   * its place on to this one, and with false after `waitMs`.
   */
  #enter(waitMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (hasPlace: boolean): void => {
        waiter.enter = undefined;
        while (this.#waiting.first && !this.#waiting.first.enter) this.#waiting.shift();
        cancel();
        resolve(hasPlace);
      };
      const waiter: Waiter = { enter: () => end(true) };
      const cancel = this.#clock.after(waitMs, () => end(false));
      this.#waiting.push(waiter);
    });
  }
}
