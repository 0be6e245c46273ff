import { isUint8Array } from 'node:util/types';
import { type Handler, SERVICE } from '../../../core/calls/request.ts';
import type { FeatureEvent } from '../../../core/protocol/built-in.ts';
import { bytesOf, jsonOrNothing, textOf } from '../../../core/util/bytes.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { rethrow } from '../../../core/util/error-helpers.ts';
import { errorMessage } from '../../../core/util/error-message.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { AS_IS, MS } from '../../../core/util/options.ts';
import { Places } from '../../../core/util/places.ts';
import { textOfThrown } from '../../../core/util/thrown-value.ts';
import { callLayer, type LayerCaller } from '../../../features/layers/call.ts';
import { REQUESTS_UNANSWERED_MAX } from '../../../features/layers/messages/answers.ts';
import {
  ASKS_MAX,
  type AskRequest,
  type AskResult,
  OUTCOME,
  REQUEST_BYTES_MAX,
  REQUEST_KIND,
} from '../../../features/layers/messages/requests.ts';
import { parseFrame } from '../../../features/layers/topics/frame.ts';
import { stopped } from '../../bridge/abort.ts';
import {
  dataArgument,
  framedArgument,
  functionArgument,
  msArgument,
  optionsArgument,
  targetsArgument,
  topicArgument,
} from '../../input/arguments.ts';
import { dataProblem } from '../../input/checks.ts';
import type { RunningCalls } from '../shutdown/running-calls.ts';
import { type Combine, type Combined, type CombineOptions, combineArguments, combinedAnswer } from './combined.ts';
import { type MemberCalls, prefixed } from './member-calls.ts';

/** Maximum number of characters of an error that are sent to the asking member. */
const ERROR_CHARACTERS = 1000;
const ASK_TIMEOUT_MS = 5000;
/** Longest request to all members. It has to fit into a packet. */
const ASKED_ALL_BYTES_MAX = 1000;
/** How long a member may take to say why one of its service instances is not healthy, ms. */
const EXPLAIN_TIMEOUT_MS = 5000;

/** A request from ask(), sent by another member's program or by our own. */
export interface Question {
  /** Name of the member that asks. */
  readonly from: string;
  /** The payload of the request. */
  readonly data: Uint8Array;
}

/** Answers a request. If it throws, the asking member finds the message under `errors`. */
export type QuestionHandler = (question: Question) => Answer | Promise<Answer>;
/** What a handler of requests returns. The asking member gets it as bytes, and a number as its decimal text. */
export type Answer = Uint8Array | string | number;

/** An answer in the form in which it is passed to a layer for sending. */
interface Reply {
  /** A value of OUTCOME. */
  readonly outcome: number;
  readonly data: Uint8Array;
}

/** The result of a request to several members. Each member is in exactly one of the four groups. */
export interface Answers {
  /** Answers by the members' names. */
  readonly answers: ReadonlyMap<string, Uint8Array>;
  /** Errors by name: what a member's program threw, or that the request timed out before it was sent. */
  readonly errors: ReadonlyMap<string, string>;
  /** Members that did not answer in time, are dead or have left. */
  readonly silent: readonly string[];
  /** Members that cannot answer: they run memberlist or Serf, or their program has not called answer(). */
  readonly unable: readonly string[];
}

/** The layers that carry requests. `topics` carries the requests that go to all members and have a topic. */
export type RequestLayer = 'messages' | 'broadcast' | 'topics';

export type RequestEvent = Extract<FeatureEvent, { readonly type: 'question' | 'request' }>;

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
class AskRouter {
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

/** Requests and answers between programs, on the application's thread. */
export class Requests {
  readonly #layers: LayerCaller;
  readonly #router: AskRouter;
  readonly #running: RunningCalls;
  /** The handlers, by topic. Requests without a topic go to the handler of ''. */
  readonly #handlers = new Map<string, QuestionHandler>();
  /** Returns the reason why a service instance that runs on this node is not healthy. */
  explainer: ((instance: string) => string) | undefined;
  /** Saves the keys after another member has changed them. */
  keySaver: (() => Promise<void>) | undefined;
  /** Answers an operator's request, given as parsed JSON. Resolves with undefined for an unknown request. */
  operator: ((request: unknown) => Promise<unknown>) | undefined;
  /** Receives a notice of publish(). */
  onRouting: ((from: string, notice: Uint8Array) => boolean) | undefined;
  /** Number of requests that the handler has not answered yet. */
  #open = 0;

  constructor(layers: LayerCaller, links: MemberCalls, clock: Clock, running: RunningCalls) {
    this.#running = running;
    this.#layers = layers;
    this.#router = new AskRouter(links, clock, (request) => callLayer(layers, 'messages', 'ask', request));
  }

  /** Answers a request that has come on a link. */
  readonly handler: Handler = (from, body, reply) => {
    const isOfProgram = body[0] === REQUEST_KIND.program || body[0] === REQUEST_KIND.topic;
    if (!isOfProgram || body.length > 1 + REQUEST_BYTES_MAX) reply(undefined);
    else
      void this.#answer(from, body.slice(1), body[0] === REQUEST_KIND.topic).then(({ outcome, data }) =>
        reply(prefixed(outcome, data)),
      );
  };

  /** Implements Cluster.answer(): validates the arguments, and sets or removes the handler of a topic. */
  setHandler(handler: QuestionHandler | undefined, options: unknown): void {
    const { topic } = optionsArgument(options, { topic: AS_IS });
    const key = topic === undefined ? '' : topicArgument(topic);
    if (functionArgument('handler', handler)) this.#handlers.set(key, handler as QuestionHandler);
    else this.#handlers.delete(key);
  }

  /** Implements both overloads of Cluster.ask(): to a list of members, or to all members. */
  async askAny([first, second, third = {}]: readonly unknown[]): Promise<Answers | Combined[Combine]> {
    if (!Array.isArray(first)) return this.#askAll(dataArgument('question', first), second as CombineOptions);
    const { timeoutMs, topic } = optionsArgument(third, { timeoutMs: MS, topic: AS_IS });
    const waitMs = msArgument('timeoutMs', timeoutMs, ASK_TIMEOUT_MS);
    const requestKind = topic === undefined ? REQUEST_KIND.program : REQUEST_KIND.topic;
    return this.#ask(targetsArgument('members', first), requestKind, framedArgument('data', second, topic), waitMs);
  }

  async #ask(to: readonly string[], requestKind: number, data: Uint8Array, timeoutMs: number): Promise<Answers> {
    if (data.length > REQUEST_BYTES_MAX) {
      throw new HearsayError(
        'ERR_MESSAGE_TOO_LARGE',
        `ask: expected a question of at most ${REQUEST_BYTES_MAX} bytes, got ${data.length}`,
      );
    }
    const result = await this.#router.ask({ to, requestKind, data, timeoutMs });
    const answers = new Map<string, Uint8Array>();
    const errors = new Map<string, string>();
    const unable: string[] = [];
    for (const answer of result.answers) {
      if (answer.outcome === OUTCOME.answer) answers.set(answer.name, answer.data);
      else if (answer.outcome === OUTCOME.unable) unable.push(answer.name);
      else errors.set(answer.name, textOf(answer.data));
    }
    return { answers, errors, silent: result.silent, unable };
  }

  /** Asks all members, which combine their answers on the way back. */
  async #askAll(data: Uint8Array, options: CombineOptions): Promise<Combined[Combine]> {
    const request = combineArguments(data, options);
    const { length } = request.text;
    if (length > ASKED_ALL_BYTES_MAX) {
      throw new HearsayError(
        'ERR_MESSAGE_TOO_LARGE',
        `ask: expected a question to all of at most ${ASKED_ALL_BYTES_MAX} bytes, got ${length}`,
      );
    }
    const { combine, topic } = options;
    const layer = topic === undefined ? 'broadcast' : 'topics';
    return combinedAnswer(combine, await callLayer(this.#layers, layer, 'ask', request));
  }

  /** Asks a member why one of its service instances is not healthy. Rejects with ERR_TIMEOUT. */
  async explain(member: string, instance: string): Promise<string> {
    const request = {
      to: [member],
      requestKind: REQUEST_KIND.services,
      data: bytesOf(instance),
      timeoutMs: EXPLAIN_TIMEOUT_MS,
    };
    const { answers } = await callLayer(this.#layers, 'messages', 'ask', request);
    if (answers[0]) return textOf(answers[0].data);
    throw new HearsayError('ERR_TIMEOUT', `${member} did not answer within ${EXPLAIN_TIMEOUT_MS} ms`);
  }

  /** Sends a ClusterAdmin request to members. A member that does not know this kind of request answers undefined. */
  async askOperator(to: readonly string[], body: object, timeoutMs: number): Promise<Map<string, unknown>> {
    const request = { to, requestKind: REQUEST_KIND.operator, data: bytesOf(JSON.stringify(body)), timeoutMs };
    const { answers } = await callLayer(this.#layers, 'messages', 'ask', request);
    return new Map(
      answers.map(({ name, outcome, data }) => [name, outcome === OUTCOME.answer ? jsonOrNothing(data) : undefined]),
    );
  }

  async receive(layer: RequestLayer, from: string, request: RequestEvent, body: Uint8Array): Promise<void> {
    const { id } = request;
    const { outcome, data } = await (request.type === 'question'
      ? this.#answer(from, body, request.hasTopic)
      : this.#reply(from, request.requestKind, body));
    // The call rejects if this node is stopping. Ignore that, because the answer no longer matters then.
    await callLayer(this.#layers, layer, 'answer', { to: from, id, outcome, data }).catch(() => undefined);
  }

  #reply(from: string, requestKind: number, asked: Uint8Array): Reply | Promise<Reply> {
    if (requestKind === REQUEST_KIND.routing) {
      const isTaken = this.onRouting?.(from, asked) === true;
      return { outcome: OUTCOME.answer, data: Uint8Array.of(Number(isTaken)) };
    }
    if (requestKind === REQUEST_KIND.keys) return this.#saveKeys();
    return requestKind === REQUEST_KIND.operator ? this.#answerOperator(asked) : this.#explain(requestKind, asked);
  }

  async #saveKeys(): Promise<Reply> {
    try {
      await this.#running.watch(this.keySaver?.(), 'listener', 'keys', rethrow);
      return { outcome: OUTCOME.answer, data: new Uint8Array(0) };
    } catch (error) {
      return failed(`cannot save its keys: ${errorMessage(error)}`);
    }
  }

  #explain(requestKind: number | undefined, instance: Uint8Array): Reply {
    if (requestKind !== REQUEST_KIND.services || !this.explainer)
      return { outcome: OUTCOME.unable, data: bytesOf('it answers no such questions') };
    return { outcome: OUTCOME.answer, data: bytesOf(this.explainer(textOf(instance))) };
  }

  async #answerOperator(data: Uint8Array): Promise<Reply> {
    const answer = await this.operator?.(jsonOrNothing(data)).catch(() => undefined);
    if (answer === undefined) return { outcome: OUTCOME.unable, data: bytesOf('it answers no such questions') };
    return { outcome: OUTCOME.answer, data: bytesOf(JSON.stringify(answer)) };
  }

  async #answer(from: string, asked: Uint8Array, hasTopic: boolean): Promise<Reply> {
    const frame = hasTopic ? parseFrame(asked) : { topic: '', data: asked };
    const handler = frame && this.#handlers.get(frame.topic);
    if (!frame || !handler) return { outcome: OUTCOME.unable, data: bytesOf('its program answers no questions') };
    // Limit the open requests here too. The engine has its own limit, but stops counting a request once the asker has
    // given up. If the handler never answers, such requests would pile up here without bound.
    if (this.#open >= REQUESTS_UNANSWERED_MAX)
      return failed(`${REQUESTS_UNANSWERED_MAX} questions wait for this member's program`);
    this.#open++;
    try {
      const result = handler({ from, data: frame.data });
      // If the result is already bytes, do not await it, so that it is copied at once. During an await, the handler
      // could run for the next request and overwrite the buffer that it has returned.
      const isDone = typeof result !== 'object' || isUint8Array(result);
      const given = isDone ? result : await this.#running.watch(result, 'answer() handler', frame.topic, rethrow);
      const answer = typeof given === 'number' ? String(given) : given;
      const problem = dataProblem('answer', answer);
      if (problem !== undefined) return failed(problem);
      const data = typeof answer === 'string' ? bytesOf(answer) : new Uint8Array(answer as Uint8Array);
      if (data.length <= REQUEST_BYTES_MAX) return { outcome: OUTCOME.answer, data };
      return failed(`answer: expected at most ${REQUEST_BYTES_MAX} bytes, got ${data.length}`);
    } catch (error) {
      return failed(textOfThrown(error));
    } finally {
      this.#open--;
    }
  }
}

function failed(why: string): Reply {
  return { outcome: OUTCOME.error, data: bytesOf(why.slice(0, ERROR_CHARACTERS)) };
}
