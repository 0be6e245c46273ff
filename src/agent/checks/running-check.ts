import type { Clock } from '../../core/util/clock.ts';
import { Places } from '../../core/util/places.ts';
import type { CheckDefinition, CheckStatus, CheckWay } from '../services/definition.ts';
import { type CheckResult, OUTPUT_BYTES } from './result.ts';
import { type ActiveWay, runCheck } from './run.ts';

/**
 * Maximum numbers of script checks and of connection checks that run at the same time. A script costs a process, a
 * connection only a socket.
 */
const [SCRIPTS_MAX, CONNECTIONS_MAX] = [32, 1000];
/** How often an alias check reads the status of its target, ms. */
const ALIAS_MS = 1000;
/** How soon a failed probe is repeated while a check that was healthy before the agent's restart is unconfirmed, ms. */
const RETRY_MS = 1000;

type AliasWay = Extract<CheckWay, { readonly type: 'alias' }>;
type RunWay = Exclude<CheckWay, { readonly type: 'ttl' | 'fixed' }>;

/** What the previous run of the agent has saved about a check. Its last status is in the definition. */
export interface SavedCheck {
  /** For a TTL check: when its status was last reported, ms since 1970. */
  readonly reportedAt?: number | undefined;
}

/**
 * The probes of one check that are in flight. There are at most two: the oldest, so that a hanging server reaches the
 * timeout however often new probes start, and the newest, so that a server which has recovered is seen at once.
 */
class Probes {
  readonly #clock: Clock;
  readonly #slots: Places;
  readonly #timeoutMs: number;
  /** Oldest first. The result of a probe that is no longer listed is discarded. */
  readonly #running: AbortController[] = [];
  /** True while a probe waits for a slot. */
  #isQueued = false;
  #isStopped = false;

  constructor(clock: Clock, slots: Places, timeoutMs: number) {
    this.#clock = clock;
    this.#slots = slots;
    this.#timeoutMs = timeoutMs;
  }

  get isBusy(): boolean {
    return this.#isQueued || this.#running.length > 0;
  }

  /** Runs a probe. Resolves with undefined when another probe takes its place, and after stop(). */
  async run(way: ActiveWay): Promise<CheckResult | undefined> {
    if (this.#isQueued) return undefined;
    this.#isQueued = true;
    const probe = new AbortController();
    const result = await this.#slots.run(() => this.#start(way, probe));
    const position = this.#running.indexOf(probe);
    if (position < 0) return undefined;
    // The result of an older probe must not overwrite this one.
    for (const older of this.#running.splice(0, position)) older.abort();
    this.#running.shift();
    return result;
  }

  stop(): void {
    this.#isStopped = true;
    for (const probe of this.#running.splice(0)) probe.abort();
  }

  async #start(way: ActiveWay, probe: AbortController): Promise<CheckResult | undefined> {
    this.#isQueued = false;
    if (this.#isStopped) return undefined;
    this.#running[1]?.abort();
    this.#running.splice(1, 1, probe);
    const forget = this.#clock.after(this.#timeoutMs, () => probe.abort());
    try {
      return await runCheck(way, this.#timeoutMs, probe.signal);
    } finally {
      forget();
    }
  }
}

/** What all checks of an agent share. */
export class CheckHost {
  /** A clock that uses one system timer for all checks. */
  readonly clock: Clock;
  readonly scripts: Places;
  readonly connections: Places;
  readonly statusOf: (way: AliasWay) => CheckResult;
  /** Called for each result. `isNew` is true when the status has changed, and `hasNewOutput` when the output has. */
  readonly changed: (check: RunningCheck, isNew: boolean, hasNewOutput: boolean) => void;
  /** Called when a check has been critical for so long that its service must be deregistered. */
  readonly givenUp: (check: RunningCheck) => void;

  constructor(clock: Clock, on: Pick<CheckHost, 'statusOf' | 'changed' | 'givenUp'>) {
    this.clock = clock;
    this.scripts = new Places(clock, SCRIPTS_MAX);
    this.connections = new Places(clock, CONNECTIONS_MAX);
    this.statusOf = on.statusOf;
    this.changed = on.changed;
    this.givenUp = on.givenUp;
  }
}

/** A check that the agent runs regularly, with its latest result. */
export class RunningCheck {
  readonly definition: CheckDefinition;
  readonly #host: CheckHost;
  readonly #probes: Probes;
  status: CheckStatus;
  output: string;
  #successes = 0;
  #failures = 0;
  /** For a TTL check: when its status was last reported. */
  #reportedMs: number;
  #isSecond = true;
  /** True for a check that was healthy before the agent's restart, until it succeeds or reaches its failure threshold. */
  #isUnconfirmed = false;
  /** Cancels the timer for the next run or for the TTL. */
  #forgetNext = (): void => undefined;
  #forgetGivingUp = (): void => undefined;

  /** `before` is the check that this one replaces. Its result applies until this check has a result of its own. */
  constructor(definition: CheckDefinition, host: CheckHost, before?: RunningCheck) {
    this.definition = definition;
    this.#host = host;
    this.status = before?.status ?? definition.status;
    this.output = before?.output ?? '';
    if (before) [this.#failures, this.#isUnconfirmed] = [before.#failures, before.#isUnconfirmed];
    const slots = definition.way.type === 'script' ? host.scripts : host.connections;
    this.#probes = new Probes(host.clock, slots, definition.timeoutMs);
    this.#reportedMs = host.clock.now();
  }

  /** When the status was last reported, ms since 1970. */
  get reportedAt(): number {
    const { clock } = this.#host;
    return Math.round(clock.wallMs() - (clock.now() - this.#reportedMs));
  }

  /**
   * Starts the check. After a restart of the agent, a TTL keeps counting from the last report. A check that the agent
   * runs is critical until it has a result, because its program may not have survived the restart.
   */
  start(saved?: SavedCheck): void {
    const { way } = this.definition;
    if (saved && way.type !== 'ttl' && this.status !== 'critical') {
      this.status = 'critical';
      this.#isUnconfirmed = true;
    }
    this.#watchCritical();
    if (way.type === 'fixed') return;
    this.#reportedMs -= Math.max(0, this.#host.clock.wallMs() - (saved?.reportedAt ?? Number.POSITIVE_INFINITY));
    if (way.type === 'ttl') this.#expire(way.ttlMs);
    else void this.#run(way);
  }

  /** Whether a definition describes this check. The initial status is ignored, because it no longer applies. */
  isDefinedBy(definition: CheckDefinition): boolean {
    return JSON.stringify({ ...definition, status: '' }) === JSON.stringify({ ...this.definition, status: '' });
  }

  /**
   * Handles an unchanged registration, which keeps the status and the counters. It may come from a program that has
   * just restarted, so the check runs at once, and its TTL and its time until deregistration start again.
   */
  renew(): void {
    const { way } = this.definition;
    this.#watchCritical();
    if (way.type === 'fixed') return;
    if (way.type === 'ttl') this.#reportedMs = this.#host.clock.now();
    else void this.#run(way);
  }

  stop(): void {
    this.#probes.stop();
    this.#forgetNext();
    this.#forgetGivingUp();
  }

  /** Sets the status that a program has reported, and restarts the TTL. Only for TTL checks. */
  report(status: CheckStatus, output: string): void {
    this.#reportedMs = this.#host.clock.now();
    this.#set(status, output.slice(0, OUTPUT_BYTES));
  }

  async #run(way: RunWay): Promise<void> {
    const { clock, statusOf } = this.#host;
    const startedAt = clock.now();
    this.#forgetNext();
    if (way.type === 'alias') {
      const { status, output } = statusOf(way);
      this.#isUnconfirmed = false;
      this.#set(status, output);
    } else {
      const result = await this.#probes.run(way);
      if (!result) return;
      this.#judge(result);
      // A newer probe schedules the next run.
      if (this.#probes.isBusy) return;
    }
    const dueMs = startedAt + this.#nextPauseMs(way);
    this.#forgetNext();
    this.#forgetNext = clock.after(Math.max(0, dueMs - clock.now()), () => void this.#run(way));
  }

  #nextPauseMs(way: RunWay): number {
    if (this.#isUnconfirmed) return RETRY_MS;
    const everyMs = way.type === 'alias' ? ALIAS_MS : this.definition.everyMs;
    // The pause before the second run is random, so that checks which were registered together do not keep running at
    // the same moment.
    const pauseMs = this.#isSecond ? everyMs * Math.random() : everyMs;
    this.#isSecond = false;
    return pauseMs;
  }

  /** Applies a result. Several results in a row may be needed before the status changes. */
  #judge({ status, output }: CheckResult): void {
    const { successBeforePassing, failuresBeforeWarning, failuresBeforeCritical } = this.definition;
    if (status !== 'critical') {
      // An unconfirmed check had reached its threshold before the restart, so one success is enough.
      if (this.#isUnconfirmed) this.#successes = successBeforePassing;
      this.#isUnconfirmed = false;
      this.#failures = 0;
      this.#set(++this.#successes >= successBeforePassing ? status : this.status, output);
      return;
    }
    this.#successes = 0;
    this.#failures++;
    this.#isUnconfirmed &&= this.#failures < failuresBeforeCritical;
    if (this.#failures >= failuresBeforeCritical) this.#set('critical', output);
    else if (this.status === 'passing' && this.#failures >= failuresBeforeWarning) this.#set('warning', output);
    else this.#set(this.status, output);
  }

  #set(status: CheckStatus, output: string): void {
    const [isNew, hasNewOutput] = [status !== this.status, output !== this.output];
    this.output = output;
    this.status = status;
    if (isNew) this.#watchCritical();
    this.#host.changed(this, isNew, hasNewOutput);
  }

  #watchCritical(): void {
    const { deregisterAfterMs } = this.definition;
    this.#forgetGivingUp();
    if (this.status === 'critical' && deregisterAfterMs > 0)
      this.#forgetGivingUp = this.#host.clock.after(deregisterAfterMs, () => this.#host.givenUp(this));
  }

  /**
   * Called when the TTL timer fires. A status report does not reset that timer, so this first checks whether a report
   * has arrived since the timer was set.
   */
  #expire(ttlMs: number): void {
    const leftMs = this.#reportedMs + ttlMs - this.#host.clock.now();
    // A check that was reported as critical keeps the reason that its program has given.
    if (leftMs <= 0 && (this.status !== 'critical' || this.output === ''))
      this.#set('critical', `nobody reported within ${ttlMs / 1000} s`);
    this.#forgetNext = this.#host.clock.after(leftMs > 0 ? leftMs : ttlMs, () => this.#expire(ttlMs));
  }
}
