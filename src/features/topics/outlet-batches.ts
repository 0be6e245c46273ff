import { assert } from '../../core/util/assert.ts';
import type { LastBatches } from './recent-topics.ts';

/** Stands for "no batch". It is above every serial, so that the minimum of several serials ignores it. */
export const NONE = Number.POSITIVE_INFINITY;

/** The member may have missed the topics of `batches`, from the batch `serial` on. 0 stands for all batches. */
export interface Gap {
  readonly serial: number;
  readonly batches: LastBatches;
  /** True once a packet has told the member of it. */
  isNoticed: boolean;
}

/** The batches that were written and are not confirmed. */
interface Written {
  readonly first: number;
  last: number;
  isReceiptAsked: boolean;
  /** The first batch after the request for a receipt, which that receipt does not cover. */
  next: number;
}

/**
 * The serials that say what an outlet owes its member. A publisher counts its batches from 1, and no serial here is
 * ahead of it. None comes from the network. They need not arrive in order, because the program's logger may publish
 * during a warning.
 */
export class OutletBatches {
  readonly #publisher: { readonly serial: number };
  /** The gap that no link has carried yet. */
  gap: Gap | undefined;
  #written: Written | undefined;
  /** The last queued batch that the member is known to subscribe to; 0 when there was none. */
  lastRouted = 0;
  /** The last batch before the member's latest record, if it was routed then. */
  #lastHeard = NONE;

  /** `publisher.serial` is the last batch that has begun. */
  constructor(publisher: { readonly serial: number }) {
    this.#publisher = publisher;
  }

  get written(): Readonly<Pick<Written, 'first' | 'last'>> | undefined {
    return this.#written;
  }

  /** The first batch that has begun since the latest record of a routed member, or NONE. */
  get firstUnheard(): number {
    return this.#lastHeard < this.#publisher.serial ? this.#lastHeard + 1 : NONE;
  }

  noteRouted(serial: number): void {
    assert(this.#hasBegun(serial), 'a routed batch has begun');
    this.lastRouted = serial;
  }

  noteHeard(isRouted: boolean): void {
    this.#lastHeard = isRouted ? this.#publisher.serial : NONE;
  }

  noteWritten(serial: number): void {
    assert(this.#hasBegun(serial), 'a written batch has begun');
    this.#written ??= { first: serial, last: serial, isReceiptAsked: false, next: NONE };
    const written = this.#written;
    written.last = serial;
    if (written.isReceiptAsked && written.next === NONE) written.next = serial;
  }

  /** True when a batch up to `wanted` is written, and no receipt is on its way. */
  needsReceipt(wanted: number): boolean {
    const written = this.#written;
    return !!written && !written.isReceiptAsked && written.first <= wanted;
  }

  noteReceiptAsked(): void {
    const written = this.#written;
    assert(written && !written.isReceiptAsked, 'one receipt at a time is asked for, and only for written batches');
    assert(written.next === NONE, 'no batch follows a request before it is made');
    written.isReceiptAsked = true;
  }

  /** Confirms the batches that were written before the request. A receipt that nobody has asked for is ignored. */
  noteReceipt(): void {
    if (!this.#written?.isReceiptAsked) return;
    const { next, last } = this.#written;
    this.#written = next === NONE ? undefined : { first: next, last, isReceiptAsked: false, next: NONE };
  }

  clearWritten(): void {
    this.#written = undefined;
  }

  /** Opens a gap at `serial`. An open gap keeps its start, if that is earlier. */
  widenGap(serial: number, batches: LastBatches): void {
    assert(serial === 0 || this.#hasBegun(serial), 'a gap starts at a batch that has begun');
    this.gap = { serial: Math.min(serial, this.gap?.serial ?? NONE), batches, isNoticed: false };
  }

  clearGap(): void {
    this.gap = undefined;
  }

  #hasBegun(serial: number): boolean {
    return serial >= 1 && serial <= this.#publisher.serial;
  }
}
