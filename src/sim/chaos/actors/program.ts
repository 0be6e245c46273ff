import type { ActorStore, Actors, actors, CallRefused } from '../../../actors/index.ts';
import type { Cluster } from '../../../cluster/cluster.ts';
import type { HearsayError } from '../../../util/errors.ts';
import { Prng } from '../../../util/prng.ts';
import { hashOf } from '../../../util/rendezvous.ts';
import type { ProgramPort } from '../shards/hosts.ts';
import { type Account, type ActorEntry, type ActorSetup, OPENING_CENTS, PAIRS, shopKey, walletKey } from './ledger.ts';

/** What the program needs from its process. Real processes pass the exports of the installed package. */
export interface ActorProgramPort extends ProgramPort<ActorEntry> {
  readonly store: ActorStore;
  readonly actors: typeof actors;
  readonly CallRefused: typeof CallRefused;
}

interface Methods {
  reserve(wallet: Account, id: string): void;
  deliver(wallet: Account, shop: string): Promise<void>;
  credit(shop: Account, id: string): void;
  read(account: Account): Account;
}

const ALL_PAIRS = Array.from({ length: PAIRS }, (_, pair) => pair);

/** A host of wallets that pay shops, in the two calls that docs/actors.md describes. */
export class ActorProgram {
  readonly #cluster: Cluster;
  readonly #port: ActorProgramPort;
  readonly #accounts: Actors<Methods>;
  readonly #running = new Set<Promise<unknown>>();
  #calls = 0;
  #isLoaded = false;

  constructor(cluster: Cluster, { options, payMs }: ActorSetup, port: ActorProgramPort) {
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
    this.#accounts = port.actors(cluster, 'accounts', { ...options, store: port.store, init, methods });
    void this.#load(payMs);
  }

  startLoad(): void {
    this.#isLoaded = true;
  }

  async stopLoad(): Promise<void> {
    this.#isLoaded = false;
    await Promise.all(this.#running);
  }

  /** Delivers all transfers, and records all accounts. */
  async audit(): Promise<void> {
    const read = (keyOf: (pair: number) => string) =>
      Promise.all(ALL_PAIRS.map((pair) => this.#accounts.get(keyOf(pair)).read()));
    await Promise.all(ALL_PAIRS.map((pair) => this.#accounts.get(walletKey(pair)).deliver(shopKey(pair))));
    this.#port.record({ type: 'audit', wallets: await read(walletKey), shops: await read(shopKey) });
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
    const { isSettled, hosts } = await this.#accounts.shards.status();
    return isSettled ? hosts.filter(({ standby }) => !standby).length : 0;
  }

  async #load(payMs: number): Promise<void> {
    const { name, self } = this.#cluster;
    const prng = new Prng(hashOf(`${name}/${payMs}/${self.startedAt}`));
    for (; !this.#cluster.isStopped; await this.#port.sleep(payMs)) {
      if (!this.#isLoaded) continue;
      const pair = prng.below(PAIRS);
      const wallet = this.#accounts.get(walletKey(pair));
      // The delivery does not wait for the reservation, so it reads a state that is not committed yet.
      void this.#call(pair, true, (id) => wallet.reserve(id));
      void this.#call(pair, false, () => wallet.deliver(shopKey(pair)));
    }
  }

  async #call(pair: number, isReservation: boolean, make: (id: string) => Promise<void>): Promise<void> {
    const { record } = this.#port;
    const { name: host, self } = this.#cluster;
    const id = `${host}/${self.startedAt}/${++this.#calls}`;
    const ended = { type: 'ended', id, host, pair, isReservation } as const;
    record({ type: 'began', id });
    const call = make(id).then(
      () => record(ended),
      ({ code, message }: HearsayError) => record({ ...ended, code, message }),
    );
    this.#running.add(call);
    await call;
    this.#running.delete(call);
  }
}
