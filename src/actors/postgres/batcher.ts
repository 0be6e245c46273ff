import { Backoff, backoffMs } from '../../util/backoff.ts';
import { errorMessage } from '../../util/error-message.ts';
import { SEND_WITHIN, unchanged } from '../store.ts';
import { AbandonedConnections } from './abandoned.ts';
import {
  CHECK_TABLES,
  type Connection,
  connect,
  connectionsMax,
  isReadOnly,
  isUnsent,
  Overdue,
  type PostgresPool,
  rollbackCode,
  until,
} from './pool.ts';

/** Limits of one batched statement: the number of operations, and the total characters of the actor states in it. */
export const BATCH_OPERATIONS_MAX = 256;
const BATCH_CHARACTERS = 4 * 1024 * 1024;
/** How often waiting operations are checked, ms. */
const TICK_MS = 50;
/**
 * Maximum number of concurrent statements, not counting slow ones. It is low so that operations accumulate into a few
 * large statements, which cost less than many small ones.
 */
const LANES = 2;
/** A statement that hits a conflict is retried without a pause, up to this many times. */
const QUICK_TRIES = 3;
/** The pause before each retry after the first QUICK_TRIES. */
const PAUSE = { firstMs: TICK_MS, maxMs: 400 };
/** The pause of all statements after a connection was useless. It starts low, as a pool may hold many such. */
const RECONNECT = { firstMs: 1, maxMs: 200 };
/**
 * Maximum number of tries on connections that turn out to be dead. Each failed try removes one dead connection from the
 * pool.
 */
const CONNECTION_TRIES = 32;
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
  /**
   * Returns the statement's parameters. `patienceMs` is how long the statement may wait for a lock and still leave its
   * operations time for another try.
   */
  values(name: string, items: readonly Item[], patienceMs: number): unknown[];
  characters?(item: Item): number;
}

/**
 * The deadlines of one store operation, which may take several statements. `sendMs` is the deadline for sending a
 * statement, and `endMs` the deadline for its result.
 */
export interface Due {
  readonly sendMs: number;
  readonly endMs: number;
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

export function dueIn(timeoutMs: number): Due {
  const nowMs = performance.now();
  return { sendMs: nowMs + SEND_WITHIN * timeoutMs, endMs: nowMs + timeoutMs };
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
  readonly #abandoned: AbandonedConnections;
  readonly #reconnect = new Backoff(RECONNECT, Math.random);
  #pausedUntilMs = 0;
  /** True after a statement has run into its deadline, perhaps because of a locked table. */
  #hasHung = false;
  #isPlanned = false;
  #tick: ReturnType<typeof setTimeout> | undefined;

  private constructor(pool: PostgresPool) {
    this.#pool = pool;
    this.#abandoned = new AbandonedConnections(pool);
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
    if (this.#free > 0 || this.#running.size === 0) void this.#abandoned.check();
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

  #hasRoom(batch: Batch, nowMs: number): boolean {
    if (this.#free <= 0 || nowMs < this.#pausedUntilMs) return false;
    // All writes may hang at once. They leave one connection, on which we can ask whether they have ended.
    const writes = [...this.#running.keys()].filter(({ statement }) => !statement.isRead).length + this.#abandoned.size;
    if (!batch.statement.isRead && writes >= Math.max(1, connectionsMax(this.#pool) - 1)) return false;
    const quick = [...this.#running].filter(
      ([{ statement }, ms]) => statement === batch.statement && nowMs - ms < TICK_MS,
    );
    return quick.length < LANES || !this.#open.includes(batch);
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
    else this.#pausedUntilMs = performance.now() + this.#reconnect.next();
    this.#running.delete(batch);
    if (this.#unsent.size > 0) this.#plan();
  }

  /** Runs a batch's statement on a connection. Resolves with false when the connection must be closed afterwards. */
  async #query(batch: Batch, connection: Connection, endMs: number): Promise<boolean> {
    if (!this.#expire(batch, performance.now())) return true;
    const { statement, name, operations } = batch;
    try {
      if (this.#hasHung) await until(endMs, connection.query(CHECK_TABLES));
      this.#hasHung = false;
      const items = operations.map(({ item }) => item);
      const leftMs = Math.min(...operations.map(({ due }) => due.sendMs)) - performance.now();
      const values = statement.values(name, items, batch.tries === 0 ? leftMs / 2 : 0);
      const { rows } = await until(endMs, connection.query(statement.text, values));
      const byNumber = new Map((rows as Row[]).map((row) => [Number(row['i'] ?? 0), row]));
      for (const [i, { resolve }] of operations.entries()) resolve(byNumber.get(i + 1) ?? byNumber.get(0));
      return true;
    } catch (error) {
      this.#hasHung ||= error instanceof Overdue;
      this.#onError(batch, error);
      if (rollbackCode(error) !== undefined) return !isReadOnly(error);
      this.#abandoned.add(connection);
      return false;
    }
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
    else if (statement.isIdempotent && tries < CONNECTION_TRIES) retry(operations, 0);
    else for (const { reject } of operations) reject(error);
  }
}

function rejectUnchanged(operations: readonly Operation[], cause: unknown): void {
  // When all addresses of a host name refuse the connection, the error has no message.
  const error = unchanged(errorMessage(cause) || String(Object(cause).code), cause);
  for (const { reject } of operations) reject(error);
}
