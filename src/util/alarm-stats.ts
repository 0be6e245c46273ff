/** The alarms of one host of actors. The counters run since its start. */
export interface AlarmStats {
  /** Runs of the handler that were committed. */
  readonly succeeded: number;
  /** Runs in which the handler threw or timed out. */
  readonly failed: number;
  /** By how long the most overdue alarm is late, ms; 0 when no alarm is overdue. */
  readonly overdueMs: number;
  /** Present while an alarm waits for its retry, or is 10 s overdue. */
  readonly problem?: string;
}
