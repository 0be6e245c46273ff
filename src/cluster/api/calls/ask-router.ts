import { SERVICE } from '../../../core/calls/request.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { ASKS_MAX, type AskRequest, type AskResult, OUTCOME } from '../../../features/layers/messages/requests.ts';
import { stopped } from '../../bridge/abort.ts';
import { type MemberCalls, prefixed } from './member-calls.ts';

/**
 * Routes the program's ask() calls to named members. A request to a single member travels on the link to that member,
 * which is a persistent connection (see MemberCalls). The request is `requestKind u8 | data`, and the reply is
 * `outcome u8 | data`.
 *
 * A request to several members is queued for the layer `messages` instead. So is a request that could not be sent on
 * the link.
 */
export class AskRouter {
  readonly #links: MemberCalls;
  readonly #clock: Clock;
  readonly #askLayer: (request: AskRequest) => Promise<AskResult>;
  /** The wake-up callbacks of requests that wait until fewer than ASKS_MAX are open, the oldest first. */
  readonly #waiting = new Set<() => void>();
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
    if (to.length !== 1 || !this.#links.mayReach(name))
      return this.#queue({ to, requestKind, data }, timeoutMs, () => timeoutMs);
    const reply = await this.#links.request(name, SERVICE.requests, body, timeoutMs);
    if (reply instanceof Uint8Array)
      return { answers: [{ name, outcome: reply[0] ?? OUTCOME.error, data: reply.slice(1) }], silent: [] };
    if (this.#links.isStopped) throw stopped();
    const leftMs = (): number => Math.round(endMs - this.#clock.now());
    if (reply.isSent || !this.#links.mayReach(name) || leftMs() < 1) return { answers: [], silent: to };
    return this.#queue({ to, requestKind, data }, leftMs(), () => Math.max(1, leftMs()));
  }

  /**
   * Sends a request through the layer `messages`. If ASKS_MAX requests are already open, it first waits up to `waitMs`
   * for one to finish. It then waits up to `timeoutMs()` for the replies.
   */
  async #queue(request: Omit<AskRequest, 'timeoutMs'>, waitMs: number, timeoutMs: () => number): Promise<AskResult> {
    if (this.#open < ASKS_MAX) this.#open++;
    else if (!(await this.#enter(waitMs))) return { answers: [], silent: [...new Set(request.to)] };
    try {
      return await this.#askLayer({ ...request, timeoutMs: timeoutMs() });
    } finally {
      const [next] = this.#waiting;
      if (next) next();
      else this.#open--;
    }
  }

  /**
   * Waits until fewer than ASKS_MAX requests are open in the layer. Resolves with true when a finished request passes
   * its place on to this one, and with false after `waitMs`.
   */
  #enter(waitMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (hasPlace: boolean): void => {
        this.#waiting.delete(enter);
        cancel();
        resolve(hasPlace);
      };
      const enter = (): void => end(true);
      const cancel = this.#clock.after(waitMs, () => end(false));
      this.#waiting.add(enter);
    });
  }
}
