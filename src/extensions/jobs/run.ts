import { toJson } from '../../core/util/json-text.ts';
import { textOfThrown } from '../../core/util/thrown-value.ts';
import { encodeThrown } from '../../features/shards/remote-error.ts';
import type { JobContext, JobHandler } from './types.ts';
import { type Encoded, encodeNews, NEWS } from './wire.ts';

/** The context of one run of a job. Its signal is created on demand, because that costs more than an empty job. */
export class Run implements JobContext {
  readonly id: string;
  readonly attempt: number;
  readonly progress: (value: unknown) => void;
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

  constructor(id: string, attempt: number, progress: (value: unknown) => void) {
    this.id = id;
    this.attempt = attempt;
    this.progress = progress;
    Object.defineProperty(this, 'signal', Run.#SIGNAL);
  }

  /** Static, so that a handler does not find it in its context. */
  static abort(runs: Iterable<Run | undefined>, why: string): void {
    let reason: DOMException | undefined;
    for (const run of runs) {
      if (!run) continue;
      reason ??= new DOMException(`this attempt of the job was aborted, because ${why}`, 'AbortError');
      run.#controller ??= new AbortController();
      run.#controller.abort(reason);
    }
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
    if (hasThrown) return encodeNews(serial, NEWS.threw, encodeThrown(value));
    return encodeNews(serial, NEWS.returned, value === undefined ? undefined : toJson(value, 'result'));
  } catch (error) {
    return encodeNews(serial, NEWS.unsendable, JSON.stringify(textOfThrown(error)));
  }
}
