import { META_BYTES_MAX, NAME_BYTES_MAX, OFFERS_TRAILER_BYTES, START_BIT, START_BYTES } from '../../wire/constants.ts';
import { isStartField, metaAt, metaEnd, offersLength, readStart, startOf } from '../arenas/profile.ts';
import { type PacketCodec, PROFILE } from '../contract.ts';
import { RECORD } from '../layout.ts';
import type { JsInterner } from './interner.ts';

const VSN_BYTES = 6;
const META_END_MAX = PROFILE.ip + 16 + META_BYTES_MAX;

/**
 * A scratch buffer for the profile in an alive record: the member's address, versions and metadata (see PROFILE). The
 * draft is compared with the member's stored profile before it is interned.
 */
export class ProfileDraft {
  readonly #profiles: JsInterner;
  readonly #bytes = new Uint8Array(META_END_MAX + NAME_BYTES_MAX + OFFERS_TRAILER_BYTES);
  #metaEnd = 0;
  #length = 0;
  #layers = 0;
  #vsnLength = 0;

  constructor(profiles: JsInterner) {
    this.#profiles = profiles;
  }

  /**
   * Fills the draft from the alive record at `at`, whose field lengths must have been validated. If the record has
   * fewer than six version bytes, all six are set to zero.
   *
   * If the record has no capability flags, its layer bits are ignored, because it was sent or forwarded by a member
   * that does not support layers.
   */
  compose(codec: PacketCodec, at: number, defaultPort: number): void {
    const u8 = codec.u8;
    const u32 = codec.u32;
    const bytes = this.#bytes;
    this.#vsnLength = u8[at + RECORD.vsnLength] as number;
    const isFull = this.#vsnLength >= VSN_BYTES;
    for (let i = 0; i < VSN_BYTES; i++) bytes[PROFILE.vsn + i] = isFull ? (u8[at + RECORD.vsn + i] as number) : 0;
    let port = (u8[at + RECORD.port] as number) | ((u8[at + RECORD.port + 1] as number) << 8);
    if (port === 0) port = defaultPort;
    bytes[PROFILE.port] = port >>> 8;
    bytes[PROFILE.port + 1] = port & 255;
    const ipLength = u32[(at + RECORD.ipLength) >>> 2] as number;
    const metaLength = u32[(at + RECORD.dataLength) >>> 2] as number;
    bytes[PROFILE.ipLength] = ipLength;
    const ip = u32[(at + RECORD.ipOffset) >>> 2] as number;
    for (let i = 0; i < ipLength; i++) bytes[PROFILE.ip + i] = u8[ip + i] as number;
    const meta = u32[(at + RECORD.dataOffset) >>> 2] as number;
    const to = PROFILE.ip + ipLength;
    for (let i = 0; i < metaLength; i++) bytes[to + i] = u8[meta + i] as number;
    this.#metaEnd = to + metaLength;
    this.#takeDetails(codec, at);
  }

  /** Fills the draft from a stored profile, but with the layer bits and the start field of the record at `at`. */
  composeFrom(profileId: number, codec: PacketCodec, at: number): void {
    const { u8 } = this.#profiles;
    const from = this.#profiles.offsetOf(profileId);
    const end = metaEnd(u8, from, this.#profiles.lengthOf(profileId));
    this.#metaEnd = Math.min(end - from, META_END_MAX);
    for (let i = 0; i < this.#metaEnd; i++) this.#bytes[i] = u8[from + i] as number;
    this.#takeDetails(codec, at);
  }

  #takeDetails(codec: PacketCodec, at: number): void {
    this.#setDetails(layersIn(codec, at), 0);
    const length = startFieldIn(codec, at);
    if (length === 0) return;
    const from = codec.u32[(at + RECORD.fromOffset) >>> 2] as number;
    for (let i = 0; i < length; i++) this.#bytes[this.#metaEnd + i] = codec.u8[from + i] as number;
    this.#length = this.#metaEnd + length;
  }

  /** Writes the layer bits, and a start field without offers. */
  #setDetails(layers: number, startMs: number): void {
    const bytes = this.#bytes;
    this.#layers = layers;
    bytes[PROFILE.layers] = layers;
    bytes[PROFILE.layers + 1] = layers >>> 8;
    bytes[PROFILE.layers + 2] = layers >>> 16;
    bytes[PROFILE.layers + 3] = layers >>> 24;
    this.#length = this.#metaEnd + ((layers & START_BIT) === 0 ? 0 : START_BYTES);
    for (let i = this.#length - 1, rest = startMs; i >= this.#metaEnd; i--, rest = Math.floor(rest / 256))
      bytes[i] = rest % 256;
  }

  /** The process start time in the draft; 0 when it has none. */
  get startMs(): number {
    return startOf(this.#bytes, 0, this.#length);
  }

  /** True when the record contained all six version bytes. */
  get hasVersions(): boolean {
    return this.#vsnLength >= VSN_BYTES;
  }

  /** True when this member and the member of the given profile understand each other's versions (§16). */
  isCompatibleWith(profileId: number): boolean {
    const a = this.#bytes;
    const b = this.#profiles.u8;
    const from = this.#profiles.offsetOf(profileId);
    for (let range: number = PROFILE.vsn; range < PROFILE.vsn + VSN_BYTES; range += 3) {
      const spoken = a[range + 2] as number;
      const heard = b[from + range + 2] as number;
      if (spoken < (b[from + range] as number) || spoken > (b[from + range + 1] as number)) return false;
      if (heard < (a[range] as number) || heard > (a[range + 1] as number)) return false;
    }
    return true;
  }

  /** If the record had fewer than six version bytes, copies the versions from a known profile into the draft. */
  keepVersions(profileId: number): void {
    if (this.#vsnLength >= VSN_BYTES) return;
    const from = this.#profiles.offsetOf(profileId) + PROFILE.vsn;
    for (let i = 0; i < VSN_BYTES; i++) this.#bytes[PROFILE.vsn + i] = this.#profiles.u8[from + i] as number;
  }

  /**
   * Fills in details that the draft lacks from the member's known profile, `profileId`. Details get lost when another
   * member forwards the update: memberlist drops the layers (`hasExt` is then false), and version 1 of the delta
   * push-pull drops the start time. The known offers are not kept, because the update may have been about them.
   */
  keepDetails(profileId: number, hasExt: boolean): void {
    const isStartLost = (this.#layers & START_BIT) !== 0 && this.startMs === 0;
    if (hasExt && !isStartLost) return;
    this.#setDetails(
      hasExt ? this.#layers : layersOf(this.#profiles, profileId),
      knownStart(this.#profiles, profileId),
    );
  }

  /** Returns the id of this profile and adds a reference; 0 when the interner is full. */
  intern(): number {
    return this.#profiles.internAt(this.#bytes, 0, this.#length);
  }

  /**
   * True when the draft has the same address as the profile. It compares bytes, so the 4-byte and the 16-byte form of
   * one IP count as different (§9.1).
   */
  isSameAddress(profileId: number): boolean {
    const known = this.#profiles.offsetOf(profileId);
    const length = 3 + (this.#bytes[PROFILE.ipLength] as number);
    return sameBytes(this.#profiles.u8, known + PROFILE.port, this.#bytes, PROFILE.port, length);
  }

  isSameMeta(profileId: number): boolean {
    const start = metaAt(this.#bytes, 0);
    return isMeta(this.#profiles, profileId, this.#bytes, start, this.#metaEnd - start);
  }

  isSameOffers(profileId: number): boolean {
    const { u8 } = this.#profiles;
    const [from, length] = [this.#profiles.offsetOf(profileId), this.#profiles.lengthOf(profileId)];
    const count = offersLength(this.#bytes, 0, this.#length);
    if (count !== offersLength(u8, from, length)) return false;
    return sameBytes(u8, metaEnd(u8, from, length), this.#bytes, this.#metaEnd, count);
  }

  /**
   * True when an alive message about ourselves has our metadata and exactly our six version bytes (§9.2 step
   * 9).
   */
  isSameContent(profileId: number): boolean {
    if (this.#vsnLength !== VSN_BYTES || !this.isSameMeta(profileId)) return false;
    const known = this.#profiles.offsetOf(profileId) + PROFILE.vsn;
    return sameBytes(this.#profiles.u8, known, this.#bytes, PROFILE.vsn, VSN_BYTES);
  }

  isSame(profileId: number): boolean {
    if (this.#profiles.lengthOf(profileId) !== this.#length) return false;
    return sameBytes(this.#profiles.u8, this.#profiles.offsetOf(profileId), this.#bytes, 0, this.#length);
  }
}

/** True when the record at `at` has the same address as a profile. The caller has validated the record's address. */
export function isRecordAt(
  codec: PacketCodec,
  at: number,
  defaultPort: number,
  profiles: JsInterner,
  profileId: number,
): boolean {
  const { u8, u32 } = codec;
  const known = profiles.u8;
  const profile = profiles.offsetOf(profileId);
  const port = (u8[at + RECORD.port] as number) | ((u8[at + RECORD.port + 1] as number) << 8) || defaultPort;
  const ipLength = u32[(at + RECORD.ipLength) >>> 2] as number;
  return (
    known[profile + PROFILE.ipLength] === ipLength &&
    ((known[profile + PROFILE.port] as number) << 8) + (known[profile + PROFILE.port + 1] as number) === port &&
    sameBytes(known, profile + PROFILE.ip, u8, u32[(at + RECORD.ipOffset) >>> 2] as number, ipLength)
  );
}

/** True when the record at `at` has the same metadata as a profile. The caller has validated the metadata length. */
export function hasMeta(codec: PacketCodec, at: number, profiles: JsInterner, profileId: number): boolean {
  const { u8, u32 } = codec;
  const length = u32[(at + RECORD.dataLength) >>> 2] as number;
  return isMeta(profiles, profileId, u8, u32[(at + RECORD.dataOffset) >>> 2] as number, length);
}

function isMeta(profiles: JsInterner, profileId: number, bytes: Uint8Array, at: number, length: number): boolean {
  const profile = profiles.offsetOf(profileId);
  const start = metaAt(profiles.u8, profile);
  const end = metaEnd(profiles.u8, profile, profiles.lengthOf(profileId));
  return end - start === length && sameBytes(profiles.u8, start, bytes, at, length);
}

/** The layer bits of the record at `at`; 0 if the record has no capability flags (`ext`). */
export function layersIn({ u32 }: PacketCodec, at: number): number {
  return u32[(at + RECORD.ext) >>> 2] === 0 ? 0 : (u32[(at + RECORD.layers) >>> 2] as number);
}

/** The length of the start field in the record at `at`; 0 when it has no valid one. */
export function startFieldIn(codec: PacketCodec, at: number): number {
  const { u8, u32 } = codec;
  if ((layersIn(codec, at) & START_BIT) === 0) return 0;
  const length = u32[(at + RECORD.fromLength) >>> 2] as number;
  const nameLength = u32[(at + RECORD.nameLength) >>> 2] as number;
  return isStartField(u8, u32[(at + RECORD.fromOffset) >>> 2] as number, length, nameLength) ? length : 0;
}

/** The process start time in the record at `at`; 0 when it has no valid one. */
export function startIn(codec: PacketCodec, at: number): number {
  const length = startFieldIn(codec, at);
  if (length === 0) return 0;
  return readStart(codec.u8, (codec.u32[(at + RECORD.fromOffset) >>> 2] as number) + length - START_BYTES);
}

export function hasOffers(profiles: JsInterner, profileId: number): boolean {
  return offersLength(profiles.u8, profiles.offsetOf(profileId), profiles.lengthOf(profileId)) > 0;
}

/** The process start time in a profile; 0 when it is unknown. */
export function knownStart(profiles: JsInterner, profileId: number): number {
  return startOf(profiles.u8, profiles.offsetOf(profileId), profiles.lengthOf(profileId));
}

/** The layer bits of a profile. They can be read as a u32, because the interner aligns profiles to 8 bytes. */
export function layersOf(profiles: JsInterner, profileId: number): number {
  return profiles.u32[(profiles.offsetOf(profileId) + PROFILE.layers) >>> 2] as number;
}

/** True when the `length` bytes at the two offsets are equal. */
export function sameBytes(a: Uint8Array, from: number, b: Uint8Array, to: number, length: number): boolean {
  for (let i = 0; i < length; i++) if (a[from + i] !== b[to + i]) return false;
  return true;
}
