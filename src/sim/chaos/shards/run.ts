import { type NetworkFaults, splitOff } from '../testbed.ts';
import { checkLedger } from './check-ledger.ts';
import type { LedgerEntry, ShardSetup } from './ledger.ts';
import type { ShardProgram } from './program.ts';

/** After their faults, the shards must settle within this time, ms. */
export const SHARDS_SETTLE_MS = 90_000;
const POLL_MS = 500;

/** Processes that run a ShardProgram: simulated ones, or real ones in network namespaces. */
export interface ShardTestbed {
  readonly nowMs: number;
  wait(ms: number): Promise<void>;
  /** Starts a process, which becomes a host once it has joined. */
  start(name: string, seeds: readonly string[]): Promise<void>;
  stop(name: string, how: 'leave' | 'kill'): Promise<void>;
  pause(name: string, ms: number): void;
  /** Blocks the event loop of the program, and not the engine. */
  block(name: string, ms: number): void;
  setNetwork(faults: NetworkFaults): Promise<void>;
  call<M extends keyof ShardProgram>(name: string, method: M): Promise<Awaited<ReturnType<ShardProgram[M]>>>;
  record(entry: LedgerEntry): void;
  ledger(): readonly LedgerEntry[];
}

export interface ShardFault {
  readonly kind: 'cut' | 'pause' | 'block' | 'join' | 'leave' | 'kill' | 'restart';
  readonly hosts: readonly string[];
  /** When it begins in its episode, and how long a cut, a pause or a block lasts, ms. */
  readonly atMs?: number;
  readonly ms?: number;
}

/** Plays episodes of overlapping faults under load, and checks the contents of the shards after each. */
export class ShardRun {
  /** The longest time that the shards needed to settle, ms. */
  slowestSettleMs = 0;
  readonly #testbed: ShardTestbed;
  readonly #setup: ShardSetup;
  readonly #hosts = new Set<string>();

  constructor(testbed: ShardTestbed, setup: ShardSetup) {
    this.#testbed = testbed;
    this.#setup = setup;
  }

  async play(hosts: readonly string[], episodes: readonly (readonly ShardFault[])[]): Promise<void> {
    const testbed = this.#testbed;
    for (const name of hosts) await this.#start(name);
    await this.#settle();
    for (const faults of episodes) {
      await Promise.all([...this.#hosts].map((name) => testbed.call(name, 'startLoad')));
      await Promise.all(faults.map((fault) => this.#inflict(fault)));
      await this.#settle();
    }
  }

  async #start(name: string): Promise<void> {
    await this.#testbed.start(name, [...this.#hosts]);
    this.#hosts.add(name);
  }

  async #inflict({ kind, hosts, atMs = 0, ms = 0 }: ShardFault): Promise<void> {
    const testbed = this.#testbed;
    await testbed.wait(atMs);
    if (kind === 'cut' || kind === 'pause') testbed.record({ type: 'split' });
    if (kind === 'cut') await testbed.setNetwork({ isCut: splitOff(...hosts) });
    else if (kind === 'pause' || kind === 'block') for (const name of hosts) testbed[kind](name, ms);
    else await Promise.all(hosts.map((name) => this.#replace(name, kind)));
    await testbed.wait(ms);
    if (kind === 'cut') await testbed.setNetwork({});
  }

  async #replace(name: string, kind: 'join' | 'leave' | 'kill' | 'restart'): Promise<void> {
    const testbed = this.#testbed;
    if (this.#hosts.delete(name)) await testbed.stop(name, kind === 'kill' ? kind : 'leave');
    if (kind === 'kill') testbed.record({ type: 'killed', host: name });
    if (kind !== 'join' && kind !== 'restart') return;
    await this.#start(name);
    await testbed.call(name, 'startLoad');
  }

  async #settle(): Promise<void> {
    const testbed = this.#testbed;
    const [reader = ''] = this.#hosts;
    const beganMs = testbed.nowMs;
    do {
      if (testbed.nowMs - beganMs > SHARDS_SETTLE_MS)
        throw new Error(`unsettled: the shards have not settled within ${SHARDS_SETTLE_MS} ms`);
      await testbed.wait(POLL_MS);
    } while ((await testbed.call(reader, 'settledHosts')) !== this.#hosts.size);
    this.slowestSettleMs = Math.max(this.slowestSettleMs, testbed.nowMs - beganMs);
    await Promise.all([
      testbed.call(reader, 'fill'),
      ...[...this.#hosts].map((name) => testbed.call(name, 'stopLoad')),
    ]);
    testbed.record({ type: 'settled', writes: await testbed.call(reader, 'read') });
    checkLedger(testbed.ledger(), this.#setup);
  }
}
