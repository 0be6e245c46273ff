import type { ShardClock } from '../../index.ts';
import type { HostPort } from '../../util/actor-hooks.ts';
import { backoffMs } from '../../util/backoff.ts';
import type { Method } from '../definition.ts';
import { apply, type Effect, type Invocation, NO_RESULT, versionRefusal } from '../invoke.ts';
import type { Session } from '../states.ts';
import type { StoredActor, StoredAlarm } from '../store.ts';
import type { AlarmRun } from '../types.ts';
import { ALARM } from '../wire.ts';

/** The pause after a failure. It gets half of the usual jitter, so the first one is 1 to 1.3 s. */
const RETRY = { firstMs: 1334, maxMs: 300_000 };
/** The pause of an alarm whose state this host cannot read. It stays short, because the next deploy ends the wait. */
const UNREADABLE = { firstMs: 2000, maxMs: 30_000 };
/** How long an aborted handler gets to end, ms. */
const ABORT_MS = 50;

export type AlarmHost = Invocation['host'] & Pick<HostPort, 'random' | 'intercept'> & { readonly clock: ShardClock };

/** One attempt to run an actor's alarm. Its Effect is the handler's change, or else postpones the alarm. */
export class AlarmAttempt {
  readonly #invocation: Invocation & { readonly host: AlarmHost };
  #isInterrupted = false;
  #stopWaiting: (() => void) | undefined;

  constructor(invocation: Invocation & { readonly host: AlarmHost }) {
    this.#invocation = invocation;
  }

  async run(session: Session, stored: StoredActor | undefined): Promise<Effect> {
    const { host, key } = this.#invocation;
    if (!stored?.alarm || stored.alarm.dueAt > host.wallMs()) return { answer: NO_RESULT, state: stored };
    const { at, failures } = stored.alarm;
    const attempt = failures + 1;
    const moved = (alarm: Omit<StoredAlarm, 'at'>): StoredActor => ({ ...stored, alarm: { at, ...alarm } });
    const failed = (): StoredActor =>
      moved({ failures: attempt, dueAt: host.wallMs() + backoffMs(RETRY, attempt, host.random() / 2) });
    const refusal = versionRefusal(host.definition, stored);
    if (refusal) {
      // This is no failure of the handler and is not counted, so the backoff follows from how late the alarm is.
      const tries = 1 + Math.log2(1 + (host.wallMs() - at) / UNREADABLE.firstMs);
      const dueAt = host.wallMs() + backoffMs(UNREADABLE, tries, host.random());
      return { answer: NO_RESULT, state: moved({ failures, dueAt }), failure: { error: refusal, attempt } };
    }
    if (host.definition.store) {
      // Store the attempt as failed before it begins. A handler that ends its process, or whose host loses the fencing
      // token, cannot do so afterwards, and would run again at once on the next host.
      session.write(key, failed(), Number.POSITIVE_INFINITY);
      await session.confirm();
    }
    const unrun = (dueAt: number): Effect => ({ answer: NO_RESULT, state: moved({ failures, dueAt }) });
    if (this.#isInterrupted) return unrun(stored.alarm.dueAt);
    const timeoutAt = host.wallMs() + host.definition.timeoutMs;
    return new Promise((resolve) => {
      // The handler ignores its signal. The next owner waits for its timeout, so that the two runs do not overlap.
      this.#stopWaiting = () => resolve(unrun(timeoutAt));
      const end = (effect: Effect): void => resolve(this.#isInterrupted ? unrun(host.wallMs()) : effect);
      this.#handle(stored, { at, attempt }).then(
        (effect) => end({ ...effect, isHandled: true }),
        (error) => end({ answer: NO_RESULT, state: failed(), failure: { error, attempt } }),
      );
    });
  }

  /** Aborts the handler and discards its changes. The attempt does not count. */
  interrupt(reason: Error): void {
    const { host, run } = this.#invocation;
    this.#isInterrupted = true;
    run.abort(reason);
    if (this.#stopWaiting) host.clock.after(ABORT_MS, this.#stopWaiting);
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
