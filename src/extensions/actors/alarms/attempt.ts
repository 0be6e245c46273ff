import type { HostPort } from '../../../core/util/actor-hooks.ts';
import { backoffMs } from '../../../core/util/backoff.ts';
import type { ShardClock } from '../../../index.ts';
import type { Method } from '../definition.ts';
import { apply, type Effect, type Invocation, NO_RESULT, versionRefusal } from '../invoke.ts';
import type { Session } from '../states.ts';
import type { StoredActor, StoredAlarm } from '../store.ts';
import type { AlarmRun } from '../types.ts';
import { ALARM } from '../wire.ts';
import { CYCLE_MS, crashesOf, withCrashes } from './due-marks.ts';
import type { ShardAlarms } from './shard-alarms.ts';
import { type RunningAttempt, SUSPECT_CRASHES, type Suspects } from './suspects.ts';

/** The pause after a failure. It gets half of the usual jitter, so the first one is 1 to 1.3 s. */
const RETRY = { firstMs: 1334, maxMs: 300_000 };
/** The pause of an alarm whose state this host cannot read. It stays short, because the next deploy ends the wait. */
const UNREADABLE = { firstMs: 2000, maxMs: 30_000 };
/** How long an aborted handler gets to end, ms. */
const ABORT_MS = 50;
/** No caller waits for an alarm, so its writes have no deadline. */
const NEVER = Number.POSITIVE_INFINITY;

export type AlarmHost = Invocation['host'] &
  Pick<HostPort, 'random' | 'intercept'> & { readonly clock: ShardClock; readonly suspects: Suspects };

type AlarmedActor = StoredActor & { readonly alarm: StoredAlarm };

/** One attempt to run an actor's alarm. Its Effect is the handler's change, or else postpones the alarm. */
export class AlarmAttempt {
  readonly #invocation: Invocation & { readonly host: AlarmHost };
  readonly #alarms: ShardAlarms | undefined;
  #running: RunningAttempt | undefined;
  #isInterrupted = false;
  #stopWaiting: (() => void) | undefined;

  constructor(invocation: Invocation & { readonly host: AlarmHost }, alarms: ShardAlarms | undefined) {
    this.#invocation = invocation;
    this.#alarms = alarms;
  }

  async run(session: Session, stored: StoredActor | undefined): Promise<Effect> {
    const { host, key } = this.#invocation;
    if (!hasAlarm(stored) || stored.alarm.dueAt > host.wallMs()) return { answer: NO_RESULT, state: stored };
    const { at, failures } = stored.alarm;
    const attempt = failures + 1;
    const counted = failures > 0 && host.definition.store ? crashesOf(stored.alarm) : 0;
    // Where the store keeps no count, any failure may have been a crash.
    const crashes = counted ?? Math.min(failures, SUSPECT_CRASHES);
    const postponed = (dueAt: number, count: number): Effect => ({
      answer: NO_RESULT,
      state: moved(stored, count, dueAt, crashes),
    });
    const refusal = versionRefusal(host.definition, stored);
    if (refusal) {
      // This is no failure of the handler and is not counted, so the backoff follows from how late the alarm is.
      const tries = 1 + Math.log2(1 + (host.wallMs() - at) / UNREADABLE.firstMs);
      const dueAt = host.wallMs() + backoffMs(UNREADABLE, tries, host.random());
      return { ...postponed(dueAt, failures), failure: { error: refusal, attempt } };
    }
    // However this run ends, the next one must know that it is not the first.
    const begun = Math.max(1, failures);
    if (host.definition.store) {
      if (crashes >= SUSPECT_CRASHES && !this.#alarms?.hasTurn(key))
        return { answer: NO_RESULT, state: stored, suspectedOf: crashes };
      await this.#storeAsCrashed(session, stored, crashes);
    } else session.write(key, moved(stored, begun, stored.alarm.dueAt, 0), NEVER);
    if (this.#isInterrupted) return postponed(stored.alarm.dueAt, failures);
    const timeoutAt = host.wallMs() + host.definition.timeoutMs;
    this.#alarms?.onHandling(key);
    return new Promise((resolve) => {
      // The handler ignores its signal. The next owner waits for its timeout, so that the two runs do not overlap.
      this.#stopWaiting = () => resolve(postponed(timeoutAt, begun));
      const end = (effect: Effect): void => resolve(this.#isInterrupted ? postponed(host.wallMs(), begun) : effect);
      this.#handle(stored, { at, attempt }).then(
        (effect) => end({ ...effect, isHandled: true }),
        (error) => end(this.#failed(stored, error)),
      );
    });
  }

  /** Writes the result of run() and returns it. A change that does not fit into its shard becomes a failure. */
  write(session: Session, stored: StoredActor | undefined, effect: Effect): Effect {
    const { host, key } = this.#invocation;
    try {
      // Without an actor, the write deletes the alarm that is left in the store, for example by a script.
      if (effect.state !== stored || !stored) session.write(key, effect.state, NEVER);
      return effect;
    } catch (error) {
      if (host.definition.store || !hasAlarm(stored)) throw error;
      if (!effect.failure) return this.write(session, stored, this.#failed(stored, error));
      // The shard is so full that it refuses even the higher count of failures, which may have one more digit. Keep the
      // old count and only postpone the alarm, so that its handler does not run again at once.
      const state = moved(stored, stored.alarm.failures, this.#retryAt(effect.failure.attempt), 0);
      session.write(key, state, NEVER);
      return { ...effect, state };
    }
  }

  /** Called before the result is committed. `effect` is undefined if the store has failed, or the shard has moved. */
  end(effect: Effect | undefined): void {
    const { host, key, run } = this.#invocation;
    if (this.#running) host.suspects.leave(this.#running);
    if (effect && !effect.failure) this.#alarms?.onAttempted(key, 'done');
    else this.#alarms?.onAttempted(key, effect && !run.signal.aborted ? 'threw' : 'stalled');
  }

  /** Aborts the handler and discards its changes. This counts as a failure only if it is the first. */
  interrupt(reason: Error): void {
    const { host, run } = this.#invocation;
    this.#isInterrupted = true;
    run.abort(reason);
    if (this.#stopWaiting) host.clock.after(ABORT_MS, this.#stopWaiting);
  }

  /**
   * Stores the alarm as a crash should leave it. A handler that ends its process, or whose host loses the fencing token,
   * cannot do so afterwards, and would run again at once on the next host.
   */
  async #storeAsCrashed(session: Session, stored: AlarmedActor, crashes: number): Promise<void> {
    const { host, key } = this.#invocation;
    const { suspects } = host;
    const { failures } = stored.alarm;
    // Neither number depends on `crashes`, so a count that was misread cannot lengthen the backoff.
    const blamed = failures + 1;
    // Without a stored count, an alarm needs enough failures to become a suspect.
    const spared = Math.max(failures, crashesOf(stored.alarm) === undefined ? SUSPECT_CRASHES : 1);
    // The mark must not take the retry beyond its backoff.
    const dueAt = Math.min(this.#retryAt(blamed), host.wallMs() + backoffMs(RETRY, blamed, 0) - CYCLE_MS);
    const commit = async (count: number): Promise<void> => {
      session.write(key, moved(stored, count, dueAt, crashes + 1), NEVER);
      await session.confirm();
    };
    // If that commit fails, so does the session, and with it this attempt.
    this.#running = { crashes, unblame: () => commit(spared).catch(() => undefined) };
    await commit(suspects.enter(this.#running, this.#alarms?.isInBurst === true) ? blamed : spared);
    // Wait for at most one more round trip, because the other alarm's row may be locked.
    if (suspects.unblaming) await Promise.race([suspects.unblaming, session.confirm()]);
  }

  #failed(stored: AlarmedActor, error: unknown): Effect {
    const attempt = stored.alarm.failures + 1;
    return { answer: NO_RESULT, state: moved(stored, attempt, this.#retryAt(attempt), 0), failure: { error, attempt } };
  }

  #retryAt(failures: number): number {
    const { host } = this.#invocation;
    return host.wallMs() + backoffMs(RETRY, failures, host.random() / 2);
  }

  /** Runs the handler inside the interceptors. */
  async #handle(stored: StoredActor, alarm: AlarmRun): Promise<Effect> {
    const { host, key, run } = this.#invocation;
    const handle = () => apply(this.#invocation, host.definition.alarm as Method, [alarm], stored);
    let handling: Promise<Effect> | undefined;
    const intercepted = host.intercept(key, ALARM.method, async () => {
      if (run.isOver) throw new Error('the alarm did not run: an interceptor has delayed it for too long');
      handling = Promise.resolve(handle());
      return (await handling).answer;
    });
    if (!intercepted) return handle();
    await host.deadline.within('an interceptor', intercepted).catch((error) => {
      // As with a method, an interceptor cannot undo a handler that has begun.
      if (!handling) throw error;
    });
    return handling as Promise<Effect>;
  }
}

function hasAlarm(stored: StoredActor | undefined): stored is AlarmedActor {
  return Boolean(stored?.alarm);
}

function moved(stored: AlarmedActor, failures: number, dueAt: number, crashes: number): StoredActor {
  return { ...stored, alarm: withCrashes({ at: stored.alarm.at, failures, dueAt }, crashes) };
}
