// Takes connections from the program's pool, and tells from an error whether the statement may have been committed.

/** The part of a `pg` Pool that the store needs. A PGlite instance has it too. */
export interface PostgresPool {
  /** Runs one statement, in a transaction of its own. */
  query(text: string, values?: unknown[]): Promise<{ readonly rows: unknown[] }>;
}

export interface Connection extends PostgresPool {
  /** Returns the connection to the pool, or closes it if `isBroken` is true. */
  release(isBroken: boolean): void;
}

/** A Pool of `pg`. It is recognized by `totalCount`, because a Client has `connect` too. */
interface LendingPool extends PostgresPool {
  readonly totalCount: number;
  readonly options?: { readonly max?: number };
  connect(): Promise<Connection & Record<'on' | 'off', (event: 'error', listener: () => void) => unknown>>;
}

/** The size to assume for a pool that does not state one. It is the default of `pg`. */
const POOL_SIZE = 10;
/**
 * SQLSTATE classes of errors after which the statement may still have been committed: connection, shutdown, I/O,
 * internal, completion unknown.
 */
const INCONCLUSIVE = /^(08|57P|58|XX|40003)/;

/**
 * A statement that fails fast if one of the tables is locked. After any statement has hung, this check runs before the
 * next one is sent.
 *
 * An ordinary statement cannot fail fast, because PostgreSQL takes its table locks before the statement can set a lock
 * timeout. The server process of such a statement would keep waiting even after we have closed the connection.
 */
export const CHECK_TABLES = `DO $$ BEGIN
  SET LOCAL lock_timeout = 20;
  IF to_regclass('hearsay_actor_states_v1') IS NOT NULL THEN
    LOCK hearsay_actor_sets_v1, hearsay_actor_tokens_v1, hearsay_actor_states_v1 IN ROW EXCLUSIVE MODE;
  END IF;
  IF has_table_privilege(to_regclass('hearsay_actor_alarms_v1'), 'UPDATE') THEN
    LOCK hearsay_actor_alarms_v1 IN ROW EXCLUSIVE MODE;
  END IF;
  END $$`;

/** The number of connections that the store may use. It leaves half of the pool to the program. */
export function connectionsMax(pool: PostgresPool): number {
  return Math.max(1, Math.floor(((pool as LendingPool).options?.max ?? POOL_SIZE) / 2));
}

/**
 * Takes a connection from the pool. A pool that has only query() is used directly. In that case we cannot close the
 * connection of a statement that hangs.
 */
export async function connect(pool: PostgresPool): Promise<Connection> {
  if (!isLending(pool)) return { query: (text, values) => pool.query(text, values), release() {} };
  const client = await pool.connect();
  // Ignore the connection's 'error' event, because the query rejects with the same error. Without a listener, the event
  // would end the process.
  const ignore = (): void => {};
  client.on('error', ignore);
  return {
    query: (text, values) => client.query(text, values),
    release(isBroken) {
      client.release(isBroken);
      client.off('error', ignore);
    },
  };
}

/** Returns the error's SQLSTATE if the error proves that the statement was rolled back, and otherwise undefined. */
export function rollbackCode(error: unknown): string | undefined {
  const { code, severity } = Object(error);
  if (typeof code !== 'string' || typeof severity !== 'string') return undefined;
  return severity === 'FATAL' || severity === 'PANIC' || INCONCLUSIVE.test(code) ? undefined : code;
}

/** True when the error shows that no connection could be made, so the statement was certainly not sent. */
export function isUnsent(error: unknown): boolean {
  const { code, syscall } = Object(error);
  return code === 'ECONNREFUSED' || syscall === 'connect' || syscall === 'getaddrinfo';
}

function isLending(pool: PostgresPool): pool is LendingPool {
  return 'totalCount' in pool && typeof (pool as LendingPool).connect === 'function';
}
