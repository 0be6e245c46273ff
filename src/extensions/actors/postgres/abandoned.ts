import { Backoff } from '../../../core/util/backoff.ts';
import { connect, Overdue, type PostgresPool, poolSize, rollbackCode, until } from './pool.ts';
import type { ResponseTime } from './response-time.ts';

const CHECK_PAUSE = { firstMs: 20, maxMs: 500 };
/** A process that waits for its client has lost its connection in the network, and does not count. */
const STILL_RUNNING = `
  SELECT tag::text FROM unnest($1::bigint[]) AS tag
  JOIN pg_locks ON locktype = 'advisory' AND tag = (classid::bigint << 32 | objid::bigint)
  WHERE NOT EXISTS (SELECT FROM pg_stat_get_activity(pg_locks.pid) WHERE wait_event_type = 'Client')`;
/** The SQLSTATE classes of a denied access, a missing object and an unsupported feature. */
const UNAVAILABLE = /^(42|0A)/;

/**
 * Returns a tag for one execution of a statement: the key of a shared advisory lock that it holds until it has ended.
 * A process id could not identify the statement, because a pooler invents the one that its clients see. And every role
 * sees all of pg_locks, whereas pg_stat_activity hides the activity of other roles.
 */
export function newTag(): number {
  return Math.floor(Math.random() * Number.MAX_SAFE_INTEGER);
}

/**
 * The statements whose connections were closed before their results came. A server process that waits, for a
 * synchronous standby for example, does not notice that. It keeps one of the server's connections, so it counts as ours
 * until the server says that it has ended.
 *
 * We do not cancel these statements, because that would make a commit visible that the standby does not have.
 */
export class AbandonedStatements {
  readonly #pool: PostgresPool;
  readonly #responseTime: ResponseTime;
  readonly #tags = new Set<number>();
  /** The tags that do not count before the next check, so that a reset of all connections does not stop the store. */
  readonly #presumedEnded = new Set<number>();
  readonly #backoff = new Backoff(CHECK_PAUSE, Math.random);
  #isChecking = false;
  #checkAtMs = 0;
  /** The number of checks in a row that have timed out. */
  #timeouts = 0;

  constructor(pool: PostgresPool, responseTime: ResponseTime) {
    this.#pool = pool;
    this.#responseTime = responseTime;
  }

  /** The number of connections in use: the abandoned ones, and that of a running check. */
  get size(): number {
    return this.#tags.size - this.#presumedEnded.size + Number(this.#isChecking);
  }

  /** `hasHung` is false if the connection broke before the result was due. */
  add(tag: number, hasHung: boolean): void {
    this.#tags.add(tag);
    if (!hasHung && this.#tags.size <= poolSize(this.#pool)) this.#presumedEnded.add(tag);
  }

  /** Asks the server which of the statements have ended, unless it was asked a moment ago. */
  async check(limitMs: number): Promise<void> {
    if (this.#tags.size === 0 || this.#isChecking || performance.now() < this.#checkAtMs) return;
    this.#isChecking = true;
    const asked = [...this.#tags];
    // Without an answer, nothing changes. The operations that wait meanwhile fail, and report the outage.
    const running = await this.#runningOf(asked, limitMs).catch(() => undefined);
    for (const tag of running ? asked : []) {
      this.#presumedEnded.delete(tag);
      if (!running?.includes(tag)) this.#tags.delete(tag);
    }
    if (this.#tags.size === 0) this.#backoff.reset();
    this.#checkAtMs = performance.now() + this.#backoff.next();
    this.#isChecking = false;
  }

  async #runningOf(tags: number[], limitMs: number): Promise<number[]> {
    const connection = await connect(this.#pool, performance.now() + limitMs);
    // The pool may lend one dead connection after another, so an idle one gets only the usual response time. After as
    // many timeouts as the pool has connections, the cause is a database that has become slower.
    const mayBeDead = connection.wasIdle && this.#timeouts < poolSize(this.#pool);
    const endMs = performance.now() + (mayBeDead ? Math.min(limitMs, this.#responseTime.overdueMs) : limitMs);
    try {
      const { rows } = await until(endMs, connection.query(STILL_RUNNING, [tags]));
      connection.release(false);
      this.#timeouts = 0;
      return rows.map((row) => Number(Object(row).tag));
    } catch (error) {
      connection.release(true);
      if (error instanceof Overdue) this.#timeouts++;
      // A server that does not show its locks must not block the store for ever.
      if (Object(error).code === '42501' || UNAVAILABLE.test(rollbackCode(error) ?? '')) return [];
      throw error;
    }
  }
}
