import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { converted, defined, NUMBER, type Overrides } from '../../../core/util/options.ts';
import { KEY_BYTES_MAX, VALUE_BYTES_MAX } from '../reconcile/port.ts';
import { VALUE_HEAD_BYTES } from './record.ts';

/**
 * Limits of a map. Only values count towards them; tombstones have a separate budget. A node checks its own writes
 * against the limits, but accepts up to twice as much from other members, because concurrent writes add up. Use the
 * same limits on all nodes.
 */
export interface MapLimits {
  /**
   * Bytes of a key, and likewise of an owner's name, a set's name and its elements. Default 1,024, which is
   * also the maximum.
   */
  readonly keyBytes: number;
  /** Bytes of a value. Default 65,536, maximum 1,048,000. */
  readonly valueBytes: number;
  /** Number of values. Default 1,000,000. */
  readonly records: number;
  /** Number of values that one node may own. Default 1,000,000. */
  readonly ownRecords: number;
  /** Total bytes of all keys and values. Overwriting existing keys may exceed this limit by 50 %. Default 256 MiB. */
  readonly totalBytes: number;
}

const MAP_LIMITS: MapLimits = {
  keyBytes: 1024,
  valueBytes: 65_536,
  records: 1_000_000,
  ownRecords: 1_000_000,
  totalBytes: 256 * 1024 * 1024,
};

const LIMITS_MAX: MapLimits = {
  keyBytes: 1024,
  valueBytes: VALUE_BYTES_MAX - VALUE_HEAD_BYTES - 556,
  records: 100_000_000,
  ownRecords: 100_000_000,
  totalBytes: 2 ** 40,
};

const FORMS = Object.fromEntries(Object.keys(MAP_LIMITS).map((name) => [name, NUMBER]));

/** Validates the limits. Throws ERR_ARGUMENT_INVALID. */
export function checkLimits(limits: Overrides<MapLimits> = {}): MapLimits {
  const checked = { ...MAP_LIMITS, ...defined(converted(limits, FORMS)) };
  for (const [name, value] of Object.entries(checked)) {
    const max = LIMITS_MAX[name as keyof MapLimits];
    if (max === undefined) {
      throw invalidArgument(`limits: expected some of ${Object.keys(MAP_LIMITS).join(', ')}, got ${name}`);
    }
    if (!Number.isInteger(value) || value < 1 || value > max) {
      throw invalidArgument(`limits.${name}: expected a whole number from 1 to ${max}, got ${String(value)}`);
    }
  }
  return checked;
}

/** Throws ERR_MAP_LIMIT unless `length` is between 1 and `max`. */
export function checkLength(what: string, length: number, max: number): void {
  if (length >= 1 && length <= max) return;
  throw new HearsayError(
    'ERR_MAP_LIMIT',
    length < 1 ? `${what}: expected at least one byte` : `${what}: expected at most ${max} bytes, got ${length}`,
  );
}

/** Maximum size in bytes of a record's full key: a type byte and up to two parts, such as an owner's name and a key. */
export const RECORD_KEY_BYTES_MAX = Math.min(KEY_BYTES_MAX, 3 * 1024);

/** Throws ERR_MAP_LIMIT when a value of this length is too long. */
export function checkValue({ valueBytes }: MapLimits, length: number): void {
  if (length > valueBytes)
    throw new HearsayError('ERR_MAP_LIMIT', `value: expected at most ${valueBytes} bytes, got ${length}`);
}

export type MapSize = Pick<MapLimits, 'ownRecords' | 'records' | 'totalBytes'>;

/**
 * The name of the first limit that this size exceeds. `records` and `totalBytes`, which all writers share, are first
 * multiplied by `share`.
 */
export function exceededLimit(limits: MapLimits, size: MapSize, share = 1): keyof MapSize | undefined {
  if (size.ownRecords > limits.ownRecords) return 'ownRecords';
  if (size.records > share * limits.records) return 'records';
  return size.totalBytes > share * limits.totalBytes ? 'totalBytes' : undefined;
}

/** Throws ERR_MAP_LIMIT when a map may not grow to this size. */
export function checkCapacity(limits: MapLimits, size: MapSize, share = 1): void {
  const name = exceededLimit(limits, size, share);
  if (name === undefined) return;
  const unit = name === 'totalBytes' ? 'bytes of keys and values' : 'values';
  throw new HearsayError('ERR_MAP_LIMIT', `${name}: expected at most ${limits[name]} ${unit}, got ${size[name]}`);
}
