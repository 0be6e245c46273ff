import { checkLedger } from './check-ledger.ts';
import { type HostFault, Hosts, type HostTestbed } from './hosts.ts';
import type { LedgerEntry, ShardSetup } from './ledger.ts';
import type { ShardProgram } from './program.ts';

/** Plays episodes of overlapping faults under load, and checks the contents of the shards after each. */
export class ShardRun {
  readonly hosts: Hosts;
  readonly #testbed: HostTestbed<ShardProgram, LedgerEntry>;
  readonly #setup: ShardSetup;

  constructor(testbed: HostTestbed<ShardProgram, LedgerEntry>, setup: ShardSetup) {
    this.hosts = new Hosts(testbed);
    this.#testbed = testbed;
    this.#setup = setup;
  }

  async play(names: readonly string[], episodes: readonly (readonly HostFault[])[]): Promise<void> {
    const { hosts } = this;
    for (const name of names) await hosts.start(name);
    await this.check();
    for (const faults of episodes) {
      await hosts.startLoad();
      await Promise.all(faults.map((fault) => hosts.inflict(fault)));
      await this.check();
    }
  }

  /** Lets the shards settle, and throws when the ledger shows a violation. */
  async check(): Promise<void> {
    const testbed = this.#testbed;
    const { names, oldest } = this.hosts;
    await this.hosts.settle();
    await Promise.all([testbed.call(oldest, 'fill'), ...[...names].map((name) => testbed.call(name, 'stopLoad'))]);
    testbed.record({ type: 'settled', writes: await testbed.call(oldest, 'read') });
    checkLedger(testbed.ledger(), this.#setup);
  }
}
