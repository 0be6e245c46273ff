import { isUint8Array } from 'node:util/types';
import type { Handler } from '../../../core/calls/request.ts';
import type { FeatureEvent } from '../../../core/protocol/built-in.ts';
import { bytesOf, textOf } from '../../../core/util/bytes.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { rethrow } from '../../../core/util/error-helpers.ts';
import { errorMessage } from '../../../core/util/error-message.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { AS_IS, MS } from '../../../core/util/options.ts';
import { textOfThrown } from '../../../core/util/thrown-value.ts';
import { callLayer, type LayerCaller } from '../../../features/layers/call.ts';
import { REQUESTS_UNANSWERED_MAX } from '../../../features/layers/messages/answers.ts';
import { OUTCOME, REQUEST_BYTES_MAX, REQUEST_KIND } from '../../../features/layers/messages/requests.ts';
import { parseFrame } from '../../../features/layers/topics/frame.ts';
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
import { AskRouter } from './ask-router.ts';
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
      answers.map(({ name, outcome, data }) => [name, outcome === OUTCOME.answer ? jsonOf(data) : undefined]),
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
      await this.keySaver?.();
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
    const answer = await this.operator?.(jsonOf(data)).catch(() => undefined);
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

function jsonOf(data: Uint8Array): unknown {
  try {
    return JSON.parse(textOf(data));
  } catch {
    return undefined;
  }
}

function failed(why: string): Reply {
  return { outcome: OUTCOME.error, data: bytesOf(why.slice(0, ERROR_CHARACTERS)) };
}
