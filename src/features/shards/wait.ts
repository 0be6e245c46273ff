import { HearsayError } from '../../core/util/errors.ts';
import type { Group } from './group.ts';
import { surveyStatus } from './status.ts';

/** The polling interval of a wait. */
const POLL = { firstMs: 50, maxMs: 500 };
/**
 * When a wait has lasted this long, ms, a warning says what it is waiting for. The warning is repeated each time the
 * wait's duration has doubled.
 */
const WARNING_MS = 10_000;
/** Maximum number of hosts that a message names. */
const NAMES_SHOWN = 3;
/**
 * The value of `Wait.obstacle` until `minUptimeMs` is over. The program has configured this delay itself, so it causes
 * no warning.
 */
const WARM_UP = 'the end of its `minUptimeMs`';

/** One call of ready() or settled(). */
export class Wait {
  /** The last known reason why the wait has not ended. */
  obstacle: string | undefined;
  readonly #group: Group;
  readonly #goal: 'settled' | 'ready';

  constructor(group: Group, goal: 'settled' | 'ready') {
    this.#group = group;
    this.#goal = goal;
  }

  /**
   * Polls until the wait is over or `signal` aborts. Rejects with ERR_CLUSTER_STOPPED, and with ERR_CONFIG_INVALID when
   * this host's `count` or store differs from that of the others.
   */
  async run(signal: AbortSignal | undefined): Promise<void> {
    const group = this.#group;
    const { context } = group;
    const beganMs = context.clock.now();
    let warningMs = WARNING_MS;
    for (const pause = context.backoff(POLL); ; await pause()) {
      if (context.isStopped) throw new HearsayError('ERR_CLUSTER_STOPPED', `${context.name}: the cluster was stopped`);
      if (signal?.aborted) return;
      if (group.host?.isMismatched)
        throw new HearsayError('ERR_CONFIG_INVALID', `${context.name}: ${group.host.mismatch}`);
      this.obstacle = await (this.#goal === 'ready' ? this.#beforeReady() : this.#beforeSettled());
      if (this.obstacle === undefined) return;
      const waitedMs = context.clock.now() - beganMs;
      if (waitedMs >= warningMs && this.obstacle !== WARM_UP && !context.isStopped) {
        const message = `${this.#goal}() has waited ${Math.floor(waitedMs / 1000)} s for ${this.obstacle}`;
        context.warn('HEARSAY_SHARD_WAITING', this.#goal, message);
        warningMs = 2 * waitedMs;
      }
    }
  }

  async #beforeSettled(): Promise<string | undefined> {
    const own = this.#beforeOwnShards();
    if (own) return own;
    const { isSettled, hosts, unavailable } = await surveyStatus(this.#group.context);
    if (isSettled) return undefined;
    if (hosts.length === 0) return 'a host';
    const silent = hosts.filter(({ state }) => state === 'silent');
    if (silent.length > 0) return `a reply of ${namesOf(silent)}`;
    if (unavailable > 0) return `an owner for ${unavailable} of the shards`;
    const giving = hosts.filter(({ moving }) => moving.length > 0);
    return giving.length > 0 ? `the handoffs of ${namesOf(giving)}` : 'all hosts to see the same hosts';
  }

  async #beforeReady(): Promise<string | undefined> {
    const { context, host } = this.#group;
    if (!host) return undefined;
    const { view } = context.hosts;
    if (!host.claims.checkInformed()) return 'all members to say whether they are hosts';
    const own = view.hosts.length >= host.quorum && this.#beforeOwnShards();
    if (own) return own;
    // Wait for a reply from every host. Our status request introduces us as a host, so a reply proves that the other
    // host knows us, and can hand its shards to us when it drains.
    const replies = await Promise.all(view.hosts.map(({ name }) => context.statusOf(name, 'brief')));
    const silent = view.hosts.filter((_, i) => !replies[i]);
    if (silent.length > 0) return `a reply of ${namesOf(silent)}`;
    return context.hosts.view === view ? undefined : 'the list of hosts to stop changing';
  }

  /** Describes what this host still waits for; undefined when all shards that it should have are open. */
  #beforeOwnShards(): string | undefined {
    const { context, host } = this.#group;
    if (!host) return undefined;
    const { view } = context.hosts;
    const missing = Array.from({ length: view.size }, (_, id) => id).filter(
      (id) => view.target(id)?.name === context.port.node && host.copies.get(id)?.phase !== 'open',
    );
    if (missing.length === 0 && !host.isWarming) return undefined;
    if (host.standby.storeError !== undefined) return `its store: ${host.standby.storeError}`;
    if (host.isWarming) return WARM_UP;
    if (!host.hasQuorum) return `a quorum of ${host.quorum} hosts`;
    const shards = `${missing.length} of its shards`;
    if (host.copies.failures > 0) return `${shards}, whose \`gain\` fails`;
    const owners = view.hosts.filter(({ name }) => missing.some((id) => host.claims.owners.get(id) === name));
    return owners.length > 0 ? `${shards}, last seen on ${namesOf(owners)}` : shards;
  }
}

function namesOf(hosts: readonly { readonly name: string }[]): string {
  const names = hosts.slice(0, NAMES_SHOWN).map(({ name }) => JSON.stringify(name));
  return names.join(', ') + (hosts.length > NAMES_SHOWN ? ` and ${hosts.length - NAMES_SHOWN} more` : '');
}
