import type { Tags } from '../../../core/wire/tags.ts';
import { STARTED_TAG, ZONE_TAG } from '../../../core/wire/zone.ts';

/** Name of the zone in a member's tags. undefined when it has none. */
export function zoneNameOf({ tags }: { readonly tags: Readonly<Tags> }): string | undefined {
  return tags[STARTED_TAG] === undefined ? undefined : tags[ZONE_TAG];
}
