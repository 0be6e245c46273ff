import { bytesOf } from '../../core/util/bytes.ts';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import { isIntegerWithin } from '../../core/util/numbers.ts';
import type { Meta, ServiceStatus } from './types.ts';

/** Maximum size in bytes of a record, which is everything that an instance announces. */
export const RECORD_BYTES_MAX = 1024;
/** Maximum size in bytes of the key of a record: its name, port and id. */
export const KEY_BYTES_MAX = 256;
/** Maximum number of instances that one member may register. Other members ignore any instances beyond it. */
export const INSTANCES_MAX = 1000;
/** The maximum weight of an instance, which is the most that an SRV record can carry. */
export const WEIGHT_MAX = 65_535;

/** The statuses from best to worst. An encoded record stores its status as an index into this list. */
export const STATUSES: readonly ServiceStatus[] = ['passing', 'warning', 'critical', 'draining'];

/** Matches the service names that are valid in a host name (`web.service.hearsay`), and so in DNS. */
const HOST_NAME = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
/** Services that an agent announces for other programs may have any name that Consul allows. */
const NAME = /^\P{Cc}{1,255}$/u;
/** An IP address or a host name. */
const HOST = /^[\w.:-]{0,255}$/;
const NO_TAGS: readonly string[] = Object.freeze([]);
const NO_META: Meta = Object.freeze({});

/** What a member announces about one of its instances. */
export interface ServiceRecord {
  readonly name: string;
  /** Distinguishes instances that have the same name and port. Usually ''. */
  readonly id: string;
  /** The host on which the instance listens; '' when that is the address of its member. */
  readonly host: string;
  /** The port on which the instance listens; 0 when it has none. */
  readonly port: number;
  readonly status: ServiceStatus;
  readonly tags: readonly string[];
  readonly meta: Meta;
  readonly weight: number;
  readonly since: number;
  /** The start time of the process that wrote this record, ms since 1970. Absent when it is unknown. */
  readonly bootMs?: number | undefined;
}

export function worse(a: ServiceStatus, b: ServiceStatus): ServiceStatus {
  return STATUSES.indexOf(a) > STATUSES.indexOf(b) ? a : b;
}

/** Checks the name of a service that a program registers for itself. Throws ERR_ARGUMENT_INVALID. */
export function checkHostName(name: unknown): string {
  if (typeof name === 'string' && HOST_NAME.test(name)) return name;
  throw invalidArgument(
    `name: expected 1 to 63 lower-case letters, digits and hyphens, as in a host name, got ${JSON.stringify(name)}`,
  );
}

/** Checks the name of any service. Throws ERR_ARGUMENT_INVALID. */
export function checkName(name: unknown): string {
  if (typeof name === 'string' && NAME.test(name)) return name;
  throw invalidArgument(`name: expected 1 to 255 characters on one line, got ${JSON.stringify(name)}`);
}

export function isHost(value: unknown): value is string {
  return typeof value === 'string' && HOST.test(value);
}

/** Key of a record in the namespace of its member. A colon in the name is escaped, because a colon ends the name. */
export function keyOf({ name, port, id }: Pick<ServiceRecord, 'name' | 'port' | 'id'>): string {
  const escaped = name.replace(/[%:]/g, encodeURIComponent);
  return id === '' ? `${escaped}:${port}` : `${escaped}:${port}/${id}`;
}

/**
 * Encodes a record as JSON. Fields with their default values are left out, so a simple instance takes about 20 bytes.
 * Throws ERR_ARGUMENT_INVALID when the record is too large.
 */
export function encodeRecord({ host, status, tags, meta, weight, since, bootMs }: ServiceRecord): string {
  const fields = {
    b: since,
    h: host || undefined,
    s: STATUSES.indexOf(status) || undefined,
    t: tags.length > 0 ? tags : undefined,
    m: Object.keys(meta).length > 0 ? meta : undefined,
    w: weight === 1 ? undefined : weight,
  };
  const text = JSON.stringify(fields);
  const { length } = bytesOf(text);
  // Store the boot time as a difference from `since`, which is shorter than the absolute time. It is omitted if the
  // record would become too large.
  const tied = JSON.stringify({ ...fields, l: bootMs ? since - bootMs : undefined });
  if (length <= RECORD_BYTES_MAX) return length + tied.length - text.length <= RECORD_BYTES_MAX ? tied : text;
  const [tagBytes, metaBytes] = [fields.t, fields.m].map((field) => bytesOf(JSON.stringify(field) ?? '').length);
  throw invalidArgument(
    `tags and meta: expected at most ${RECORD_BYTES_MAX} bytes as JSON for the whole instance, got ${length}, of which ${tagBytes} are tags and ${metaBytes} are meta; every member keeps them, so store larger data elsewhere and announce its address`,
  );
}

/** Reads a record of another member; undefined when it is invalid. */
export function decodeRecord(key: string, value: string): ServiceRecord | undefined {
  const [, escaped = '', digits, id = ''] = /^([^:]*):(\d{1,5})(?:\/(.+))?$/s.exec(key) ?? [];
  const name = escaped.includes('%') ? escaped.replace(/%25|%3A/g, decodeURIComponent) : escaped;
  const port = Number(digits);
  if (!NAME.test(name) || !isIntegerWithin(port, 0, 65_535) || value.length > RECORD_BYTES_MAX) return undefined;
  let fields: unknown;
  try {
    fields = JSON.parse(value);
  } catch {
    return undefined;
  }
  if (!isObject(fields)) return undefined;
  const { b: since, h: host = '', s = 0, t: tags = NO_TAGS, m: meta = NO_META, w: weight = 1, l: age } = fields;
  const status = isIntegerWithin(s, 0, STATUSES.length - 1) ? STATUSES[s] : undefined;
  if (!status || !isIntegerWithin(since, 0, Number.MAX_SAFE_INTEGER) || !isIntegerWithin(weight, 1, WEIGHT_MAX))
    return undefined;
  if (!isObject(meta) || !areTexts(tags) || !isHost(host)) return undefined;
  const bootMs = Number.isSafeInteger(age) ? since - (age as number) : undefined;
  // Freezing an object that is already frozen still costs a call into V8.
  if (tags !== NO_TAGS) Object.freeze(tags);
  if (meta !== NO_META) Object.freeze(meta);
  return { name, id, host, port, status, tags, meta, weight, since, bootMs };
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export function areTexts(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((text) => typeof text === 'string');
}
