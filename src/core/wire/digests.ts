/**
 * The digests in a heartbeat, big-endian. There are two forms:
 *
 *   unless both members have REPAIR_BIT   digest of names u32
 *   when both have it                     count u8 | digest of states u32 | (id u32, checksum u32) x count
 */
export interface Digests {
  readonly members: number;
  /**
   * The checksums of the layers' replicated state, by checksum id. Present only when both members have REPAIR_BIT.
   * Without it, the heartbeat has the short form, in which `members` is a digest of names instead of member states.
   */
  readonly checksums: ReadonlyMap<number, number> | undefined;
}

/** Byte offset of the digest of member states in the long form of Digests, where it follows the count byte. */
export const STATE_DIGEST_AT = 1;

/** Maximum number of checksums in a heartbeat. Further ones are left out. */
export const CHECKSUMS_MAX = 24;

/** Scratch buffers that all engines of a thread share. */
const bytes = new Uint8Array(5 + 8 * CHECKSUMS_MAX);
const view = new DataView(bytes.buffer);

/** Encodes the digests. The result is valid until the next call. */
export function encodeDigests({ members, checksums }: Digests): Uint8Array {
  view.setUint32(checksums ? STATE_DIGEST_AT : 0, members);
  if (!checksums) return bytes.subarray(0, 4);
  let end = 5;
  for (const [id, checksum] of checksums) {
    if (end === bytes.length) break;
    view.setUint32(end, id);
    view.setUint32(end + 4, checksum);
    end += 8;
  }
  bytes[0] = (end - 5) / 8;
  return bytes.subarray(0, end);
}

const NONE: ReadonlyMap<number, number> = new Map();

/** Decodes the digests. Returns undefined when the bytes have neither form. */
export function decodeDigests(encoded: Uint8Array): Digests | undefined {
  const { length } = encoded;
  if (length > bytes.length || (length !== 4 && length !== 5 + 8 * (encoded[0] ?? 0))) return undefined;
  bytes.set(encoded);
  if (length === 4) return { members: view.getUint32(0), checksums: undefined };
  const members = view.getUint32(STATE_DIGEST_AT);
  if (length === 5) return { members, checksums: NONE };
  const checksums = new Map<number, number>();
  for (let at = 5; at < length; at += 8) checksums.set(view.getUint32(at), view.getUint32(at + 4));
  return { members, checksums };
}
