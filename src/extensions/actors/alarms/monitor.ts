import type { HostPort } from '../../../core/util/actor-hooks.ts';
import { textOfThrown } from '../../../core/util/thrown-value.ts';
import type { AlarmStats } from '../../../index.ts';
import type { Effect } from '../invoke.ts';
import { describeCall } from '../wire.ts';

/**
 * An alarm is reported as overdue when it is this late, ms. With the default `timeoutMs`, running a handler and
 * committing its result take less time than this.
 */
const OVERDUE_MS = 10_000;
/** An alarm's failure stays in the stats until this long after its retry was due, ms. By then the retry has ended. */
const RETRY_SHOWN_MS = 5000;

/** What operators see of the alarms of one host. */
export class AlarmMonitor {
  readonly #host: HostPort;
  readonly #shards: ReadonlyMap<number, { readonly oldestDueAt: number }>;
  #succeeded = 0;
  #failed = 0;
  /** The failure that is shown to operators: the one whose retry is furthest away. */
  #failure = { text: '', shownUntil: Number.NEGATIVE_INFINITY };

  constructor(host: HostPort, shards: ReadonlyMap<number, { readonly oldestDueAt: number }>) {
    this.#host = host;
    this.#shards = shards;
  }

  get stats(): AlarmStats {
    const overdueMs = this.#overdueMs;
    const failure = this.#host.wallMs() < this.#failure.shownUntil ? this.#failure.text : undefined;
    const problem = overdueMs >= OVERDUE_MS ? overdueText(overdueMs) : failure;
    return { succeeded: this.#succeeded, failed: this.#failed, overdueMs, ...(problem && { problem }) };
  }

  get #overdueMs(): number {
    const nowMs = this.#host.wallMs();
    let overdueMs = 0;
    for (const { oldestDueAt } of this.#shards.values()) overdueMs = Math.max(overdueMs, nowMs - oldestDueAt);
    return overdueMs;
  }

  onSuccess(): void {
    this.#succeeded++;
  }

  onFailure(key: string, dueAt: number, { error, attempt }: NonNullable<Effect['failure']>): void {
    const text = `${describeCall('alarm', key)} failed in attempt ${attempt}: ${textOfThrown(error)}`;
    const shownUntil = dueAt + RETRY_SHOWN_MS;
    this.#failed++;
    if (shownUntil > this.#failure.shownUntil) this.#failure = { text, shownUntil };
    this.#host.warn('HEARSAY_ALARM_FAILED', text, { err: error });
  }

  check(): void {
    const overdueMs = this.#overdueMs;
    if (overdueMs >= OVERDUE_MS) this.#host.warn('HEARSAY_ALARM_OVERDUE', overdueText(overdueMs));
  }
}

function overdueText(overdueMs: number): string {
  return `an alarm is ${Math.floor(overdueMs / 1000)} s overdue`;
}
