import { DEFAULT_PORT } from '../../cluster/input/resolve.ts';
import type { Source } from '../../cluster/seeds/sources.ts';
import { backoffMs } from '../../core/util/backoff.ts';
import type { Cluster } from '../../index.ts';

/** The pause between attempts while the agent is alone. Once it knows another member, the pause is the longest. */
const PAUSE = { firstMs: 1250, maxMs: 75_000 };
/** Maximum number of addresses per join. A few suffice, because one member knows all others. */
const ADDRESSES_PER_JOIN = 5;

interface FinderLog {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
}

/**
 * Finds members through seed sources that the Cluster itself does not handle (see Source). It keeps querying them while
 * the agent runs, and joins through any address that belongs to no known member. This finds members that have moved,
 * and merges two clusters that started separately.
 */
export class MemberFinder {
  readonly #cluster: Cluster;
  readonly #log: FinderLog;
  readonly #sources: readonly Source[];
  /** The last error message of each failing seed source. */
  readonly #problems = new Map<Source, string>();
  #timer: NodeJS.Timeout | undefined;
  #failures = 0;
  readonly #ending = new AbortController();

  constructor(cluster: Cluster, log: FinderLog, sources: readonly Source[]) {
    this.#cluster = cluster;
    this.#log = log;
    this.#sources = sources;
  }

  /**
   * Resolves when the first attempt is over. Finding nobody is not an error, because some agent has to be the first.
   */
  async start(): Promise<void> {
    if (this.#sources.length === 0) return;
    await this.#attempt();
  }

  stop(): void {
    this.#ending.abort();
    clearTimeout(this.#timer);
  }

  get #isStopped(): boolean {
    return this.#ending.signal.aborted;
  }

  async #attempt(): Promise<void> {
    const found = await Promise.all(this.#sources.map((source) => this.#ask(source)));
    if (this.#isStopped) return;
    // A source may give a host without a port. Joining such a host tries the default port and our own port. So if a
    // member uses one of these two ports, its bare host counts as a known address too.
    const ownPort = this.#cluster.self.port;
    const known = new Set(
      this.#cluster
        .members()
        .flatMap(({ address, host, port }) =>
          port === DEFAULT_PORT || port === ownPort ? [address, host] : [address],
        ),
    );
    const unknown = [...new Set(found.flat())].filter((address) => !known.has(address));
    await this.#join(shuffled(unknown).slice(0, ADDRESSES_PER_JOIN));
    if (this.#isStopped) return;
    const isAlone = this.#cluster.members().length === 1;
    this.#failures = isAlone ? this.#failures + 1 : 0;
    const pauseMs = backoffMs(PAUSE, isAlone ? this.#failures : Number.POSITIVE_INFINITY, Math.random());
    this.#timer = setTimeout(() => void this.#attempt(), pauseMs).unref();
  }

  async #ask(source: Source): Promise<string[]> {
    try {
      const addresses = await source.find(this.#ending.signal);
      if (this.#problems.delete(source)) this.#log.info({ source: source.text }, 'members can be looked up again');
      return addresses;
    } catch (error) {
      const { message } = error as Error;
      // Log each problem once, not at every attempt.
      if (this.#problems.get(source) !== message && !this.#isStopped)
        this.#log.warn({ source: source.text, problem: message }, 'members could not be looked up');
      this.#problems.set(source, message);
      return [];
    }
  }

  async #join(addresses: readonly string[]): Promise<void> {
    if (addresses.length === 0) return;
    try {
      const joined = await this.#cluster.join(addresses);
      this.#log.info({ joined, addresses }, 'joined through members that were looked up');
    } catch (error) {
      // This is logged only as info, because the members at these addresses may have just stopped, or not have started
      // yet.
      if (!this.#isStopped) this.#log.info({ addresses, problem: (error as Error).message }, 'nobody answered there');
    }
  }
}

function shuffled<T>(values: readonly T[]): T[] {
  return values
    .map((value) => ({ value, order: Math.random() }))
    .sort((a, b) => a.order - b.order)
    .map(({ value }) => value);
}
