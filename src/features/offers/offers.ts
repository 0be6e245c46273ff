import { textOf } from '../../core/util/bytes.ts';
import { STATUS } from '../../core/wire/constants.ts';
import { OwnOffers } from './own-offers.ts';
import type { OfferingMember, OfferListener, OfferMap, OffersPort } from './port.ts';
import { decodeHandover, decodeRow, encodeRow, HANDOVER_KEY, IN_MAP, isComplete } from './row.ts';

/** How long the offers of a member that has failed or left are kept, ms. A registry may go on using them meanwhile. */
export const KEPT_MS = 120_000;

/** The last complete row of a member's process. */
interface KeptRow {
  readonly startedMs: number;
  readonly incarnation: number;
  /** Without the offers that the map has replaced or ended. */
  text: string;
}

/**
 * The offers of all members (docs/internals/offers.md). An offer is a key with a small value that lives as long as its
 * process. It travels in its member's row or in a map, and this class hides which. The map is opened only when a row
 * shows that it is needed.
 */
export class Offers<M extends OfferMap = OfferMap> {
  /** Undefined until it is needed. */
  map: M | undefined;
  readonly #port: OffersPort<M>;
  readonly #own: OwnOffers;
  readonly #listeners: OfferListener[] = [];
  readonly #rows = new Map<string, KeptRow>();
  /** When the members of kept rows have failed or left, the earliest first. */
  readonly #goneMs = new Map<string, number>();
  /** The living members that drop the offers from the rows that they pass on, or that may miss a row for long. */
  readonly #droppers = new Set<string>();
  #isEnded = false;

  constructor(port: OffersPort<M>) {
    this.#port = port;
    this.#own = new OwnOffers(port, () => this.#openMap());
    this.readMembers();
  }

  /** Calls `listener` with each present offer, and then with each change. An offer may be reported more than once. */
  follow(listener: OfferListener): void {
    this.#listeners.push(listener);
    for (const [key, value] of this.#own.values) listener(this.#port.node, key, value);
    this.#readMap();
    for (const [owner, { text }] of this.#rows) for (const [key, value] of decodeRow(text)) listener(owner, key, value);
  }

  /** Adds or changes an offer of this process. */
  set(key: string, value: string): void {
    this.#own.set(key, value);
    this.#report(this.#port.node, key, value);
  }

  delete(key: string): void {
    this.#own.delete(key);
    this.#report(this.#port.node, key, undefined);
  }

  /** True for a living member that drops offers from rows, as memberlist and 0.8.0 do. */
  dropsOffers(name: string): boolean {
    return this.#droppers.has(name) && !this.#port.member(name)?.forwardsOffers;
  }

  /** The members whose offers would be in the map, which has no record of them so far. */
  unread(): string[] {
    const owners = new Set(this.map?.owners());
    const members = this.#port.members().filter(({ offers }) => offers === IN_MAP || this.#droppers.size > 0);
    return members.map(({ name }) => name).filter((name) => !owners.has(name));
  }

  /** Reads all rows, without waiting for the events about them. */
  readMembers(): void {
    for (const member of this.#port.members()) this.onMemberChange(member);
  }

  onMemberChange(member: OfferingMember): void {
    const { name } = member;
    if (this.#isEnded) return;
    const isLiving = member.status <= STATUS.suspect;
    if (isLiving && !(member.forwardsOffers && member.isRepaired)) this.#droppers.add(name);
    else this.#droppers.delete(name);
    if (!isLiving) this.#noteGone(name);
    else if (name !== this.#port.node) this.#readRow(member);
    if (this.#droppers.size > 0) this.#openMap();
    this.#own.setRowsDropped(this.#droppers.size > 0);
  }

  end(): void {
    this.#isEnded = true;
    this.#own.end();
  }

  #readRow({ name, startedMs, incarnation, offers: text = '' }: OfferingMember): void {
    this.#goneMs.delete(name);
    if (text === IN_MAP) this.#openMap();
    const kept = this.#rows.get(name);
    const isSameProcess = kept?.startedMs === startedMs;
    // An event may be older than what readMembers() has seen.
    if (isSameProcess && (incarnation <= kept.incarnation || !isComplete(text))) return;
    this.#replaceRow(name, isComplete(text) ? { startedMs, incarnation, text } : undefined);
  }

  #noteGone(name: string): void {
    const nowMs = this.#port.clock.now();
    if (this.#rows.has(name) && !this.#goneMs.has(name)) this.#goneMs.set(name, nowMs);
    for (const [owner, goneMs] of this.#goneMs) {
      if (nowMs - goneMs < KEPT_MS) break;
      this.#goneMs.delete(owner);
      this.#replaceRow(owner, undefined);
    }
  }

  /** Keeps what the map leaves of `row`, and reports how that differs from the row that was kept before. */
  #replaceRow(owner: string, row: KeptRow | undefined): void {
    const before = this.#rows.get(owner);
    if (!before && !row) return;
    const old = before && decodeRow(before.text);
    const offers = decodeRow(row?.text ?? '');
    if (row) this.#rows.set(owner, row);
    else this.#rows.delete(owner);
    if (row && this.map) {
      const remaining = decodeHandover(this.#inMap(owner, HANDOVER_KEY), row.startedMs);
      for (const key of offers.keys())
        if (remaining?.includes(key) === false || this.#isInMap(owner, key, row)) offers.delete(key);
      row.text = encodeRow(offers);
    }
    for (const key of old?.keys() ?? []) if (!offers.has(key)) this.#report(owner, key, this.#inMap(owner, key));
    for (const [key, value] of offers) if (old?.get(key) !== value) this.#report(owner, key, value);
  }

  #inMap(owner: string, key: string): string | undefined {
    const value = this.map?.of(owner).get(key);
    return value && textOf(value);
  }

  /** The map may also have records of the member's earlier process, which must not replace the row's. */
  #isInMap(owner: string, key: string, { startedMs }: KeptRow): boolean {
    const value = this.#inMap(owner, key);
    return value !== undefined && (this.#port.startOf(key, value) ?? startedMs) === startedMs;
  }

  #openMap(): M {
    if (this.map) return this.map;
    this.map = this.#port.openMap();
    this.map.on('change', ({ space, owner, key, value }) => {
      if (space === 'own' && owner !== undefined) this.#onRecord(owner, key, value);
    });
    this.#readMap();
    return this.map;
  }

  #readMap(): void {
    for (const owner of this.map?.owners() ?? [])
      for (const [key, value] of this.map?.of(owner).entries() ?? []) this.#onRecord(owner, key, value);
  }

  #onRecord(owner: string, key: string, value: Uint8Array | undefined): void {
    if (owner === this.#port.node) return;
    const row = this.#rows.get(owner);
    if (row) this.#replaceRow(owner, { ...row });
    const isInRow = row !== undefined && decodeRow((this.#rows.get(owner) as KeptRow).text).has(key);
    if (key !== HANDOVER_KEY && !isInRow) this.#report(owner, key, value && textOf(value));
  }

  #report(owner: string, key: string, value: string | undefined): void {
    for (const listener of this.#listeners) listener(owner, key, value);
  }
}
