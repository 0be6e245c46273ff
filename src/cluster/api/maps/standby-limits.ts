// A standby replica has the highest limits of all its programs, so that it never has to drop a record.

import { bytesOf } from '../../../core/util/bytes.ts';
import type { ReplicatedMap } from '../../../features/maps/replicated-map.ts';
import { checkLimits, type MapLimits } from '../../../features/maps/store/limits.ts';
import type { MapStore } from '../../../features/maps/store/map-store.ts';
import { KEY_SPACE, recordKey, VALUE_HEAD_BYTES } from '../../../features/maps/store/record.ts';

export function highestOf(a: MapLimits, b: MapLimits): MapLimits {
  const names = Object.keys(a) as (keyof MapLimits)[];
  return checkLimits(Object.fromEntries(names.map((name) => [name, Math.max(a[name], b[name])])));
}

/** A store accepts values from other members that are a few bytes beyond its limit, but restores none. */
export function limitsToRestore(store: MapStore): MapLimits {
  let { valueBytes } = store.limits;
  for (const slot of store.all()) valueBytes = Math.max(valueBytes, store.valueAt(slot)?.payload.length ?? 0);
  return { ...store.limits, valueBytes };
}

/** True when a replica with these limits and the records of this one would certainly take the value. */
export function fits(limits: MapLimits, { store, usage }: ReplicatedMap, key: string, value: Uint8Array): boolean {
  const keyBytes = bytesOf(key);
  if (keyBytes.length > limits.keyBytes || value.length > limits.valueBytes) return false;
  const whole = recordKey(KEY_SPACE.shared, new Uint8Array(0), keyBytes);
  const before = store.get(whole)?.payload;
  if (!before && store.capacity.values >= limits.records) return false;
  const added = before ? value.length - before.length : whole.length + value.length + VALUE_HEAD_BYTES;
  return added <= 0 || usage.used.totalBytes * store.limits.totalBytes + added <= limits.totalBytes;
}
