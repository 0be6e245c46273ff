import { type Outcome, type Request, SERVICE } from '../../core/calls/request.ts';
import type { CallHooks } from '../../core/util/actor-hooks.ts';
import { backoffMs } from '../../core/util/backoff.ts';
import { textOf } from '../../core/util/bytes.ts';
import { type ErrorCode, HearsayError } from '../../core/util/errors.ts';
import { LatencyRecorder } from '../../core/util/latency.ts';
import { RateCounter } from '../../core/util/rate-counter.ts';
import type { Context } from './context.ts';
import { shardOfKey } from './hosts.ts';
import { encodeCall, extendCall, RESULT } from './messages.ts';
import { decodeThrown } from './remote-error.ts';

/** The error rate covers one to two such periods, ms. */
const RECENT_MS = 30_000;
/** Memory limit for the unfinished calls to one named set of shards, and the overhead counted per call, bytes. */
export const WAITING_CALLS_BYTES = 128 * 1024 * 1024;
const CALL_COST_BYTES = 1024;
/**
 * A host that does not own the shard replies with a hint to another host. A call follows this many hints without delay.
 * Further tries back off exponentially from PAUSE_MIN_MS to PAUSE_MAX_MS.
 */
const QUICK_TRIES = 2;
const PAUSE = { firstMs: 6, maxMs: 120 };
/** Every nth try ignores the hints and goes to the host that should own the shard, in case the hints form a cycle. */
const TARGET_TRY = 6;

export interface CallSettings {
  /** The call's timeout, ms; 0 = none. */
  readonly timeoutMs: number;
  /** The call's headers, encoded as JSON. */
  readonly headers: Uint8Array | undefined;
  readonly signal: AbortSignal | undefined;
  readonly hooks: CallHooks | undefined;
}

interface Call {
  readonly settings: CallSettings;
  readonly beganMs: number;
  readonly key: string;
  readonly body: Uint8Array;
  /** Set for a nested call, which is a call that an `answer` makes while a handoff waits for it (see Nesting). */
  readonly priority: number | undefined;
  readonly resolve: (answer: unknown) => void;
  readonly reject: (error: Error) => void;
  id: number;
  tries: number;
  /** The host to which the latest try went, and why that host did not run the call. */
  host: string;
  why: string;
  request: Request | undefined;
  cancelPause: (() => void) | undefined;
  cancelTimeout: (() => void) | undefined;
  isLate: boolean;
  onEnd: (() => void) | undefined;
}

/** A host that is not a shard's target is about to hand the shard over, so its answer counts only for this long, ms. */
const FRESH_MS = 1000;

/** The host that has last answered a call, by shard. */
class LastOwners {
  readonly #context: Context;
  readonly #owners = new Map<number, { readonly host: string; readonly atMs: number }>();
  /** At most one status request per host is open. */
  readonly #pings = new Map<string, Promise<string>>();

  constructor(context: Context) {
    this.#context = context;
  }

  get(id: number): string | undefined {
    return this.#owners.get(id)?.host;
  }

  set(id: number, host: string, atMs: number): void {
    this.#owners.set(id, { host, atMs });
  }

  delete(id: number): void {
    this.#owners.delete(id);
  }

  /**
   * If the shard may have moved to its target since the last answer, resolves with the one of these two hosts that
   * replies first. A call that was sent cannot be repeated, so it must not go to a host that hangs while the other one
   * serves the shard.
   */
  race(id: number, nowMs: number): Promise<string> | undefined {
    const last = this.#owners.get(id);
    if (!last || nowMs - last.atMs < FRESH_MS) return undefined;
    const { view } = this.#context.hosts;
    const target = view.target(id)?.name;
    if (target === undefined || target === last.host || !this.#context.port.member(last.host)) return undefined;
    return Promise.any([this.#ping(target), this.#ping(last.host)]).catch(() => target);
  }

  #ping(host: string): Promise<string> {
    const ping =
      this.#pings.get(host) ??
      this.#context.statusOf(host, 'brief').then((reply) => {
        this.#pings.delete(host);
        return reply ? host : Promise.reject();
      });
    this.#pings.set(host, ping);
    return ping;
  }
}

/** Sends calls to the host that owns their key. It retries a call only if the call certainly did not run. */
export class Caller {
  readonly latency = new LatencyRecorder();
  readonly recentCalls = new RateCounter(RECENT_MS);
  readonly recentErrors = new RateCounter(RECENT_MS);
  readonly failedByCode: Partial<Record<ErrorCode, number>> = {};
  readonly #context: Context;
  readonly #owners: LastOwners;
  readonly #calls = new Set<Call>();
  /** One listener for each signal, however many calls share it. */
  readonly #bySignal = new Map<AbortSignal, { readonly calls: Set<Call>; readonly abort: () => void }>();
  #bytes = 0;

  constructor(context: Context) {
    this.#context = context;
    this.#owners = new LastOwners(context);
  }

  ask(key: string, data: Uint8Array, settings: CallSettings): Promise<unknown> {
    const { timeoutMs, signal } = settings;
    const { clock, counters, encodedName, port } = this.#context;
    return new Promise((resolve, reject) => {
      const call: Call = {
        settings,
        beganMs: clock.now(),
        key,
        body: encodeCall(encodedName, key, data),
        priority: port.nesting.priority,
        resolve,
        reject,
        id: 0,
        tries: 0,
        host: '',
        why: 'no host is known',
        request: undefined,
        cancelPause: undefined,
        cancelTimeout: undefined,
        isLate: false,
        onEnd: undefined,
      };
      counters.calls++;
      this.#calls.add(call);
      this.#bytes += call.body.length + CALL_COST_BYTES;
      if (this.#bytes > WAITING_CALLS_BYTES) {
        this.#fail(call, 'ERR_SEND_QUEUE_FULL', 'too many calls wait; await earlier calls before making more');
        return;
      }
      if (signal?.aborted) return this.#unavailable(call);
      if (signal) this.#watch(signal, call);
      if (timeoutMs > 0)
        call.cancelTimeout = clock.after(timeoutMs, () => this.#giveUp(call, `no reply within ${timeoutMs} ms`));
      this.#try(call, undefined);
    });
  }

  /** For each call that is open now, a promise of its end. Call it only once. */
  ends(): Promise<void>[] {
    return [...this.#calls].map((call) => new Promise((resolve) => (call.onEnd = resolve)));
  }

  stop(): void {
    for (const call of this.#calls) this.#giveUp(call, 'this member has stopped');
  }

  #watch(signal: AbortSignal, call: Call): void {
    const known = this.#bySignal.get(signal);
    if (known) return void known.calls.add(call);
    const calls = new Set([call]);
    const abort = (): void => {
      for (const one of calls) this.#giveUp(one, 'it was aborted');
    };
    signal.addEventListener('abort', abort);
    this.#bySignal.set(signal, { calls, abort });
  }

  #unwatch(signal: AbortSignal, call: Call): void {
    const known = this.#bySignal.get(signal);
    if (!known?.calls.delete(call) || known.calls.size > 0) return;
    signal.removeEventListener('abort', known.abort);
    this.#bySignal.delete(signal);
  }

  #try(call: Call, hint: string | undefined): void {
    const { hosts, port } = this.#context;
    const { view } = hosts;
    call.id = shardOfKey(call.key, view.count ?? 1);
    const race = hint === undefined && this.#owners.race(call.id, call.beganMs);
    if (race) {
      call.why = 'neither its last owner nor its next one has replied';
      void race.then((host) => {
        this.#owners.set(call.id, host, call.beganMs);
        if (this.#calls.has(call)) this.#try(call, host);
      });
      return;
    }
    const known = ++call.tries % TARGET_TRY === 0 ? undefined : (hint ?? this.#owners.get(call.id));
    const isUsable = known !== undefined && (view.host(known) ?? port.member(known)) !== undefined;
    const host = isUsable ? known : (view.target(call.id) ?? view.predecessor(call.id, ''))?.name;
    if (host === undefined) {
      this.#retry(call, undefined);
      return;
    }
    call.host = host;
    const body = extendCall(call.body, call.priority, call.settings.headers);
    call.request = port.calls.request(host, SERVICE.shardCalls, body, (outcome) => this.#hear(call, outcome));
  }

  #hear(call: Call, outcome: Outcome): void {
    call.request = undefined;
    if (outcome instanceof Uint8Array && outcome[0] === RESULT.answer) {
      this.#owners.set(call.id, call.host, call.beganMs);
      this.#end(call);
      const { hooks } = call.settings;
      try {
        call.resolve(hooks ? hooks.decode(textOf(outcome.subarray(1)), call.key) : outcome.slice(1));
      } catch (error) {
        this.#reject(call, error as HearsayError);
      }
      return;
    }
    const host = JSON.stringify(call.host);
    const unknown = (why: string): void =>
      this.#fail(
        call,
        'ERR_OUTCOME_UNKNOWN',
        `the call to ${host} may or may not have run: ${why}`,
        call.settings.signal?.reason,
      );
    if (!(outcome instanceof Uint8Array)) {
      if (outcome.isSent) unknown(outcome.why);
      else {
        if (!call.isLate || call.tries === 1) call.why = `${host} was not reached: ${outcome.why}`;
        this.#retry(call, undefined);
      }
      return;
    }
    if (outcome[0] === RESULT.thrown) {
      const cause = decodeThrown(outcome.subarray(1), call.host);
      this.#fail(call, 'ERR_ANSWER_FAILED', `the answer of ${host} failed: ${cause.message}`, cause);
    } else if (outcome[0] === RESULT.moved || outcome[0] === RESULT.noQuorum) {
      call.why = `${host} ${outcome[0] === RESULT.moved ? 'does not have it open' : 'lacks its quorum'}`;
      this.#retry(call, textOf(outcome.subarray(1)) || undefined);
    } else unknown('its shard was closed before the answer ended');
  }

  #retry(call: Call, hint: string | undefined): void {
    this.#owners.delete(call.id);
    if (call.isLate) this.#unavailable(call);
    else if (hint !== undefined && hint !== call.host && call.tries <= QUICK_TRIES) this.#try(call, hint);
    else {
      const pauseMs = backoffMs(PAUSE, call.tries - QUICK_TRIES, this.#context.prng.unit());
      call.cancelPause = this.#context.clock.after(pauseMs, () => this.#try(call, hint));
    }
  }

  #giveUp(call: Call, why: string): void {
    call.isLate = true;
    if (call.request) call.request.cancel(why);
    else this.#unavailable(call);
  }

  #unavailable(call: Call): void {
    const { signal } = call.settings;
    if (signal?.aborted) this.#fail(call, 'ERR_ABORTED', 'the call was aborted, and did not run', signal.reason);
    else if (this.#context.isStopped)
      this.#fail(call, 'ERR_CLUSTER_STOPPED', 'the cluster was stopped; the call did not run');
    else
      this.#fail(
        call,
        'ERR_SHARD_UNAVAILABLE',
        `the shard of this call is unavailable, so it did not run: ${call.why}`,
      );
  }

  #fail(call: Call, code: ErrorCode, message: string, cause?: unknown): void {
    this.#end(call);
    const subject = call.settings.hooks?.describe(call.key) ?? this.#context.name;
    this.#reject(call, new HearsayError(code, `${subject}: ${message}`, cause === undefined ? undefined : { cause }));
  }

  #reject(call: Call, error: HearsayError): void {
    this.#context.counters.callsFailed++;
    this.failedByCode[error.code] = (this.failedByCode[error.code] ?? 0) + 1;
    if (error.code !== 'ERR_CALL_REFUSED' && !call.settings.signal?.aborted)
      this.recentErrors.add(this.#context.clock.now());
    call.reject(error);
  }

  #end(call: Call): void {
    call.cancelPause?.();
    call.cancelTimeout?.();
    if (call.settings.signal) this.#unwatch(call.settings.signal, call);
    const nowMs = this.#context.clock.now();
    this.latency.add(nowMs - call.beganMs);
    this.recentCalls.add(nowMs);
    this.#calls.delete(call);
    call.onEnd?.();
    this.#bytes -= call.body.length + CALL_COST_BYTES;
  }
}
