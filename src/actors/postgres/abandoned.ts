import { Backoff } from '../../util/backoff.ts';
import { type Connection, connect, type PostgresPool, rollbackCode, until } from './pool.ts';

const CHECK_PAUSE = { firstMs: 20, maxMs: 500 };
/** The time limits of a check, ms. The second is short, because the pool may lend one dead connection after another. */
const CONNECT_MS = 3000;
const QUERY_MS = 500;
/** A process that is idle or waits for its client has lost its connection in the network, and blocks nothing. */
const STILL_RUNNING = `
  SELECT pid FROM pg_stat_activity WHERE pid = ANY ($1::integer[]) AND pid <> pg_backend_pid()
    AND state = 'active' AND wait_event_type IS DISTINCT FROM 'Client'`;

/**
 * The server processes whose connections we have closed in the middle of a statement. A process that waits, for a
 * synchronous standby for example, does not notice that. It keeps one of the server's connections, so it counts as ours
 * until the server says that it has ended.
 *
 * We do not cancel these statements, because that would make a commit visible that the standby does not have.
 */
export class AbandonedConnections {
  readonly #pool: PostgresPool;
  readonly #pids = new Set<number>();
  readonly #backoff = new Backoff(CHECK_PAUSE, Math.random);
  #isChecking = false;
  #checkAtMs = 0;

  constructor(pool: PostgresPool) {
    this.#pool = pool;
  }

  /** The number of connections in use: the abandoned ones, and that of a running check. */
  get size(): number {
    return this.#pids.size + Number(this.#isChecking);
  }

  add({ processID }: Connection): void {
    if (typeof processID === 'number') this.#pids.add(processID);
  }

  /** Asks the server which of the processes have ended, unless it was asked a moment ago. */
  async check(): Promise<void> {
    if (this.#pids.size === 0 || this.#isChecking || performance.now() < this.#checkAtMs) return;
    this.#isChecking = true;
    const asked = [...this.#pids];
    // Without an answer, all still count. The operations that wait meanwhile fail, and report the outage.
    const running = await this.#runningOf(asked).catch(() => asked);
    for (const pid of asked) if (!running.includes(pid)) this.#pids.delete(pid);
    if (this.#pids.size === 0) this.#backoff.reset();
    this.#checkAtMs = performance.now() + this.#backoff.next();
    this.#isChecking = false;
  }

  async #runningOf(pids: number[]): Promise<number[]> {
    const connection = await connect(this.#pool, performance.now() + CONNECT_MS);
    try {
      const { rows } = await until(performance.now() + QUERY_MS, connection.query(STILL_RUNNING, [pids]));
      connection.release(false);
      return rows.map((row) => Number(Object(row).pid));
    } catch (error) {
      connection.release(true);
      // A server that does not show its processes must not block the store for ever.
      return Object(error).code === '42501' || rollbackCode(error) ? [] : pids;
    }
  }
}
