import { type NetworkFaults, splitOff } from '../../../src/lab/sim/chaos/testbed.ts';

/** Once the injected faults are over, the shards must settle within this time, ms. */
export const SHARDS_SETTLE_MS = 90_000;
const POLL_MS = 500;

/** The program that each shard host executes in a chaos test. */
export interface HostProgram {
  startLoad(): void;
  /** The number of hosts; 0 until the shards have settled. */
  settledHosts(): Promise<number>;
}

/** What a program needs from its process. */
export interface ProgramPort<Entry> {
  record(entry: Entry): void;
  sleep(ms: number): Promise<void>;
}

export type ResultOf<Program, Method extends keyof Program> = Program[Method] extends () => infer Result
  ? Awaited<Result>
  : never;

/**
 * The environment of a chaos test: processes that each run `Program`, and one shared log (the ledger) of what they
 * record. The processes are either simulated, or real ones in network namespaces.
 */
export interface HostTestbed<Program, Entry> {
  readonly nowMs: number;
  /** The clock of the hosts, ms since 1970. */
  readonly wallMs: number;
  wait(ms: number): Promise<void>;
  /** Starts a process, which becomes a host once it has joined. */
  start(name: string, seeds: readonly string[]): Promise<void>;
  stop(name: string, how: 'leave' | 'kill'): Promise<void>;
  pause(name: string, ms: number): void;
  /** Blocks the event loop of the program, and not the engine. */
  block(name: string, ms: number): void;
  setNetwork(faults: NetworkFaults): Promise<void>;
  call<Method extends keyof Program>(name: string, method: Method): Promise<ResultOf<Program, Method>>;
  record(entry: Entry): void;
  ledger(): readonly Entry[];
}

export interface HostFault {
  readonly kind: 'cut' | 'pause' | 'block' | 'join' | 'leave' | 'kill' | 'restart';
  readonly hosts: readonly string[];
  /** `atMs` is when the fault begins within its episode. `ms` is how long a cut, a pause or a block lasts. */
  readonly atMs?: number;
  readonly ms?: number;
}

export type HostEvent =
  | { readonly type: 'killed'; readonly host: string }
  /** Some host was cut off, paused or declared dead. */
  | { readonly type: 'split' };

export function describeFault({ kind, hosts, atMs, ms }: Omit<HostFault, 'kind'> & { readonly kind: string }): string {
  return `${kind} ${[...new Set(hosts)].join('+')} at ${atMs} ms${ms ? ` for ${ms} ms` : ''}`;
}

/** The running hosts of a testbed, and the faults that strike them. */
export class Hosts {
  /** The names of the running hosts, in the order in which they were started. */
  readonly names = new Set<string>();
  /** The longest time that the shards needed to settle, ms. */
  slowestSettleMs = 0;
  readonly #testbed: Omit<HostTestbed<HostProgram, HostEvent>, 'ledger'>;

  constructor(testbed: Omit<HostTestbed<HostProgram, HostEvent>, 'ledger'>) {
    this.#testbed = testbed;
  }

  get oldest(): string {
    const [name = ''] = this.names;
    return name;
  }

  async start(name: string): Promise<void> {
    await this.#testbed.start(name, [...this.names]);
    this.names.add(name);
  }

  async startLoad(): Promise<void> {
    await Promise.all([...this.names].map((name) => this.#testbed.call(name, 'startLoad')));
  }

  /** Resolves when the fault is over. */
  async inflict({ kind, hosts, atMs = 0, ms = 0 }: HostFault): Promise<void> {
    const testbed = this.#testbed;
    await testbed.wait(atMs);
    if (kind === 'cut' || kind === 'pause') testbed.record({ type: 'split' });
    if (kind === 'cut') await testbed.setNetwork({ isCut: splitOff(...hosts) });
    else if (kind === 'pause' || kind === 'block') for (const name of hosts) testbed[kind](name, ms);
    else await Promise.all(hosts.map((name) => this.#replace(name, kind)));
    await testbed.wait(ms);
    if (kind === 'cut') await testbed.setNetwork({});
  }

  async settle(): Promise<void> {
    const testbed = this.#testbed;
    const beganMs = testbed.nowMs;
    do {
      if (testbed.nowMs - beganMs > SHARDS_SETTLE_MS)
        throw new Error(`unsettled: the shards have not settled within ${SHARDS_SETTLE_MS} ms`);
      await testbed.wait(POLL_MS);
    } while ((await testbed.call(this.oldest, 'settledHosts')) !== this.names.size);
    this.slowestSettleMs = Math.max(this.slowestSettleMs, testbed.nowMs - beganMs);
  }

  async #replace(name: string, kind: 'join' | 'leave' | 'kill' | 'restart'): Promise<void> {
    const testbed = this.#testbed;
    if (this.names.delete(name)) await testbed.stop(name, kind === 'kill' ? kind : 'leave');
    if (kind === 'kill') testbed.record({ type: 'killed', host: name });
    if (kind !== 'join' && kind !== 'restart') return;
    await this.start(name);
    await testbed.call(name, 'startLoad');
  }
}
