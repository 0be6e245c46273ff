import { Backoff, backoffMs } from '../../../core/util/backoff.ts';
import { errorMessage } from '../../../core/util/error-message.ts';
import { SEND_WITHIN, unchanged } from '../store.ts';
import {
  CHECK_TABLES,
  type Connection,
  connect,
  connectionsMax,
  isLending,
  isReadOnly,
  isUnsent,
  Overdue,
  type PostgresPool,
  poolSize,
  rollbackCode,
  until,
} from './pool.ts';
import { ResponseTime } from './response-time.ts';

/** Limits of one batched statement: the number of operations, and the total characters of the actor states in it. */
export const BATCH_OPERATIONS_MAX = 256;
const BATCH_CHARACTERS = 4 * 1024 * 1024;
/** How often waiting operations are checked, ms. */
const TICK_MS = 50;
/**
 * Maximum number of concurrent statements, not counting slow ones. It is low so that operations accumulate into a few
 * large statements, which cost less than many small ones.
 */
const QUICK_STATEMENTS_MAX = 2;
/** A statement that hits a conflict is retried without a pause, up to this many times. */
const QUICK_TRIES = 3;
/** The pause before each retry after the first QUICK_TRIES. */
const PAUSE = { firstMs: TICK_MS, maxMs: 400 };
/** The pause of all statements after a new connection was useless. Useless idle ones are closed without a pause. */
const RECONNECT = { firstMs: 1, maxMs: 200 };
/**
 * One retry at a time waits this many times longer for its locks. It so gets its turn at a row that is always in demand,
 * such as a total that a trigger updates, while locked rows hold up only one connection.
 */
const PATIENT_FACTOR = 32;
const LOCK_NOT_AVAILABLE = '55P03';
/** The SQLSTATE codes of a serialization failure and a deadlock. */
const CONFLICTS: readonly unknown[] = ['40001', '40P01'];

export type Row = Readonly<Record<string, unknown>>;

/**
 * One SQL statement that performs many operations. In each result row, the column named `i` holds the 1-based index of
 * the row's operation. A row without that column belongs to all operations.
 */
export interface Statement<Item> {
  readonly text: string;
  /** The statement may be retried when its outcome is unknown. */
  readonly isIdempotent: boolean;
  /** True when it writes nothing, and so never waits for a synchronous standby. */
  readonly isRead?: boolean;
  /** Returns the statement's parameters. */
  values(name: string, items: readonly Item[], execution: Execution): unknown[];
  characters?(item: Item): number;
}

/** The parameters that differ between the executions of a statement. */
export interface Execution {
  /** See newTag(). */
  readonly tag: number;
  /** The usual lock timeout. It is short so that one locked row does not hold up a batch or a connection. */
  readonly lockMs: number;
  /** In a first try, the longest lock timeout that leaves time for another. Otherwise `lockMs`. */
  readonly patienceMs: number;
}

/**
 * The deadlines of one store operation, which may take several statements. `sendMs` is the deadline for sending a
 * statement, and `endMs` the deadline for its result.
 */
export interface Due {
  readonly sendMs: number;
  readonly endMs: number;
  readonly timeoutMs: number;
}

interface Operation {
  readonly item: unknown;
  readonly due: Due;
  resolve(row: Row | undefined): void;
  reject(error: unknown): void;
}

interface Batch {
  readonly statement: Statement<unknown>;
  readonly name: string;
  operations: Operation[];
  characters: number;
  /** The number of failed tries so far. `error` is the error of the latest one. */
  readonly tries: number;
  readonly error?: unknown;
  readonly notBeforeMs: number;
  isConnecting: boolean;
}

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
class AbandonedStatements {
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

export function dueIn(timeoutMs: number): Due {
  const nowMs = performance.now();
  return { sendMs: nowMs + SEND_WITHIN * timeoutMs, endMs: nowMs + timeoutMs, timeoutMs };
}

/**
 * Sends the operations of all stores that share one pool. Operations with the same Statement and the same `name`
 * argument are batched into one SQL query.
 */
export class Batcher {
  static readonly #byPool = new WeakMap<PostgresPool, Batcher>();
  readonly #pool: PostgresPool;
  /** The batches that are waiting to be sent, oldest first. */
  readonly #unsent = new Set<Batch>();
  /** The batches that can still accept more operations. */
  #open: Batch[] = [];
  /** The batches that hold a connection, and since when. */
  readonly #running = new Map<Batch, number>();
  readonly #abandoned: AbandonedStatements;
  readonly #responseTime = new ResponseTime();
  readonly #reconnect = new Backoff(RECONNECT, Math.random);
  #pausedUntilMs = 0;
  /** The running batch that waits longer for its locks (see PATIENT_FACTOR). */
  #patient: Batch | undefined;
  /** True after a statement has hung, perhaps because of a locked table. */
  #hasHung = false;
  #isPlanned = false;
  #tick: ReturnType<typeof setTimeout> | undefined;

  private constructor(pool: PostgresPool) {
    this.#pool = pool;
    this.#abandoned = new AbandonedStatements(pool, this.#responseTime);
  }

  static of(pool: PostgresPool): Batcher {
    const batcher = Batcher.#byPool.get(pool) ?? new Batcher(pool);
    Batcher.#byPool.set(pool, batcher);
    return batcher;
  }

  /** Adds an operation to a batch. Resolves with the operation's result row once the batch has run. */
  run<Item>(statement: Statement<Item>, name: string, item: Item, due: Due): Promise<Row | undefined> {
    let batch = this.#open.find((open) => open.statement === statement && open.name === name);
    if (!batch) {
      batch = { statement, name, operations: [], characters: 0, tries: 0, notBeforeMs: 0, isConnecting: false };
      this.#open.push(batch);
      this.#unsent.add(batch);
      this.#plan();
    }
    const { operations } = batch;
    batch.characters += statement.characters?.(item) ?? 0;
    if (operations.length + 1 >= BATCH_OPERATIONS_MAX || batch.characters >= BATCH_CHARACTERS) this.#close(batch);
    return new Promise((resolve, reject) => operations.push({ item, due, resolve, reject }));
  }

  #close(batch: Batch): void {
    this.#open = this.#open.filter((open) => open !== batch);
  }

  /** Schedules the sending for later, so that all operations from this turn of the event loop can share a statement. */
  #plan(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    setImmediate(() => {
      this.#isPlanned = false;
      this.#dispatch();
    });
  }

  #dispatch(): void {
    const nowMs = performance.now();
    const [oldest] = this.#unsent;
    const timeoutMs = oldest?.operations[0]?.due.timeoutMs;
    if (timeoutMs && (this.#free > 0 || this.#running.size === 0)) void this.#abandoned.check(SEND_WITHIN * timeoutMs);
    for (const batch of this.#unsent) {
      if (!this.#expire(batch, nowMs) || batch.isConnecting || batch.notBeforeMs > nowMs) continue;
      if (this.#hasRoom(batch, nowMs)) void this.#send(batch);
    }
    if (this.#unsent.size === 0) return;
    this.#tick ??= setTimeout(() => {
      this.#tick = undefined;
      this.#dispatch();
    }, TICK_MS);
  }

  /** The number of further connections that we may use. */
  get #free(): number {
    return connectionsMax(this.#pool) - this.#running.size - this.#abandoned.size;
  }

  /** All writes may hang at once. They leave one connection, on which we can ask whether they have ended. */
  get #writesMax(): number {
    return Math.max(1, connectionsMax(this.#pool) - 1);
  }

  #hasRoom(batch: Batch, nowMs: number): boolean {
    if (this.#free <= 0 || nowMs < this.#pausedUntilMs) return false;
    const writes = [...this.#running.keys()].filter(({ statement }) => !statement.isRead).length + this.#abandoned.size;
    if (!batch.statement.isRead && writes >= this.#writesMax) return false;
    const quick = [...this.#running].filter(
      ([{ statement }, ms]) => statement === batch.statement && nowMs - ms < TICK_MS,
    );
    return quick.length < QUICK_STATEMENTS_MAX || !this.#open.includes(batch);
  }

  /**
   * Rejects the operations whose deadline for sending has passed. Returns false when the batch has no operations left.
   */
  #expire(batch: Batch, nowMs: number): boolean {
    const isLate = ({ due }: Operation): boolean => due.sendMs <= nowMs;
    if (batch.operations.some(isLate)) {
      const reason = this.#abandoned.size > 0 ? ', because earlier statements may still be running there' : '';
      this.#close(batch);
      rejectUnchanged(
        batch.operations.filter(isLate),
        batch.error ?? new Error(`no connection to the database was available in time${reason}`),
      );
      batch.operations = batch.operations.filter((operation) => !isLate(operation));
    }
    if (batch.operations.length === 0) this.#unsent.delete(batch);
    return batch.operations.length > 0;
  }

  async #send(batch: Batch): Promise<void> {
    const endMs = Math.max(...batch.operations.map(({ due }) => due.endMs));
    this.#close(batch);
    this.#running.set(batch, performance.now());
    batch.isConnecting = true;
    const connection = await connect(this.#pool, endMs).catch((error) => rejectUnchanged(batch.operations, error));
    this.#unsent.delete(batch);
    const isUsable = connection ? await this.#query(batch, connection, endMs) : false;
    connection?.release(!isUsable);
    if (isUsable) this.#reconnect.reset();
    else if (!connection?.wasIdle) this.#pausedUntilMs = performance.now() + this.#reconnect.next();
    this.#running.delete(batch);
    if (this.#patient === batch) this.#patient = undefined;
    if (this.#unsent.size > 0) this.#plan();
  }

  /** Runs a batch's statement on a connection. Resolves with false when the connection must be closed afterwards. */
  async #query(batch: Batch, connection: Connection, endMs: number): Promise<boolean> {
    if (!this.#expire(batch, performance.now())) return true;
    const { statement, name, operations } = batch;
    const tag = newTag();
    const beganMs = performance.now();
    try {
      if (this.#hasHung) await until(endMs, connection.query(CHECK_TABLES));
      this.#hasHung = false;
      const items = operations.map(({ item }) => item);
      const values = statement.values(name, items, this.#execution(batch, tag));
      const { rows } = await until(endMs, connection.query(statement.text, values));
      this.#responseTime.add(performance.now() - beganMs);
      const byNumber = new Map((rows as Row[]).map((row) => [Number(row['i'] ?? 0), row]));
      for (const [i, { resolve }] of operations.entries()) resolve(byNumber.get(i + 1) ?? byNumber.get(0));
      return true;
    } catch (error) {
      this.#onError(batch, error);
      if (rollbackCode(error) !== undefined) return !isReadOnly(error);
      // A timeout of the client or of a pooler can come before ours.
      const hasHung = error instanceof Overdue || performance.now() - beganMs >= this.#responseTime.overdueMs;
      this.#hasHung ||= hasHung;
      if (isLending(this.#pool) && (hasHung || !statement.isRead)) this.#abandoned.add(tag, hasHung);
      return false;
    }
  }

  #execution(batch: Batch, tag: number): Execution {
    const leftMs = Math.min(...batch.operations.map(({ due }) => due.sendMs)) - performance.now();
    // A lock timeout of 0 would mean none.
    const longestMs = Math.max(1, Math.ceil(leftMs / 2));
    if (batch.tries >= QUICK_TRIES && this.#writesMax > 1) this.#patient ??= batch;
    const factor = this.#patient === batch ? PATIENT_FACTOR : 1;
    const lockMs = Math.min(longestMs, Math.ceil(factor * this.#responseTime.lockMs));
    return { tag, lockMs, patienceMs: batch.tries === 0 ? longestMs : lockMs };
  }

  #onError(batch: Batch, error: unknown): void {
    const { statement, operations, tries } = batch;
    const code = rollbackCode(error);
    const retry = (some: Operation[], pauseMs: number): void => {
      const notBeforeMs = performance.now() + pauseMs;
      this.#unsent.add({ ...batch, operations: some, tries: tries + 1, error, notBeforeMs, isConnecting: false });
    };
    const pauseMs = tries < QUICK_TRIES ? 0 : backoffMs(PAUSE, 1 + tries - QUICK_TRIES, Math.random());
    if (CONFLICTS.includes(code) || isReadOnly(error)) retry(operations, pauseMs);
    // Retry each operation on its own, because one locked row or one bad value must fail only its own operation.
    else if (code && operations.length > 1) for (const operation of operations) retry([operation], 0);
    else if (code === LOCK_NOT_AVAILABLE) retry(operations, pauseMs);
    else if (code || isUnsent(error)) rejectUnchanged(operations, error);
    else if (statement.isIdempotent) retry(operations, 0);
    else for (const { reject } of operations) reject(error);
  }
}

function rejectUnchanged(operations: readonly Operation[], cause: unknown): void {
  // When all addresses of a host name refuse the connection, the error has no message.
  const error = unchanged(errorMessage(cause) || String(Object(cause).code), cause);
  for (const { reject } of operations) reject(error);
}
