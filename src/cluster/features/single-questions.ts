import { SERVICE } from '../../calls/request.ts';
import { ASKS_MAX, type AskRequest, type AskResult, OUTCOME } from '../../layers/messages/questions.ts';
import type { Clock } from '../../util/clock.ts';
import { stopped } from '../link/abort.ts';
import { type MemberCalls, prefixed } from './member-calls.ts';

/**
 * Questions to one member. They travel on the link as `about u8 | data`; the reply is `outcome u8 | data`.
 * One that the link has not taken goes to the layer `messages`, which takes only so many at a time.
 */
export class SingleQuestions {
  readonly #links: MemberCalls;
  readonly #clock: Clock;
  readonly #askLayer: (request: AskRequest) => Promise<AskResult>;
  /** Questions that wait for the layer, the oldest first. */
  readonly #waiting = new Set<() => void>();
  #open = 0;

  constructor(links: MemberCalls, clock: Clock, askLayer: (request: AskRequest) => Promise<AskResult>) {
    this.#links = links;
    this.#clock = clock;
    this.#askLayer = askLayer;
  }

  async ask(request: AskRequest): Promise<AskResult> {
    const { to, about, timeoutMs } = request;
    const name = to[0] as string;
    if (!this.#links.mayReach(name)) return this.#askLayer(request);
    const endMs = this.#clock.now() + timeoutMs;
    const body = prefixed(about, request.data);
    const reply = await this.#links.request(name, SERVICE.questions, body, timeoutMs);
    if (reply instanceof Uint8Array)
      return { answers: [{ name, outcome: reply[0] ?? OUTCOME.error, data: reply.slice(1) }], silent: [] };
    if (this.#links.isStopped) throw stopped();
    if (reply.isSent || !this.#links.mayReach(name) || !(await this.#enter(endMs))) return { answers: [], silent: to };
    try {
      const leftMs = Math.max(1, Math.round(endMs - this.#clock.now()));
      return await this.#askLayer({ to, about, data: body.subarray(1), timeoutMs: leftMs });
    } finally {
      const [next] = this.#waiting;
      if (next) next();
      else this.#open--;
    }
  }

  /** Waits for a place in the layer. Resolves with false at `endMs`. */
  #enter(endMs: number): Promise<boolean> | boolean {
    const leftMs = endMs - this.#clock.now();
    if (leftMs < 1) return false;
    if (this.#open < ASKS_MAX) {
      this.#open++;
      return true;
    }
    return new Promise((resolve) => {
      const end = (hasPlace: boolean): void => {
        this.#waiting.delete(enter);
        cancel();
        resolve(hasPlace);
      };
      const enter = (): void => end(true);
      const cancel = this.#clock.after(leftMs, () => end(false));
      this.#waiting.add(enter);
    });
  }
}
