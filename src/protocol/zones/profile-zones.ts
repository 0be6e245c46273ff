import { metaAt, metaEnd } from '../../kernels/arenas/profile.ts';
import type { Interner } from '../../kernels/contract.ts';
import { type ZoneTags, zoneOf } from '../../wire/zone.ts';
import { keep, stringLength, stringOffset } from '../table/interned.ts';

interface Decoded {
  readonly meta: Uint8Array;
  readonly tags: ZoneTags | undefined;
}

/**
 * Caches the zone tags of profiles, by id. Engines that share their profiles share this cache, so a member's metadata
 * is decoded once per thread. An id is reused after its profile is gone, so each call compares the bytes.
 */
export class ProfileZones {
  static readonly #all = new WeakMap<Interner, ProfileZones>();
  readonly #profiles: Interner;
  readonly #known: (Decoded | undefined)[] = [];

  private constructor(profiles: Interner) {
    this.#profiles = profiles;
  }

  static of(profiles: Interner): ProfileZones {
    const zones = ProfileZones.#all.get(profiles) ?? new ProfileZones(profiles);
    ProfileZones.#all.set(profiles, zones);
    return zones;
  }

  /** undefined for a profile without valid zone tags. */
  tagsOf(id: number): ZoneTags | undefined {
    const at = stringOffset(this.#profiles, id);
    if (at === 0) return undefined;
    const { u8 } = this.#profiles;
    const start = metaAt(u8, at);
    const end = metaEnd(u8, at, stringLength(this.#profiles, id));
    const known = this.#known[id];
    if (known?.meta.length === end - start && isAt(known.meta, u8, start)) return known.tags;
    const meta = u8.slice(start, end);
    const tags = zoneOf(meta);
    keep(this.#known, id, { meta, tags });
    return tags;
  }
}

function isAt(part: Uint8Array, bytes: Uint8Array, at: number): boolean {
  for (let i = 0; i < part.length; i++) if (part[i] !== bytes[at + i]) return false;
  return true;
}
