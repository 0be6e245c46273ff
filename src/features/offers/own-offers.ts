import type { OfferMap, OffersPort } from './port.ts';
import { encodeHandover, encodeRow, HANDOVER_KEY, IN_MAP } from './row.ts';

/** Each new row wakes every member. So after a burst of BURST rows, we announce at most one per PAUSE_MS. */
const PAUSE_MS = 100;
const BURST = 5;

/**
 * Announces the offers of this process: in its row, until they do not fit or a member would drop them from it. They
 * then move to the map, and stay there for the life of the process. So readers never have to order a row against the
 * map: the map is always newer.
 */
export class OwnOffers {
  readonly values = new Map<string, string>();
  readonly #port: OffersPort;
  readonly #openMap: () => OfferMap;
  /** Set once the offers have moved. */
  #map: OfferMap | undefined;
  #row = '';
  /** The keys of the last complete row that readers may have, without those deleted since the move. */
  #rowKeys: Set<string> | undefined;
  #areRowsDropped = false;
  /** True while a row is on its way to the engine, or the pause before the next one lasts. */
  #isBusy = false;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #cancelPause: (() => void) | undefined;
  #isEnded = false;

  constructor(port: OffersPort, openMap: () => OfferMap) {
    this.#port = port;
    this.#openMap = openMap;
  }

  set(key: string, value: string): void {
    this.#map?.own.set(key, value);
    this.values.set(key, value);
    this.#announce();
  }

  delete(key: string): void {
    if (!this.values.delete(key)) return;
    if (this.#map && this.#rowKeys?.delete(key)) this.#writeHandover(this.#map);
    this.#map?.own.delete(key);
    this.#announce();
  }

  /** Says whether some living member drops the offers from the rows that it passes on. */
  setRowsDropped(areDropped: boolean): void {
    if (areDropped === this.#areRowsDropped) return;
    this.#areRowsDropped = areDropped;
    this.#announce();
  }

  end(): void {
    this.#isEnded = true;
    this.#cancelPause?.();
  }

  #announce(): void {
    if (this.#isBusy || this.#isEnded) return;
    const hasOffered = this.values.size > 0 || this.#rowKeys !== undefined;
    if (hasOffered && this.#areRowsDropped) this.#move();
    // Beside a member that drops them, rows stay empty, so that all members' digests of them agree. That member's own
    // row makes everybody open the map.
    const isEmpty = this.#areRowsDropped || (this.#map ? this.values.size === 0 && !this.#rowKeys : !hasOffered);
    const row = isEmpty ? '' : this.#map ? IN_MAP : encodeRow(this.values);
    if (row === this.#row) return;
    const { clock } = this.#port;
    const waitMs = this.#pausedUntilMs - (BURST - 1) * PAUSE_MS - clock.now();
    this.#isBusy = true;
    if (waitMs > 0) this.#cancelPause = clock.after(Math.ceil(waitMs), () => this.#resume());
    else void this.#send(row);
  }

  async #send(row: string): Promise<void> {
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, this.#port.clock.now()) + PAUSE_MS;
    const keys = this.#map ? undefined : new Set(this.values.keys());
    const fits = await this.#port.setRow(row);
    if (this.#isEnded) return;
    if (fits && keys) this.#rowKeys = keys;
    if (!fits) this.#move();
    this.#row = row;
    this.#resume();
  }

  #resume(): void {
    this.#isBusy = false;
    this.#announce();
  }

  #move(): void {
    if (this.#map) return;
    const map = this.#openMap();
    this.#map = map;
    for (const [key, value] of this.values) map.own.set(key, value);
    if (!this.#rowKeys) return;
    for (const key of this.#rowKeys) if (!this.values.has(key)) this.#rowKeys.delete(key);
    this.#writeHandover(map);
  }

  #writeHandover(map: OfferMap): void {
    map.own.set(HANDOVER_KEY, encodeHandover(this.#port.startedMs, this.#rowKeys ?? []));
  }
}
