import { type HostFault, Hosts, type HostTestbed } from '../shards/hosts.ts';
import { checkAlarms } from './check-alarms.ts';
import { checkActorLedger } from './check-ledger.ts';
import { type ActorEntry, walletKey } from './ledger.ts';
import type { ActorProgram } from './program.ts';

/** Calls may keep failing for this long after a fault has ended, ms. */
export const HEALING_MS = 5000;
/** The load continues for this long after HEALING_MS, ms. */
const HEALED_LOAD_MS = 1500;
const POLL_MS = 100;
/**
 * The delay between a new host's start and its injected stall, ms. By then the other hosts have only just learned of
 * the new host.
 */
const START_MS = 2;
/** The actor key whose database row is locked during a `lock` fault. */
export const LOCKED_KEY = walletKey(0);

/** The faults that need real servers: the synchronous standby is away, or takes over from the primary. */
const STANDBY_FAULTS = ['stalledStandby', 'switchover'] as const;

export interface DatabaseFault extends Omit<HostFault, 'kind'> {
  /** `databaseCut` drops all packets between the database and `hosts`. The other kinds do not use `hosts`. */
  readonly kind: 'databaseCut' | 'powerLoss' | 'lock' | (typeof STANDBY_FAULTS)[number];
}

export interface StartFault extends Omit<HostFault, 'kind'> {
  /**
   * `pausedStart` and `blockedStart`: a host joins, and stalls for `ms` just after it has opened its actors.
   * `restartAll`: all hosts are killed, and start again after `ms`.
   */
  readonly kind: 'pausedStart' | 'blockedStart' | 'restartAll';
}

export type ActorFault = HostFault | StartFault | DatabaseFault;

/** The database of all hosts. */
export interface Database {
  /** Resolves with the function that ends the fault. */
  begin(fault: DatabaseFault): Promise<() => Promise<void>>;
}

/** Plays episodes of faults under load, and checks the hosts, the calls, the money and the alarms after each. */
export class ActorRun {
  readonly hosts: Hosts;
  readonly #testbed: HostTestbed<ActorProgram, ActorEntry>;
  readonly #database: Database;
  /** The longest pause of each process so far, ms. */
  readonly #pausedMs = new Map<string, number>();

  constructor(testbed: HostTestbed<ActorProgram, ActorEntry>, database: Database) {
    this.hosts = new Hosts(testbed);
    this.#testbed = testbed;
    this.#database = database;
  }

  async play(names: readonly string[], episodes: readonly (readonly ActorFault[])[]): Promise<void> {
    const { hosts } = this;
    for (const name of names) await hosts.start(name);
    await hosts.settle();
    await this.#testbed.call(hosts.oldest, 'setFailingAlarms');
    for (const faults of episodes) await this.#playEpisode(faults);
  }

  async #playEpisode(faults: readonly ActorFault[]): Promise<void> {
    const { hosts } = this;
    const testbed = this.#testbed;
    const struck = faults.flatMap((fault) => (isOfDatabase(fault) ? [] : fault.hosts));
    testbed.record({ type: 'faults', pairs: await this.#touchedPairs(faults), hosts: struck });
    await hosts.startLoad();
    await Promise.all(faults.map((fault) => this.#begin(fault)));
    testbed.record({ type: 'over' });
    await Promise.all([
      ...[...hosts.names].map((name) => this.#checkReady(name)),
      // Do not record 'settled' after a database fault. An operation may still hang on a database connection and fail
      // later, and the shards' status does not show that.
      hosts.settle().then(() => faults.some(isOfDatabase) || testbed.record({ type: 'settled' })),
      testbed.wait(HEALING_MS).then(() => testbed.record({ type: 'healed', at: testbed.wallMs })),
    ]);
    await testbed.wait(HEALED_LOAD_MS);
    await Promise.all([...hosts.names].map((name) => testbed.call(name, 'stopLoad')));
    await hosts.settle();
    await testbed.call(hosts.oldest, 'audit');
    checkActorLedger(testbed.ledger());
    checkAlarms(testbed.ledger());
  }

  async #checkReady(name: string): Promise<void> {
    const problem = await this.#testbed.call(name, 'whyNotReady');
    if (problem) throw new Error(`unready: ${name} is not ready after the faults: ${problem}`);
  }

  #begin(fault: ActorFault): Promise<void> {
    if (isOfDatabase(fault)) return this.#inflict(fault);
    if (!isOfStart(fault)) return this.#strike(fault);
    return fault.kind === 'restartAll' ? this.#restartAll(fault) : this.#stallStart(fault);
  }

  async #stallStart(fault: StartFault): Promise<void> {
    await this.#strike({ ...fault, kind: 'join', ms: 0 });
    await this.#strike({ ...fault, kind: fault.kind === 'pausedStart' ? 'pause' : 'block', atMs: START_MS });
  }

  async #restartAll({ atMs = 0, ms = 0 }: StartFault): Promise<void> {
    const { hosts } = this;
    const names = [...hosts.names];
    await hosts.inflict({ kind: 'kill', hosts: names, atMs, ms });
    this.#pausedMs.clear();
    for (const name of names) await hosts.start(name);
    await hosts.startLoad();
  }

  async #inflict(fault: DatabaseFault): Promise<void> {
    await this.#testbed.wait(fault.atMs ?? 0);
    const end = await this.#database.begin(fault);
    await this.#testbed.wait(fault.ms ?? 0);
    await end();
  }

  async #strike(fault: HostFault): Promise<void> {
    await this.hosts.inflict(fault);
    for (const name of fault.hosts) {
      const pausedMs = this.#pausedMs.get(name) ?? 0;
      if (fault.kind === 'pause') this.#pausedMs.set(name, Math.max(pausedMs, fault.ms ?? 0));
      else if (fault.kind === 'restart') this.#pausedMs.delete(name);
      else if (fault.kind === 'kill') await this.#whileExcused(name, pausedMs);
    }
  }

  /**
   * Waits until no host lists the killed host `name` any more, but no longer than its pause allowance. The allowance is
   * the extra silence that members tolerate from a host that has paused before (protocol §24.7). The members wait that
   * long by design, so this time counts as part of the fault, not of the recovery.
   */
  async #whileExcused(name: string, pausedMs: number): Promise<void> {
    const testbed = this.#testbed;
    const endMs = testbed.nowMs + excusedMs(pausedMs);
    while (testbed.nowMs < endMs) {
      const lists = await Promise.all([...this.hosts.names].map((host) => testbed.call(host, 'members')));
      if (!lists.flat().includes(name)) return;
      await testbed.wait(Math.max(0, Math.min(POLL_MS, endMs - testbed.nowMs)));
    }
  }

  /**
   * Returns the wallet and shop pairs that the faults may affect. Overlapping faults affect all pairs, because one
   * fault can move shards to the host that the other one strikes. A host that stalls during its start also affects all
   * pairs.
   */
  async #touchedPairs([fault, ...more]: readonly ActorFault[]): Promise<number[]> {
    const pairs = await this.#testbed.call(this.hosts.oldest, 'placement');
    const lockedShard = pairs[0]?.shards[0] as number;
    const isTouched = ({ shards, owners }: (typeof pairs)[number]): boolean => {
      if (!fault || more.length > 0 || ['cut', 'powerLoss', ...STANDBY_FAULTS].includes(fault.kind) || isOfStart(fault))
        return true;
      if (fault.kind === 'lock') return shards.includes(lockedShard);
      const isPlanned = fault.kind === 'join' || fault.kind === 'leave' || fault.kind === 'restart';
      return !isPlanned && owners.some((owner) => fault.hosts.includes(owner));
    };
    return pairs.flatMap((pair, i) => (isTouched(pair) ? i : []));
  }
}

function isOfDatabase(fault: ActorFault): fault is DatabaseFault {
  return ['databaseCut', 'powerLoss', 'lock', ...STANDBY_FAULTS].includes(fault.kind);
}

function isOfStart(fault: ActorFault): fault is StartFault {
  return fault.kind === 'pausedStart' || fault.kind === 'blockedStart' || fault.kind === 'restartAll';
}

/** How much longer the cluster may wait for a member that has announced a pause of `pausedMs`, ms. */
function excusedMs(pausedMs: number): number {
  if (pausedMs <= 320) return 0;
  if (pausedMs <= 1120) return 1000;
  return pausedMs <= 2320 ? 2500 : 6000;
}
