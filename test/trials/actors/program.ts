import type { Shards } from '../../../src/cluster/api/calls/shards.ts';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { errorMessage } from '../../../src/core/util/error-message.ts';
import type { HearsayError } from '../../../src/core/util/errors.ts';
import { Prng } from '../../../src/core/util/prng.ts';
import { hashOf } from '../../../src/core/util/rendezvous.ts';
import type { Actors } from '../../../src/extensions/actors/index.ts';
import {
  type Account,
  type ActorProgramPort,
  type ActorSetup,
  OPENING_CENTS,
  PAIRS,
  shopKey,
  walletKey,
} from './ledger.ts';
import { Reminders } from './reminders.ts';

interface Methods {
  reserve(wallet: Account, id: string): void;
  deliver(wallet: Account, shop: string): Promise<void>;
  credit(shop: Account, id: string): void;
  read(account: Account): Account;
}

/** Each host is ready within this time of the end of the faults, ms. */
const READY_MS = 5000;
const ALL_PAIRS = Array.from({ length: PAIRS }, (_, pair) => pair);

/**
 * The program of one host. It runs wallets that pay shops, and actors with alarms. A payment takes two calls, reserve()
 * and deliver(), as docs/actors.md describes.
 */
export class ActorProgram {
  readonly #cluster: Cluster;
  readonly #port: ActorProgramPort;
  readonly #accounts: Actors<Methods>;
  readonly #reminders: Reminders;
  readonly #running = new Set<Promise<unknown>>();
  #calls = 0;
  #isLoaded = false;

  constructor(cluster: Cluster, setup: ActorSetup, port: ActorProgramPort) {
    const methods = {
      reserve(wallet, id) {
        if (wallet.cents === 0) throw new port.CallRefused('the wallet is empty');
        wallet.cents--;
        wallet.transfers.push(id);
      },
      deliver: async (wallet, shop) => {
        await Promise.all(wallet.transfers.splice(0).map((id) => this.#accounts.get(shop).credit(id)));
      },
      credit(shop, id) {
        if (shop.transfers.includes(id)) return;
        shop.cents++;
        shop.transfers.push(id);
      },
      read: (account) => account,
    } satisfies Methods;
    const init = (): Account => ({ cents: OPENING_CENTS, transfers: [] });
    this.#cluster = cluster;
    this.#port = port;
    this.#accounts = port.actors(cluster, 'accounts', { ...setup.options, store: port.store, init, methods });
    this.#reminders = new Reminders(cluster, setup, port);
    void this.#load(setup.payMs);
  }

  startLoad(): void {
    this.#isLoaded = true;
  }

  async stopLoad(): Promise<void> {
    this.#isLoaded = false;
    await Promise.all(this.#running);
  }

  /** Delivers all transfers, and records all accounts and alarms. */
  async audit(): Promise<void> {
    const read = (keyOf: (pair: number) => string) =>
      Promise.all(ALL_PAIRS.map((pair) => this.#accounts.get(keyOf(pair)).read()));
    await Promise.all(ALL_PAIRS.map((pair) => this.#accounts.get(walletKey(pair)).deliver(shopKey(pair))));
    this.#port.record({ type: 'audit', wallets: await read(walletKey), shops: await read(shopKey) });
    await this.#reminders.audit();
  }

  setFailingAlarms(): Promise<void> {
    return this.#reminders.setFailing();
  }

  /** Resolves with undefined when this host is ready. If it is not ready within READY_MS, resolves with the reason. */
  async whyNotReady(): Promise<string | undefined> {
    const late = new AbortController();
    void this.#port.sleep(READY_MS).then(() => late.abort());
    const waits = this.#allShards.map((shards) => shards.ready({ signal: late.signal }));
    return Promise.all(waits).then(() => undefined, errorMessage);
  }

  /** For each pair, the shards of its wallet and its shop, and their owners. */
  async placement(): Promise<{ readonly shards: number[]; readonly owners: string[] }[]> {
    const { hosts } = await this.#accounts.shards.status();
    return ALL_PAIRS.map((pair) => {
      const shards = [walletKey(pair), shopKey(pair)].map((key) => this.#accounts.shards.shardOf(key));
      return {
        shards,
        owners: hosts.flatMap(({ name, open }) => (shards.some((id) => open.includes(id)) ? name : [])),
      };
    });
  }

  /** The names of the members that are alive or suspect. */
  members(): string[] {
    return this.#cluster.members().map(({ name }) => name);
  }

  /** The number of hosts that serve; 0 until the shards have settled. */
  async settledHosts(): Promise<number> {
    const all = await Promise.all(this.#allShards.map((shards) => shards.status()));
    return Math.min(
      ...all.map(({ isSettled, hosts }) => (isSettled ? hosts.filter(({ standby }) => !standby).length : 0)),
    );
  }

  get #allShards(): Shards[] {
    return [this.#accounts.shards, this.#reminders.actors.shards];
  }

  async #load(payMs: number): Promise<void> {
    const { name, self } = this.#cluster;
    const prng = new Prng(hashOf(`${name}/${payMs}/${self.startedAt}`));
    for (; !this.#cluster.isStopped; await this.#port.sleep(payMs)) {
      if (!this.#isLoaded) continue;
      const pair = prng.below(PAIRS);
      const wallet = this.#accounts.get(walletKey(pair));
      // Start the delivery without awaiting the reservation, to test a call that reads a state that is not committed
      // yet.
      void this.#call(pair, true, (id) => wallet.reserve(id));
      void this.#call(pair, false, () => wallet.deliver(shopKey(pair)));
      void this.#track(this.#reminders.change(this.#nextId(), prng));
    }
  }

  async #call(pair: number, isReservation: boolean, make: (id: string) => Promise<void>): Promise<void> {
    const { record } = this.#port;
    const { name: host } = this.#cluster;
    const id = this.#nextId();
    const ended = { type: 'ended', id, host, pair, isReservation } as const;
    record({ type: 'began', id });
    const call = make(id).then(
      () => record(ended),
      ({ code, message }: HearsayError) => record({ ...ended, code, message }),
    );
    await this.#track(call);
  }

  #nextId(): string {
    const { name, self } = this.#cluster;
    return `${name}/${self.startedAt}/${++this.#calls}`;
  }

  async #track(call: Promise<void>): Promise<void> {
    this.#running.add(call);
    await call;
    this.#running.delete(call);
  }
}
