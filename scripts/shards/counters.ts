// What the processes of `make shards` and of the chaos scenario do. It uses only the public API.
import { createHash, randomBytes } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster, HearsayError, Shards } from 'hearsay';

export const QUORUM = 3;
/** Each key has one client, which makes one call at a time. So it knows what each answer must be. */
const KEYS = 64;
const PAUSE_MS = 50;
const LARGE_STATE_BYTES = 16 * 1024 * 1024;

/** A line of the ledger: a host has begun or ended to own a shard. */
export interface Ownership {
  readonly host: string;
  readonly id: number;
  readonly isGain: boolean;
}

/** What the clients have seen. */
export interface Tally {
  acknowledged: number;
  failed: number;
  ranTwice: number;
  /** The shard of each answer that was lower than it should be. */
  lost: number[];
  /** The longest time between two answers for one key, ms. */
  longestGapMs: number;
  suspicions: number;
}

const emptyTally = (): Tally => ({ acknowledged: 0, failed: 0, ranTwice: 0, lost: [], longestGapMs: 0, suspicions: 0 });
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

/** The conductor calls these methods by name. Arguments and results are JSON. */
export class Counters {
  readonly #cluster: Cluster;
  #tally = emptyTally();
  /** When the latest acknowledged call for each key began. */
  readonly #servedMs = new Map<string, number>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** All hosts append to one ledger, so its lines are in the order of the events. */
  host(ledger: string): void {
    const note = (id: number, isGain: boolean): void =>
      appendFileSync(ledger, `${JSON.stringify({ host: this.#cluster.name, id, isGain } satisfies Ownership)}\n`);
    this.#cluster.shards('counters', {
      quorum: QUORUM,
      gain: ({ id, state }) => {
        note(id, true);
        return { id, counts: new Map<string, number>(state ? JSON.parse(textOf(state)) : []) };
      },
      answer: ({ counts }, { key }) => counts.set(key, (counts.get(key) ?? 0) + 1).get(key),
      lose: ({ id, counts }) => {
        note(id, false);
        return JSON.stringify([...counts]);
      },
    });
  }

  /** Hosts a singleton with 16 MiB of random state. */
  hostLargeState(): void {
    this.#cluster.singleton('large', {
      quorum: QUORUM,
      gain: ({ state }): Uint8Array => state ?? randomBytes(LARGE_STATE_BYTES),
      answer: (state) => createHash('sha256').update(state).digest('hex'),
      lose: (state) => state,
    });
  }

  async hashLargeState(): Promise<string> {
    return textOf(await this.#cluster.singleton('large').ask('', { timeoutMs: 0 }));
  }

  /** Resolves when the shards have settled on this many hosts. */
  async settled(hosts: number): Promise<void> {
    for (; ; await sleep(50)) {
      const status = await this.#shards.status();
      if (status.isSettled && status.hosts.length === hosts) return;
    }
  }

  startLoad(): void {
    this.#cluster.on('suspect', () => this.#tally.suspicions++);
    for (let i = 0; i < KEYS; i++) void this.#increment(`key-${i}`);
  }

  /** Waits until a new call for each key is acknowledged. Returns the tally, and begins the next one. */
  async takeTally(): Promise<Tally> {
    const beganMs = performance.now();
    while (this.#servedMs.size < KEYS || Math.min(...this.#servedMs.values()) < beganMs) await sleep(PAUSE_MS);
    const tally = this.#tally;
    this.#tally = emptyTally();
    return tally;
  }

  get #shards(): Shards {
    return this.#cluster.shards('counters');
  }

  async #increment(key: string): Promise<void> {
    const shards = this.#shards;
    let count = 0;
    let unknown = 0;
    for (let answeredMs = performance.now(); !this.#cluster.isStopped; await sleep(PAUSE_MS)) {
      const beganMs = performance.now();
      try {
        const answer = Number(textOf(await shards.ask(key)));
        const tally = this.#tally;
        tally.acknowledged++;
        if (answer <= count) tally.lost.push(shards.shardOf(key));
        if (answer > count + 1 + unknown) tally.ranTwice++;
        tally.longestGapMs = Math.max(tally.longestGapMs, Math.round(performance.now() - answeredMs));
        [count, unknown, answeredMs] = [answer, 0, performance.now()];
        this.#servedMs.set(key, beganMs);
      } catch (error) {
        this.#tally.failed++;
        if ((error as HearsayError).code === 'ERR_OUTCOME_UNKNOWN') unknown++;
      }
    }
  }
}

export type Method = keyof Counters;

/** Runs a call of the conductor. */
export function perform(counters: Counters, [method, argument]: readonly [Method, unknown?]): unknown {
  return (counters[method] as (argument: unknown) => unknown).call(counters, argument);
}
