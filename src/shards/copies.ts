import { bytesOf } from '../util/bytes.ts';
import type { Context } from './context.ts';
import { type Epoch, encodeResult, RESULT, SHARD_CALL_BYTES_MAX } from './messages.ts';
import type { ShardCall, ShardPhase, SingletonOptions } from './types.ts';

/** How long `gain` and `lose` may take, ms. */
export const CALLBACK_MS = 10_000;
/** How long a closing shard waits for its running calls, ms. It is the default timeout of a call. */
export const RUNNING_CALLS_MS = 5000;
/** After abandon(), and after `gain` has failed, the host waits this long before it tries again, ms. */
export const RETRY_MS = 1000;
/** Most characters of an error that are sent to the caller. */
const ERROR_CHARACTERS = 1000;

/** The callbacks of a host. With `isJob`, the promise of `gain` is the running work and not the opening. */
export type Callbacks = Omit<SingletonOptions, 'quorum' | 'gain'> &
  Required<Pick<SingletonOptions, 'gain'>> & { readonly isJob: boolean };

/** The time between one `gain` and its `lose`. */
interface Tenure {
  readonly abort: AbortController;
  value: unknown;
  running: number;
  onIdle: (() => void) | undefined;
  /** `lose` has not waited for the running calls, so their effects may be missing in the state. */
  isCutOff: boolean;
}

/** This host's copy of a shard. */
export class Copy {
  readonly id: number;
  epoch: Epoch;
  phase: ShardPhase;
  /** Only while it is not open. */
  state: Uint8Array | undefined;
  tenure: Tenure | undefined;
  /** The host has lacked its quorum since it got this copy, so only a claim may open it again. */
  isSuspended = false;
  /** A task is working on it. */
  isBusy = false;
  /** `lose` has failed, so the copy goes on without its state. */
  isStateLost = false;
  /** It is not handed over before this time, and not opened before that one. */
  stayUntilMs = 0;
  openAfterMs = 0;

  constructor(id: number, epoch: Epoch, phase: ShardPhase, state: Uint8Array | undefined) {
    this.id = id;
    this.epoch = epoch;
    this.phase = phase;
    this.state = state;
  }
}

/** The copies of a host. Only this class calls the callbacks of the program. */
export class Copies {
  /** No claim begins before this time. */
  claimAfterMs = 0;
  /** The highest generation that this host has seen. */
  generation = 0;
  readonly #context: Context;
  readonly #callbacks: Callbacks;
  readonly #onChange: () => void;
  readonly #copies = new Map<number, Copy>();
  readonly #versions = new Map<number, number>();

  constructor(context: Context, callbacks: Callbacks, onChange: () => void) {
    this.#context = context;
    this.#callbacks = callbacks;
    this.#onChange = onChange;
  }

  get size(): number {
    return this.#copies.size;
  }

  get(id: number): Copy | undefined {
    return this.#copies.get(id);
  }

  all(): Copy[] {
    return [...this.#copies.values()];
  }

  /** False once the copy was removed or replaced. */
  has(copy: Copy): boolean {
    return this.#copies.get(copy.id) === copy;
  }

  /** Two surveys that find the same version know that the shard has not passed through this host. */
  version(id: number): number {
    return this.#versions.get(id) ?? 0;
  }

  /** Adds a copy, in place of one that is not open. */
  put(copy: Copy): void {
    this.#copies.set(copy.id, copy);
    this.generation = Math.max(this.generation, copy.epoch[0]);
    this.#changed(copy.id);
  }

  remove(copy: Copy): void {
    if (!this.has(copy)) return;
    this.#copies.delete(copy.id);
    this.#changed(copy.id);
    copy.tenure?.abort.abort();
  }

  /** Removes a copy whose state goes nowhere. */
  drop(copy: Copy, why: string): void {
    if (!this.has(copy)) return;
    this.remove(copy);
    if (!copy.isStateLost) this.#context.counters.dropped++;
    if (copy.state)
      this.#context.warn('HEARSAY_SHARD_LOST', why, `discarded the state of shard ${copy.id}: ${why}`, { id: copy.id });
  }

  /** Calls `gain`. Resolves with true when the copy is open. Otherwise it is packed, or it was removed. */
  async open(copy: Copy): Promise<boolean> {
    const { gain, lose, isJob } = this.#callbacks;
    const abort = new AbortController();
    const tenure: Tenure = { abort, value: undefined, running: 0, onIdle: undefined, isCutOff: false };
    const abandon = (): void => {
      if (copy.tenure !== tenure || !this.has(copy)) return;
      this.claimAfterMs = this.#context.clock.now() + RETRY_MS;
      this.#context.counters.dropped++;
      this.remove(copy);
    };
    copy.phase = 'opening';
    copy.tenure = tenure;
    let gained: unknown;
    try {
      gained = gain({ id: copy.id, state: copy.state?.slice(), signal: abort.signal, abandon });
      if (isJob) tenure.value = this.#watch(copy, gained, abort.signal, abandon);
      else tenure.value = await this.#within(CALLBACK_MS, gained);
    } catch (error) {
      copy.phase = 'packed';
      copy.tenure = undefined;
      abort.abort();
      if (this.has(copy)) this.#fault(copy, 'gain', error);
      // A `gain` that was only slow still gets its `lose`, to free what it has opened.
      Promise.resolve(gained)
        .then((late) => gained !== undefined && lose?.(late))
        .catch(() => undefined);
      return false;
    }
    if (!this.has(copy)) return false;
    copy.phase = 'open';
    copy.state = undefined;
    copy.isStateLost = false;
    return true;
  }

  /** Admits no more calls, waits for the running ones and calls `lose`. Then the copy is packed. */
  async close(copy: Copy): Promise<void> {
    const tenure = copy.tenure as Tenure;
    copy.phase = 'closing';
    if (tenure.running > 0) {
      const idle = new Promise<void>((resolve) => {
        tenure.onIdle = resolve;
      });
      await this.#within(RUNNING_CALLS_MS, idle).catch((error) => {
        tenure.isCutOff = true;
        this.#fault(copy, 'answer', error);
      });
    }
    tenure.abort.abort();
    if (!this.has(copy)) return;
    try {
      const { lose, isJob } = this.#callbacks;
      copy.state = bytesIn(await this.#within(CALLBACK_MS, isJob ? tenure.value : lose?.(tenure.value)));
    } catch (error) {
      this.#fault(copy, this.#callbacks.isJob ? 'the job' : 'lose', error);
      this.noteStateLost(copy);
    }
    copy.phase = 'packed';
    copy.tenure = undefined;
  }

  noteStateLost(copy: Copy): void {
    copy.state = undefined;
    copy.isStateLost = true;
    this.#context.counters.dropped++;
  }

  /** Runs a call on an open copy. */
  answer(copy: Copy, call: ShardCall, reply: (result: Uint8Array) => void): void {
    const tenure = copy.tenure as Tenure;
    const end = (result: Uint8Array): void => {
      reply(tenure.isCutOff ? encodeResult(RESULT.cutOff, '') : result);
      if (--tenure.running === 0) tenure.onIdle?.();
    };
    tenure.running++;
    this.#context.counters.answered++;
    let answer: unknown;
    try {
      const { answer: run } = this.#callbacks;
      if (!run) throw new Error('the host has no `answer`');
      answer = run(tenure.value, call);
    } catch (error) {
      end(failure(error));
      return;
    }
    if (isThenable(answer)) void Promise.resolve(answer).then(resultOf, failure).then(end);
    else end(resultOf(answer));
  }

  /** The cluster has stopped. */
  stop(): void {
    for (const copy of this.all()) this.remove(copy);
  }

  /** Resolves when a job has ended. One that fails before it is told to end is started again. */
  async #watch(copy: Copy, job: unknown, signal: AbortSignal, abandon: () => void): Promise<void> {
    try {
      await job;
    } catch (error) {
      if (signal.aborted) return;
      this.#fault(copy, 'the job', error);
      abandon();
    }
  }

  #within(limitMs: number, value: unknown): Promise<unknown> {
    if (!isThenable(value)) return Promise.resolve(value);
    return new Promise((resolve, reject) => {
      const giveUp = (): void => reject(new Error(`it has not ended within ${limitMs} ms`));
      const cancel = this.#context.after(limitMs, giveUp, giveUp);
      void Promise.resolve(value).then(resolve, reject).then(cancel);
    });
  }

  #fault({ id }: Copy, callback: string, error: unknown): void {
    const context = this.#context;
    if (context.isStopped) return;
    context.counters.callbackFaults++;
    const message = `${callback} failed for shard ${id}: ${messageOf(error)}`;
    context.warn('HEARSAY_SHARD_FAULT', callback, message, { id, err: error });
  }

  #changed(id: number): void {
    this.#versions.set(id, this.version(id) + 1);
    this.#onChange();
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';
}

/** Throws for anything but bytes, a text or nothing. */
function bytesIn(value: unknown): Uint8Array | undefined {
  if (value === undefined) return undefined;
  if (typeof value === 'string') return bytesOf(value);
  // A copy, because the program may reuse its buffer, and slice() of a Buffer would not copy.
  if (value instanceof Uint8Array) return new Uint8Array(value);
  throw new TypeError(`expected it to return bytes or a text, got ${value === null ? 'null' : typeof value}`);
}

function resultOf(answer: unknown): Uint8Array {
  const data = answer instanceof Uint8Array ? answer : textIn(answer);
  if (data === undefined)
    return failure(`answer: expected bytes, a text or a number, got ${answer === null ? 'null' : typeof answer}`);
  const result = encodeResult(RESULT.answer, data);
  if (result.length - 1 <= SHARD_CALL_BYTES_MAX) return result;
  return failure(`answer: expected at most ${SHARD_CALL_BYTES_MAX} bytes, got ${result.length - 1}`);
}

function textIn(answer: unknown): string | undefined {
  if (answer === undefined) return '';
  return typeof answer === 'string' || typeof answer === 'number' ? String(answer) : undefined;
}

function failure(error: unknown): Uint8Array {
  return encodeResult(RESULT.failed, messageOf(error));
}

function messageOf(error: unknown): string {
  try {
    return String(error instanceof Error ? error.message : error).slice(0, ERROR_CHARACTERS);
  } catch {
    return 'an error that has no text';
  }
}
