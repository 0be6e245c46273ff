import type { Shards, Singleton } from '../../../src/cluster/api/calls/shards.ts';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { textOf } from '../../../src/core/util/bytes.ts';
import type { HearsayError } from '../../../src/core/util/errors.ts';
import { HASH_START, hashBytes } from '../../../src/core/util/hash.ts';
import { Prng } from '../../../src/core/util/prng.ts';
import { hashOf } from '../../../src/core/util/rendezvous.ts';
import type { ProgramPort } from './hosts.ts';
import type { LedgerEntry, ShardSetup } from './ledger.ts';

const KEYS = Array.from({ length: 16 }, (_, i) => `key-${i}`);

const parse = (state: Uint8Array | undefined): string[] => (state ? JSON.parse(textOf(state)) : []);

/** A host whose shards are lists of uniquely named writes. It uses only the public API. */
export class ShardProgram {
  readonly #cluster: Cluster;
  readonly #port: ProgramPort<LedgerEntry>;
  readonly #shards: Shards;
  readonly #large: Singleton | undefined;
  readonly #prng: Prng;
  readonly #running = new Set<Promise<unknown>>();
  #writes = 0;
  #isLoaded = false;

  constructor(
    cluster: Cluster,
    { options, hasMerge, callbackMs, writeMs, largeStateBytes }: ShardSetup,
    port: ProgramPort<LedgerEntry>,
  ) {
    const { record, sleep } = port;
    const host = cluster.name;
    const work = () => callbackMs > 0 && sleep(this.#prng.below(callbackMs + 1));
    const merge = async (winner: Uint8Array, loser: Uint8Array): Promise<string> => {
      await work();
      return JSON.stringify([...new Set([...parse(winner), ...parse(loser)])]);
    };
    this.#cluster = cluster;
    this.#port = port;
    this.#prng = new Prng(hashOf(`${host}/${writeMs}/${cluster.self.startedAt}`));
    this.#shards = cluster.shards('lists', {
      ...options,
      ...(hasMerge && { merge }),
      gain: async ({ id, state }) => {
        record({ type: 'gain', host, id, writes: parse(state) });
        await work();
        return { id, writes: parse(state) };
      },
      answer: async ({ id, writes }, { data }) => {
        const write = textOf(data);
        if (write === '') return JSON.stringify(writes);
        record({ type: 'ran', host, id, write });
        await work();
        return writes.push(write);
      },
      lose: async ({ id, writes }) => {
        await work();
        record({ type: 'lose', host, id, writes: [...writes] });
        return JSON.stringify(writes);
      },
      onLoss: ({ id, reason, state }) => record({ type: 'loss', id, reason, writes: parse(state) }),
    });
    if (largeStateBytes)
      this.#large = cluster.singleton('large', {
        ...(options.quorum && { quorum: options.quorum }),
        gain: ({ state }): Uint8Array =>
          state ?? new Uint8Array(new Uint32Array(largeStateBytes / 4).map(() => this.#prng.next()).buffer),
        answer: (state) => String(hashBytes(HASH_START, state)),
        lose: (state) => state,
      });
    for (const event of ['dead', 'zoneUnreachable'] as const) cluster.on(event, () => record({ type: 'split' }));
    void this.#load(writeMs);
  }

  startLoad(): void {
    this.#isLoaded = true;
  }

  async stopLoad(): Promise<void> {
    this.#isLoaded = false;
    await Promise.all(this.#running);
  }

  /** Writes to each key. */
  async fill(): Promise<void> {
    await Promise.all(KEYS.map((key) => this.#write(key)));
  }

  /** The contents of all shards. */
  async read(): Promise<string[]> {
    return (await Promise.all(KEYS.map((key) => this.#shards.ask(key)))).flatMap(parse);
  }

  /** True when all shards answer. */
  isServed(): Promise<boolean> {
    return this.read().then(
      () => true,
      () => false,
    );
  }

  async hashLargeState(): Promise<string | undefined> {
    return this.#large && textOf(await this.#large.ask('', { timeoutMs: 0 }));
  }

  /** The number of hosts; 0 until the shards have settled. */
  async settledHosts(): Promise<number> {
    const { isSettled, hosts } = await this.#shards.status();
    return isSettled ? hosts.length : 0;
  }

  async #load(writeMs: number): Promise<void> {
    for (; !this.#cluster.isStopped; await this.#port.sleep(writeMs))
      if (this.#isLoaded) void this.#write(KEYS[this.#prng.below(KEYS.length)] as string);
  }

  async #write(key: string): Promise<void> {
    const { record } = this.#port;
    const { name, self } = this.#cluster;
    const write = `${name}/${self.startedAt}/${++this.#writes}`;
    const call = this.#shards.ask(key, write).then(
      () => record({ type: 'acknowledged', write }),
      ({ code }: HearsayError) => record({ type: code === 'ERR_SHARD_UNAVAILABLE' ? 'refused' : 'failed', write }),
    );
    this.#running.add(call);
    await call;
    this.#running.delete(call);
  }
}
