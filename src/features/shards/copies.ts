import { ACTOR_HOOKS, type HostHooks, REDIRECT } from '../../core/util/actor-hooks.ts';
import { assert } from '../../core/util/assert.ts';
import { backoffMs } from '../../core/util/backoff.ts';
import { bytesOf } from '../../core/util/bytes.ts';
import type { Resolved } from '../../core/util/options.ts';
import { textOfThrown } from '../../core/util/thrown-value.ts';
import type { Context } from './context.ts';
import { guardSignal } from './guard-signal.ts';
import type { Host, HostsView } from './hosts.ts';
import { type Epoch, extend, type Lineage } from './lineage.ts';
import { Losses } from './losses.ts';
import { encodeResult, type ParsedCall, RESULT, SHARD_CALL_BYTES_MAX } from './messages.ts';
import { fencingToken } from './presence.ts';
import { encodeThrown } from './remote-error.ts';
import type { FencedOptions, ShardConflict, ShardLoss, ShardPhase } from './types.ts';

/** How long `gain`, `lose`, `merge` and `onLoss` may take, ms. */
export const CALLBACK_MS = 10_000;
/** How long a closing shard waits for its running calls, ms. It is the default timeout of a call. */
export const RUNNING_CALLS_MS = 5000;
const WAIT_STEP_MS = 1000;
/** The pause before a host tries a shard again, ms. */
export const RETRY_MS = 1000;
/** The pause after abandon(), or after `gain` has failed. Its limit bounds the outage that outlasts its cause. */
const REOPEN = { firstMs: RETRY_MS, maxMs: 1800 };
/** A failure of a shard starts a new series when the last one is this long ago, ms. */
const SERIES_MS = 20_000;
/** After `gain` has failed this many times in a row, this host counts as failing and leaves shards to other hosts. */
const FAILURES_MAX = 3;
/** A task that has run for this long resets its count of consecutive failures, ms. */
const TASK_WORKED_MS = 300_000;
/** State that has come from a crash does not survive another one within this time, ms. */
const CRASH_MS = 60_000;

/** The callbacks of a host. With `isTask`, the promise of `gain` settles when the task ends, not when the shard opens. */
export type Callbacks = Pick<FencedOptions, 'answer' | 'lose' | 'merge' | 'onLoss'> &
  Resolved<Pick<FencedOptions, 'gain'>> & { readonly isTask: boolean; readonly [ACTOR_HOOKS]?: HostHooks };

/** What copies need from their host. */
export interface CopyPort {
  /** Makes the host reevaluate a shard. */
  onChange(id: number): void;
  /** True while it is possible that another host has claimed the shards that are open here. */
  mayBeReplaced(): boolean;
}

/** Running calls that a closing shard waits for together. */
class CopyBatch {
  running = 0;
  onIdle: (() => void) | undefined;
  /** The wait for these calls has timed out. `lose` runs anyway, so the state may lack their effects. */
  isCutOff = false;
}

/** One open period of a copy, from a `gain` to its `lose`. */
interface Activation {
  readonly abort: AbortController;
  value: unknown;
  /** The batch that new calls join. */
  batch: CopyBatch;
  hasAnswered: boolean;
  isLoseCalled: boolean;
  /**
   * Set while a handoff waits for running calls: the time at which that wait began. Nested calls carry it as their
   * priority (see Nesting).
   */
  priority: number | undefined;
}

/** This host's copy of a shard. */
export class Copy {
  readonly id: number;
  epoch: Epoch;
  lineage: Lineage;
  phase: ShardPhase = 'packed';
  /** The serialized state. It is set only while the copy is not open. */
  state: Uint8Array | undefined;
  activation: Activation | undefined;
  /**
   * True when another host may be serving the shard. The copy's phase is then 'doubt', or will be once it is closed. A
   * copy in doubt answers no calls until it has been compared with the copies of other hosts.
   */
  isSuspended = false;
  /** For a suspended copy: the host on which another copy was found. This copy is sent there for comparison. */
  rival: Host | undefined;
  /**
   * Set if this host has created the copy with no state, because it found no existing copy. `view` has the hosts that
   * it asked, and `at` is the time, ms since 1970.
   */
  creation: { readonly view: HostsView; readonly at: number } | undefined;
  /** True while a task has exclusive access to the copy. */
  isBusy = false;
  /** True when `lose` has failed. The copy still exists, but its state is lost. */
  isStateLost = false;
  /** True while the copy waits for its next attempt to open, after `gain` has failed. */
  isResting = false;
  /** The hosts that have refused to take over this copy. */
  refusedBy: readonly string[] = [];
  /** True during the backoff after a refused handoff. Meanwhile the copy is not offered to other hosts. */
  isStaying = false;
  /** The number of backoffs after refused handoffs so far. Each one doubles the length of the next, up to a limit. */
  stays = 0;
  /** When a process that held this state last crashed. */
  crashedMs = Number.NEGATIVE_INFINITY;

  constructor(id: number, epoch: Epoch, lineage: Lineage, state: Uint8Array | undefined) {
    this.id = id;
    this.epoch = epoch;
    this.lineage = lineage;
    this.state = state;
  }

  /** Ends the suspension (see `isSuspended`) and gives the copy a new epoch, so that it can be opened again. */
  revive(epoch: Epoch): void {
    this.epoch = epoch;
    this.phase = 'packed';
    this.isSuspended = false;
    this.rival = undefined;
  }

  /**
   * True when a call may run now. An open copy admits all calls. A copy that is closing for a handoff admits only
   * nested calls whose `priority`, the start time of a handoff, is not later than its own (see Nesting).
   */
  admits(priority: number | undefined): boolean {
    if (this.isSuspended) return false;
    return this.phase === 'open' || (priority !== undefined && priority <= (this.activation?.priority ?? -1));
  }
}

/** The copies of shards that one host holds. Only this class calls the callbacks of the program. */
export class Copies {
  /** The shards that this host will not claim again until their retry delay has passed. */
  readonly abandoned = new Set<number>();
  /** The number of consecutive failures of the `gain` callback, or of the task that it runs. */
  failures = 0;
  /** The number of `onLoss` callbacks still running. A drain waits for them, because the process may then exit. */
  pendingLosses = 0;
  readonly losses: Losses;
  readonly onChange: CopyPort['onChange'];
  readonly #context: Context;
  readonly #callbacks: Callbacks;
  readonly #mayBeReplaced: () => boolean;
  readonly #copies = new Map<number, Copy>();
  readonly #versions = new Map<number, number>();
  /** For each shard that has failed here: how often in a row, and when last. */
  readonly #series = new Map<number, { readonly failures: number; readonly atMs: number }>();

  constructor(context: Context, callbacks: Callbacks, { onChange, mayBeReplaced }: CopyPort) {
    this.#context = context;
    this.#callbacks = callbacks;
    this.onChange = onChange;
    this.#mayBeReplaced = mayBeReplaced;
    this.losses = new Losses(context);
  }

  get isFailing(): boolean {
    return this.failures >= FAILURES_MAX;
  }

  get canMerge(): boolean {
    return this.#callbacks.merge !== undefined;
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

  /**
   * Returns a counter that grows whenever this host adds, merges or removes its copy of the shard. A host that searches
   * for the shard (see Claims) compares two readings: if they are equal, the shard has not passed through here in
   * between.
   */
  version(id: number): number {
    return this.#versions.get(id) ?? 0;
  }

  /** The time since a process that held this state has crashed, ms; undefined unless that was recent. */
  sinceCrashMs({ crashedMs }: Copy): number | undefined {
    const ms = Math.floor(this.#context.clock.now() - crashedMs);
    return ms < CRASH_MS ? ms : undefined;
  }

  /** Stores a copy and increments the shard's version(). Also call it after merging another copy into this one. */
  put(copy: Copy): void {
    this.#copies.set(copy.id, copy);
    this.#changed(copy.id);
  }

  remove(copy: Copy): void {
    if (!this.has(copy)) return;
    this.#copies.delete(copy.id);
    this.#changed(copy.id);
    copy.activation?.abort.abort();
  }

  /** Removes a copy without handing its state to another host. */
  drop(copy: Copy, reason: ShardLoss['reason']): void {
    if (!this.has(copy)) return;
    this.remove(copy);
    if (copy.state) this.reportLoss({ id: copy.id, reason, state: copy.state });
    else if (!copy.isStateLost) this.#context.counters.dropped++;
  }

  /** Discards the copy's state and reports the loss. The copy itself is kept. */
  loseState(copy: Copy, reason: ShardLoss['reason'] = 'fault'): void {
    if (this.#callbacks.isTask) this.#context.counters.dropped++;
    else this.reportLoss({ id: copy.id, reason, state: copy.state });
    copy.state = undefined;
    copy.isStateLost = true;
  }

  reportLoss(loss: ShardLoss): void {
    const { onLoss } = this.#callbacks;
    const actors = loss.state && this.#callbacks[ACTOR_HOOKS]?.countActors(loss.state);
    this.#context.counters.dropped++;
    if (actors === 0) return;
    this.losses.add(loss, actors);
    if (!onLoss) return;
    this.pendingLosses++;
    void this.#within(CALLBACK_MS, new Promise((resolve) => resolve(onLoss(loss))))
      .catch((error) => this.#fault(loss, 'onLoss', error))
      .then(() => {
        if (--this.pendingLosses === 0) this.onChange(loss.id);
      });
  }

  /** Suspends a copy because another host may have replaced it. It admits no calls until revive(). */
  suspend(copy: Copy): void {
    if (copy.isSuspended) return;
    copy.isSuspended = true;
    if (copy.phase === 'packed') copy.phase = 'doubt';
    copy.activation?.abort.abort();
    this.onChange(copy.id);
  }

  /**
   * Called when a second copy of the shard has turned up. The host of that copy may have acquired the fencing token in
   * the actors' store, so the actors must check their token again.
   */
  distrust({ phase, activation }: Copy): void {
    if (phase === 'open') this.#callbacks[ACTOR_HOOKS]?.distrust(activation?.value);
  }

  /** Notes that a shard has failed or was abandoned, and returns the pause before this host takes it again, ms. */
  retryMs(id: number): number {
    const { clock, prng } = this.#context;
    const last = this.#series.get(id);
    const failures = last && clock.now() - last.atMs < SERIES_MS ? last.failures + 1 : 1;
    this.#series.set(id, { failures, atMs: clock.now() });
    return Math.max(RETRY_MS, backoffMs(REOPEN, failures, prng.unit()));
  }

  /** Keeps the copy on this host for `ms`: until then it is not offered to other hosts. */
  keep(copy: Copy, ms: number): void {
    copy.isStaying = true;
    copy.refusedBy = [];
    this.#context.after(ms, () => {
      copy.isStaying = false;
      this.onChange(copy.id);
    });
  }

  /** Runs a task with exclusive access to the copy. */
  async work<T>(copy: Copy, task: () => Promise<T>): Promise<T> {
    assert(!copy.isBusy, 'a copy has one task at a time');
    copy.isBusy = true;
    const result = await task();
    copy.isBusy = false;
    if (copy.isSuspended && copy.phase === 'packed') copy.phase = 'doubt';
    this.onChange(copy.id);
    return result;
  }

  /**
   * Calls `gain`. Resolves with true when the copy is open. After false, the copy is either removed or still packed,
   * which means closed with its state serialized.
   */
  async open(copy: Copy): Promise<boolean> {
    assert(copy.isBusy && copy.phase === 'packed', 'a copy is opened by its task, and only when it is packed');
    const { gain, lose, isTask } = this.#callbacks;
    const abort = new AbortController();
    const activation: Activation = {
      abort,
      value: undefined,
      batch: new CopyBatch(),
      hasAnswered: false,
      isLoseCalled: false,
      priority: undefined,
    };
    const abandon = (): void => {
      if (copy.activation !== activation || !this.has(copy)) return;
      this.abandoned.add(copy.id);
      this.#context.after(this.retryMs(copy.id), () => {
        this.abandoned.delete(copy.id);
        this.onChange(copy.id);
      });
      this.#context.counters.dropped++;
      this.remove(copy);
    };
    copy.phase = 'opening';
    copy.activation = activation;
    // Make each read of `abort.signal` first check whether another host may have replaced this copy. Actors need no
    // such check, because their incoming calls are held back in that case, and they run nothing in the background.
    if (!this.#callbacks[ACTOR_HOOKS]) guardSignal(abort.signal, () => this.#mayBeReplaced() && this.suspend(copy));
    let gained: unknown;
    try {
      const token = fencingToken(copy.epoch);
      gained = gain({ id: copy.id, state: copy.state?.slice(), signal: abort.signal, abandon, token });
      if (isTask) activation.value = this.#watch(copy, gained, abort.signal, abandon);
      else activation.value = await this.#within(CALLBACK_MS, gained);
    } catch (error) {
      copy.phase = 'packed';
      copy.activation = undefined;
      abort.abort();
      if (!copy.isSuspended) this.failures++;
      if (this.has(copy)) this.#fault(copy, 'gain', error);
      // If `gain` has timed out but succeeds later, call `lose` with its result, to free what it has opened.
      Promise.resolve(gained)
        .then((late) => gained !== undefined && lose?.(late))
        .catch(() => undefined);
      return false;
    }
    if (!this.has(copy)) return false;
    if (!isTask) this.failures = 0;
    copy.phase = 'open';
    copy.state = undefined;
    copy.isStateLost = false;
    return true;
  }

  /**
   * Waits for the running calls of a shard that is being handed over. A running call may make nested calls to this
   * shard. Those must be admitted, or the running call could never end (see Nesting).
   *
   * We can recognize a nested call only if its outer call started after the handoff began. So the wait has two steps.
   * Until the calls from before the handoff (`untracked`) have ended, the shard admits all calls. Afterwards it admits
   * only nested calls.
   */
  async finishCalls(copy: Copy): Promise<void> {
    const activation = copy.activation as Activation;
    const untracked = activation.batch;
    if (untracked.running > 0) {
      activation.priority = this.#context.clock.wallMs();
      activation.batch = new CopyBatch();
      await this.#idle(copy, untracked);
    }
    copy.phase = 'closing';
    await this.#idle(copy, activation.batch);
    activation.priority = undefined;
  }

  /** Admits no more calls, waits for the running ones and calls `lose`. Then the copy is packed. */
  async close(copy: Copy): Promise<void> {
    const { activation } = copy;
    assert(copy.isBusy && activation, 'a copy is closed by its task, and only after it was opened');
    copy.phase = 'closing';
    await this.#idle(copy, activation.batch);
    activation.abort.abort();
    if (!this.has(copy)) return;
    try {
      const { lose, isTask } = this.#callbacks;
      activation.isLoseCalled = true;
      copy.state = bytesIn(await this.#within(CALLBACK_MS, isTask ? activation.value : lose?.(activation.value)));
    } catch (error) {
      this.#fault(copy, this.#callbacks.isTask ? 'the task' : 'lose', error);
      if (this.has(copy)) this.loseState(copy);
    }
    copy.phase = 'packed';
    copy.activation = undefined;
  }

  /** Like close(), in a process that exits. It waits neither for running calls nor for a promise of `lose`. */
  closeAtExit(copy: Copy): void {
    const { activation } = copy;
    const { lose } = this.#callbacks;
    if (!lose || !activation || copy.phase === 'opening') return;
    activation.abort.abort();
    if (!this.has(copy)) return;
    try {
      const state = activation.isLoseCalled ? undefined : lose(activation.value);
      if (activation.isLoseCalled || isThenable(state)) this.loseState(copy, 'exit');
      else copy.state = bytesIn(state);
    } catch (error) {
      this.#fault(copy, 'lose', error);
      this.loseState(copy);
    }
  }

  /** Calls the program's `merge` callback. Resolves with undefined if there is no such callback or if it fails. */
  async merge(winner: Uint8Array, loser: Uint8Array, conflict: ShardConflict): Promise<Uint8Array | undefined> {
    const { merge } = this.#callbacks;
    if (!merge) return undefined;
    try {
      const state = bytesIn(await this.#within(CALLBACK_MS, merge(winner.slice(), loser.slice(), conflict)));
      if (!state) throw new TypeError('expected it to return bytes or a text, got undefined');
      this.#context.counters.merged++;
      return state;
    } catch (error) {
      this.#fault(conflict, 'merge', error);
      return undefined;
    }
  }

  /** Runs a call that the copy admits. */
  answer(copy: Copy, from: string, call: ParsedCall, reply: (result: Uint8Array) => void): void {
    const inherited = call.priority;
    const activation = copy.activation as Activation;
    const { batch } = activation;
    const priority =
      inherited === undefined ? activation.priority : Math.min(inherited, activation.priority ?? inherited);
    const end = (result: Uint8Array): void => {
      const hasRun = result[0] !== RESULT.moved;
      if (hasRun) this.#context.counters.answered++;
      reply(hasRun && batch.isCutOff ? encodeResult(RESULT.cutOff, '') : result);
      if (--batch.running === 0) batch.onIdle?.();
    };
    batch.running++;
    if (!activation.hasAnswered) copy.lineage = extend(copy.lineage, [copy.epoch]);
    activation.hasAnswered = true;
    const fail = (error: unknown): void => {
      this.#fault(copy, 'answer', error, this.#callbacks[ACTOR_HOOKS]?.describe(call.key, call.data as string));
      end(encodeResult(RESULT.thrown, encodeThrown(error)));
    };
    let result: Uint8Array | PromiseLike<Uint8Array>;
    try {
      const answer =
        priority === undefined
          ? this.#run(activation, from, call)
          : this.#context.port.nesting.track(priority, () => this.#run(activation, from, call));
      result = isThenable(answer) ? Promise.resolve(answer).then(resultOf) : resultOf(answer);
    } catch (error) {
      fail(error);
      return;
    }
    if (result instanceof Uint8Array) end(result);
    else void result.then(end, fail);
  }

  #run({ value }: Activation, from: string, { key, data: given, headers }: ParsedCall): unknown {
    // The program's `answer` callback always gets bytes. `given` has another type only on a host of actors
    // (ACTOR_HOOKS).
    const data = given as Uint8Array;
    const { name, port } = this.#context;
    const { answer } = this.#callbacks;
    if (!answer) throw new Error('the host has no `answer`');
    // An alarm (HostPort.call()) passes the interceptors later, so that their failures count as its own.
    const isAlarm = typeof given === 'object' && !ArrayBuffer.isView(given);
    if (port.interceptors.isEmpty || isAlarm) return answer(value, { key, data, from, headers });
    const call = { side: 'owner', name, key, from, headers: { ...headers } } as const;
    return port.interceptors.around(call, () => answer(value, { key, data, from, headers: call.headers }));
  }

  /**
   * Aborts the signals of all copies. The simulator calls it when it crashes a process, whose callbacks would otherwise
   * keep running.
   */
  abortAll(): void {
    for (const { activation } of this.all()) activation?.abort.abort();
  }

  /** Called when the cluster has stopped. */
  stop(): void {
    for (const copy of this.all()) this.remove(copy);
    this.losses.report();
  }

  async #idle(copy: Copy, batch: CopyBatch): Promise<void> {
    if (batch.running === 0 || batch.isCutOff) return;
    this.#callbacks[ACTOR_HOOKS]?.release(copy.activation?.value);
    const idle = new Promise<void>((resolve) => {
      batch.onIdle = resolve;
    });
    await this.#within(RUNNING_CALLS_MS, idle).catch((error) => {
      batch.isCutOff = true;
      this.#fault(copy, 'answer', error);
    });
  }

  /** Resolves when a task has ended. A task that fails before it is aborted is started again. */
  async #watch(copy: Copy, task: unknown, signal: AbortSignal, abandon: () => void): Promise<void> {
    const { clock } = this.#context;
    const beganMs = clock.now();
    try {
      await task;
    } catch (error) {
      if (signal.aborted) return;
      this.failures = clock.now() - beganMs < TASK_WORKED_MS ? this.failures + 1 : 1;
      this.#fault(copy, 'the task', error);
      abandon();
    }
  }

  #within(limitMs: number, value: unknown): Promise<unknown> {
    if (!isThenable(value)) return Promise.resolve(value);
    return new Promise((resolve, reject) => {
      const giveUp = (): void => reject(new Error(`it has not ended within ${limitMs} ms`));
      const context = this.#context;
      // Count the timeout in short timer steps. A pause of this process then uses up only one step, and does not make
      // the callback time out.
      const wait = (leftMs: number): (() => void) =>
        context.after(
          WAIT_STEP_MS,
          () => {
            if (leftMs > WAIT_STEP_MS) cancel = wait(leftMs - WAIT_STEP_MS);
            else giveUp();
          },
          giveUp,
        );
      let cancel = wait(limitMs);
      void Promise.resolve(value)
        .then(resolve, reject)
        .then(() => cancel());
    });
  }

  #fault({ id }: { readonly id: number }, callback: string, error: unknown, subject = callback): void {
    const context = this.#context;
    if (context.isStopped) return;
    context.counters.callbackFaults++;
    const message = `${subject} failed for shard ${id}: ${textOfThrown(error)}`;
    context.warn('HEARSAY_SHARD_FAULT', callback, message, { id, err: error });
  }

  #changed(id: number): void {
    this.#versions.set(id, this.version(id) + 1);
    this.onChange(id);
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';
}

/** Converts a callback's result to bytes. Throws unless it is a Uint8Array, a string or undefined. */
function bytesIn(value: unknown): Uint8Array | undefined {
  if (value === undefined) return undefined;
  if (typeof value === 'string') return bytesOf(value);
  // Copy the bytes, because the program may reuse its buffer. slice() would not do: on a Buffer it returns a view.
  if (value instanceof Uint8Array) return new Uint8Array(value);
  throw new TypeError(`expected it to return bytes or a text, got ${value === null ? 'null' : typeof value}`);
}

/** Encodes the result of the `answer` callback as a reply. Throws if it has an unsupported type or is too large. */
function resultOf(answer: unknown): Uint8Array {
  if (answer === REDIRECT) return encodeResult(RESULT.moved, '');
  const data = answer instanceof Uint8Array ? answer : textIn(answer);
  if (data === undefined)
    throw new TypeError(`answer: expected bytes, a text or a number, got ${answer === null ? 'null' : typeof answer}`);
  const result = encodeResult(RESULT.answer, data);
  if (result.length - 1 <= SHARD_CALL_BYTES_MAX) return result;
  throw new TypeError(`answer: expected at most ${SHARD_CALL_BYTES_MAX} bytes, got ${result.length - 1}`);
}

function textIn(answer: unknown): string | undefined {
  if (answer === undefined) return '';
  return typeof answer === 'string' || typeof answer === 'number' ? String(answer) : undefined;
}
