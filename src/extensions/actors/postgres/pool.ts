// Takes connections from the program's pool, and tells from an error whether the statement may have been committed.
import { sharedState } from '../../../core/util/shared-state.ts';

/** The part of a `pg` Pool that the store needs. A PGlite instance has it too. */
export interface PostgresPool {
  /** Runs one statement, in a transaction of its own. */
  query(text: string, values?: unknown[]): Promise<{ readonly rows: unknown[] }>;
}

export interface Connection extends PostgresPool {
  /** True if it has waited in the pool, where it may have died unnoticed. */
  readonly wasIdle: boolean;
  /** Returns the connection to the pool, or closes it if `isBroken` is true. */
  release(isBroken: boolean): void;
}

/** A Pool of `pg`. It is recognized by `totalCount`, because a Client has `connect` too. */
interface LendingPool extends PostgresPool {
  readonly totalCount: number;
  readonly idleCount: number;
  readonly waitingCount: number;
  readonly options?: { readonly max?: number };
  connect(done: (error: Error | undefined, client: LentClient) => void): void;
}

interface LentClient
  extends Omit<Connection, 'wasIdle'>,
    Record<'on' | 'off', (event: 'error', listener: () => void) => unknown> {
  readonly connection?: { readonly stream?: { destroy?(): void } };
}

/** The size to assume for a pool that does not state one. It is the default of `pg`. */
const POOL_SIZE = 10;
/**
 * SQLSTATE classes of errors after which the statement may still have been committed: connection, shutdown, I/O,
 * internal, completion unknown.
 */
const INCONCLUSIVE = /^(08|57P|58|XX|40003)/;
/**
 * SQLSTATEs that prove a rollback by themselves. Others, such as a full disk or a denied access, also come with a panic
 * after the commit. They count only with the severity ERROR, which a server in another language never reports.
 */
const ROLLED_BACK = /^(0A|2[1-8]|3[DF]|40|42(?!501|809)|44|53300|54|55P03|57014|P0)/;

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

/**
 * The number of our requests for a connection that have timed out. A request cannot be withdrawn, and without
 * `connectionTimeoutMillis` a pool keeps it for ever. More of them than the pool's size cannot all be connecting, so one
 * is still in the pool's queue, and a further request would only wait behind it.
 */
const overdueRequests = sharedState('overdueRequests', () => new WeakMap<PostgresPool, number>());

export function poolSize(pool: PostgresPool): number {
  return (pool as LendingPool).options?.max ?? POOL_SIZE;
}

/** True while queries wait for a connection. `waitingCount` includes those that get an idle one in the next tick. */
export function hasQueue(pool: PostgresPool): boolean {
  return isLending(pool) && pool.waitingCount > pool.idleCount && pool.totalCount >= poolSize(pool);
}

/** The number of connections that the store may use. It leaves half of the pool to the program. */
export function connectionsMax(pool: PostgresPool): number {
  return Math.max(1, Math.floor(poolSize(pool) / 2));
}

/**
 * Takes a connection from the pool. A pool that has only query() is used directly. In that case we cannot close the
 * connection of a statement that hangs.
 */
export function connect(pool: PostgresPool, endMs: number): Promise<Connection> {
  const count = (more: number): unknown => overdueRequests.set(pool, (overdueRequests.get(pool) ?? 0) + more);
  if ((overdueRequests.get(pool) ?? 0) > poolSize(pool))
    return Promise.reject(new Overdue('the pool has no free connection'));
  const connecting = borrow(pool);
  return until(endMs, connecting).catch((error) => {
    count(1);
    void Promise.allSettled([connecting.then((late) => late.release(false))]).then(() => count(-1));
    throw error;
  });
}

async function borrow(pool: PostgresPool): Promise<Connection> {
  if (!isLending(pool)) return { wasIdle: false, query: (text, values) => pool.query(text, values), release() {} };
  const wasIdle = pool.idleCount > pool.waitingCount;
  // Ignore the connection's 'error' event, because the query rejects with the same error. Without a listener, the event
  // would end the process. The pool removes its own just before the callback, so a promise would settle too late.
  const ignore = (): void => {};
  const client = await new Promise<LentClient>((resolve, reject) =>
    pool.connect((error, lent) => {
      if (error) return reject(error);
      lent.on('error', ignore);
      resolve(lent);
    }),
  );
  let running = 0;
  return {
    wasIdle,
    async query(text, values) {
      running++;
      try {
        return await client.query(text, values);
      } finally {
        running--;
      }
    },
    release(isBroken) {
      client.release(isBroken);
      // With `pipeline: true`, `pg` closes a connection only after its statement has ended, which may be never.
      if (isBroken && running > 0) client.connection?.stream?.destroy?.();
      client.off('error', ignore);
    },
  };
}

/** Returns the error's SQLSTATE if the error proves that the statement was rolled back, and otherwise undefined. */
export function rollbackCode(error: unknown): string | undefined {
  const { code, severity } = Object(error);
  if (typeof code !== 'string' || typeof severity !== 'string') return undefined;
  return !INCONCLUSIVE.test(code) && (ROLLED_BACK.test(code) || severity === 'ERROR') ? code : undefined;
}

/** True when the connection leads to a read-only server, as it can during a switchover (see ON_PRIMARY). */
export function isReadOnly(error: unknown): boolean {
  return ['25006', '25001'].includes(rollbackCode(error) ?? '');
}

/** True when the error shows that no connection could be made, so the statement was certainly not sent. */
export function isUnsent(error: unknown): boolean {
  const { code, syscall } = Object(error);
  return code === 'ECONNREFUSED' || syscall === 'connect' || syscall === 'getaddrinfo';
}

export function isLending(pool: PostgresPool): pool is LendingPool {
  return 'totalCount' in pool && typeof (pool as LendingPool).connect === 'function';
}

export class Overdue extends Error {}

/** Settles like `promise`, or rejects with Overdue at `endMs`. */
export function until<T>(endMs: number, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(new Overdue('the database has not replied in time'));
    const timer = setTimeout(giveUp, Math.max(0, endMs - performance.now()));
    void promise.then(resolve, reject).then(() => clearTimeout(timer));
  });
}
