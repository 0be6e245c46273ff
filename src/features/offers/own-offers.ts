import { bytesOf } from '../../core/util/bytes.ts';
import type { OfferMap, OffersPort } from './port.ts';
import { encodeHandover, encodeRow, HANDOVER_KEY, IN_MAP, isComplete } from './row.ts';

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
  /** True while the next row waits for the end of the current code, or of a pause. */
  #isPlanned = false;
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
    if (this.#isEnded) return;
    if (!this.#map && this.#hasOffered) {
      const fits = bytesOf(encodeRow(this.values)).length <= this.#port.rowBytes;
      if (!fits || this.#areRowsDropped) this.#move();
    }
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    const { clock } = this.#port;
    const waitMs = this.#pausedUntilMs - (BURST - 1) * PAUSE_MS - clock.now();
    if (waitMs > 0) this.#cancelPause = clock.after(Math.ceil(waitMs), () => this.#sendRow());
    else clock.soon(() => this.#sendRow());
  }

  /** True when there are offers, or readers may have a row that had some. */
  get #hasOffered(): boolean {
    return this.values.size > 0 || this.#rowKeys !== undefined;
  }

  #sendRow(): void {
    this.#isPlanned = false;
    // Beside a member that drops them, rows stay empty, so that all members' digests of them agree. That member's own
    // row makes everybody open the map.
    const row = this.#areRowsDropped || !this.#hasOffered ? '' : this.#map ? IN_MAP : encodeRow(this.values);
    if (row === this.#row || this.#isEnded) return;
    if (isComplete(row)) this.#rowKeys = new Set(this.values.keys());
    this.#row = row;
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, this.#port.clock.now()) + PAUSE_MS;
    this.#port.setRow(row);
  }

  #move(): void {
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
