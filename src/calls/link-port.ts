import type { Address } from '../util/address.ts';

/**
 * A link is a persistent stream from one member to another. The engine's thread owns its socket and its
 * encryption (src/driver/links), and the application's thread owns the calls that it carries (src/calls).
 * This file is what they say to each other. Links that we open have positive ids, accepted ones negative ids.
 */

/** Maximum number of payload bytes of one record. The engine's thread encrypts this much in about 0.2 ms. */
export const RECORD_DATA_BYTES = 256 * 1024;
/** Maximum number of bytes that a side may send before the application's thread of the other side has taken them. */
export const WINDOW_BYTES = 2 * 1024 * 1024;
/** Maximum number of links that a member opens, and of those that it accepts. */
export const LINKS_MAX = 1024;

/** From the application's thread to the engine's. */
export type LinkCommand =
  | { readonly kind: 'open'; readonly id: number; readonly member: string }
  | {
      readonly kind: 'write';
      readonly id: number;
      readonly data: Uint8Array;
      /** Bytes that we have taken since the last write. The other side may send that many more. */
      readonly credit: number;
      /** The engine of the other side is asked to confirm this record. */
      readonly wantsReceipt: boolean;
    }
  /** No event follows. */
  | { readonly kind: 'close'; readonly id: number };

/** From the engine's thread to the application's. */
export type LinkEvent =
  | { readonly kind: 'opened'; readonly id: number; readonly member: string; readonly address: Address }
  | { readonly kind: 'data'; readonly id: number; readonly data: Uint8Array; readonly credit: number }
  /** Confirms the oldest unconfirmed record with `wantsReceipt`. */
  | { readonly kind: 'receipt'; readonly id: number }
  /** `isFault`: the other side has broken the protocol. */
  | { readonly kind: 'closed'; readonly id: number; readonly why: string; readonly isFault: boolean };
