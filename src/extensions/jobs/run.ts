import { toJson } from '../../core/util/json-text.ts';
import { encodeThrown, textOfThrown } from '../../features/shards/remote-error.ts';
import type { JobContext, JobHandler } from './types.ts';
import { ENDING, type Encoded, encodeResult } from './wire.ts';

/** The context of one run of a job. Its signal is created on demand, because that costs more than an empty job. */
export class Run implements JobContext {
  readonly id: string;
  readonly attempt: number;
  declare readonly signal: AbortSignal;
  #controller: AbortController | undefined;

  /** The getter is an own property, so that `{ ...context }` has the signal. */
  static readonly #SIGNAL: PropertyDescriptor = {
    enumerable: true,
    get(this: Run): AbortSignal {
      this.#controller ??= new AbortController();
      return this.#controller.signal;
    },
  };

  constructor(id: string, attempt: number) {
    this.id = id;
    this.attempt = attempt;
    Object.defineProperty(this, 'signal', Run.#SIGNAL);
  }

  /** Static, so that a handler does not find it in its context. */
  static abort(run: Run): void {
    run.#controller ??= new AbortController();
    run.#controller.abort();
  }
}

/** Calls the handler, and resolves with what its caller is told. It never rejects. */
export async function outcomeOf(
  handler: JobHandler<unknown, unknown>,
  serial: number,
  job: unknown,
  run: Run,
): Promise<Encoded> {
  let hasThrown = false;
  let value: unknown;
  try {
    value = await handler(job, run);
  } catch (error) {
    hasThrown = true;
    value = error;
  }
  try {
    if (hasThrown) return encodeResult(serial, ENDING.threw, encodeThrown(value));
    return encodeResult(serial, ENDING.returned, value === undefined ? undefined : toJson(value, 'result'));
  } catch (error) {
    return encodeResult(serial, ENDING.unsendable, JSON.stringify(textOfThrown(error)));
  }
}
