import type { Offers } from '../../features/offers/offers.ts';
import { WORKER_PREFIX } from '../../features/offers/row.ts';
import type { Cluster, Member } from '../../index.ts';

/** The workers of all members. Each is an offer, whose value tells it from the member's earlier workers. */
export class Directory {
  readonly #cluster: Cluster;
  readonly #offers: Offers;
  /** The values by the name of the jobs, and then by member. */
  readonly #workers = new Map<string, Map<string, string>>();
  #announced = 0;

  constructor(cluster: Cluster, onChange: (name: string, member: string) => void) {
    this.#cluster = cluster;
    this.#offers = cluster.offers();
    this.#offers.follow((member, key, value) => {
      if (!key.startsWith(WORKER_PREFIX)) return;
      const name = key.slice(WORKER_PREFIX.length).replace(/%25|%0A/g, decodeURIComponent);
      this.#write(name, member, value);
      onChange(name, member);
    });
  }

  announce(name: string): void {
    this.#offers.set(keyOf(name), `${this.#cluster.self.startedAt ?? 0}.${++this.#announced}`);
  }

  withdraw(name: string): void {
    this.#offers.delete(keyOf(name));
  }

  /** The members that offer a worker, or did so when they were last heard of. */
  members(name: string): Iterable<string> {
    return this.#workers.get(name)?.keys() ?? [];
  }

  /** The offer of the member's present process. */
  offerOf(name: string, member: Member): string | undefined {
    const value = this.#workers.get(name)?.get(member.name);
    return value !== undefined && isOfferOf(value, member) ? value : undefined;
  }

  /** Drops an offer whose worker has ended, without waiting for the member's announcement. */
  forget(name: string, member: string, offer: string): void {
    if (this.#workers.get(name)?.get(member) === offer) this.#write(name, member, undefined);
  }

  /** True for a member that knows no offers (see Greeter). */
  needsGreeting(member: string): boolean {
    return this.#offers.dropsOffers(member);
  }

  /** True while a member's blocked thread may keep its offers from arriving. */
  get isIncomplete(): boolean {
    const stalled = this.#cluster.members().filter((one) => one.stalled && !one.isSelf);
    return stalled.length > 0 && this.#offers.unread().some((name) => stalled.some((one) => one.name === name));
  }

  #write(name: string, member: string, value: string | undefined): void {
    const workers = this.#workers.get(name) ?? new Map<string, string>();
    if (value === undefined) workers.delete(member);
    else workers.set(member, value);
    if (workers.size > 0) this.#workers.set(name, workers);
    else this.#workers.delete(name);
  }
}

/** False for an offer of the member's earlier process. */
export function isOfferOf(offer: string, { startedAt = 0 }: Member): boolean {
  return offer.startsWith(`${startedAt}.`);
}

function keyOf(name: string): string {
  return WORKER_PREFIX + name.replace(/[%\n]/g, encodeURIComponent);
}
