// What a leaf or an operator can ask of a member that holds a map. Requests and answers use encodeMixed().

import { bytesOf } from '../../../core/util/bytes.ts';
import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { HASH_START, hashBytes } from '../../../core/util/hash.ts';
import type { MapOptions } from '../../../features/maps/map-options.ts';
import { isRecord } from '../../input/checks.ts';
import { encodeMixed, type LeafRequest } from '../../leaf/request.ts';
import type { ClusterMap } from './map.ts';

/** The size limit of the map entries in one answer to a leaf. Each character of a key counts as one byte. */
export const ENTRIES_BYTES_MAX = 1024 * 1024;
/** The size limit of a list of keys, which has to fit into one message of the layer `maps`. */
const KEYS_BYTES_MAX = 16 * 1024 * 1024;
const TOKEN_BYTES = 8;

export type MapRequest =
  | Extract<LeafRequest, { readonly map: string }>
  | { readonly do: 'keys'; readonly map: string; readonly prefix: string }
  /** `isStandby`: the sender has a replica already, so it gets the other options of a map with a secret too. */
  | { readonly do: 'options'; readonly map: string; readonly isStandby?: boolean };

/** A map with the options that it was opened with. */
export interface HeldMap {
  readonly map: ClusterMap;
  readonly options: MapOptions;
}

/** Validates a request from the network. */
export function isMapRequest(request: unknown): request is MapRequest {
  if (!isRecord(request) || typeof request['map'] !== 'string') return false;
  const { do: verb, key, prefix } = request;
  if (verb === 'get' || verb === 'set' || verb === 'delete') return typeof key === 'string';
  return verb === 'options' || ((verb === 'entries' || verb === 'keys') && typeof prefix === 'string');
}

export function isWrite(request: MapRequest): boolean {
  return request.do === 'set' || request.do === 'delete';
}

/** Identifies a member's `delete` across its repetitions. */
export function deleteToken(member: string, id: number): Uint8Array {
  const [name, token] = [bytesOf(member), new DataView(new ArrayBuffer(TOKEN_BYTES))];
  token.setUint32(0, hashBytes(HASH_START, name, 0, name.length));
  token.setUint32(4, id);
  return new Uint8Array(token.buffer);
}

/** Runs a request, and returns its answer. `value` is the value of a `set`, or the token of a `delete`. */
export function answerFrom({ map, options }: HeldMap, request: MapRequest, value: Uint8Array): Uint8Array {
  switch (request.do) {
    case 'get': {
      const found = map.get(request.key);
      return encodeMixed(found !== undefined, ...(found ? [found] : []));
    }
    case 'set':
      map.set(request.key, value, { ttlMs: request.ttlMs });
      return encodeMixed(true);
    case 'delete':
      return encodeMixed(value.length === TOKEN_BYTES ? map.deleteFor(value, request.key) : map.delete(request.key));
    case 'entries':
      return entriesOf(map, request.prefix);
    case 'keys': {
      const keys = encodeMixed([...map.keys({ prefix: request.prefix })]);
      if (keys.length > KEYS_BYTES_MAX) throw tooLarge('keys', KEYS_BYTES_MAX);
      return keys;
    }
    case 'options':
      if (options.secret?.length && request.isStandby !== true)
        throw invalidArgument(`map: ${JSON.stringify(map.name)} has a secret, so only its programs can hold a replica`);
      return encodeMixed({ ...options, secret: undefined, distance: undefined });
  }
}

function entriesOf(map: ClusterMap, prefix: string): Uint8Array {
  const lengths: [key: string, length: number][] = [];
  const values: Uint8Array[] = [];
  let left = ENTRIES_BYTES_MAX;
  for (const [key, value] of map.entries({ prefix })) {
    left -= key.length + value.length;
    if (left < 0) throw tooLarge('entries', ENTRIES_BYTES_MAX);
    lengths.push([key, value.length]);
    values.push(value);
  }
  return encodeMixed(lengths, ...values);
}

function tooLarge(what: string, bytesMax: number): HearsayError {
  const text = `${what}: expected at most ${bytesMax} bytes, and there are more; ask for a longer prefix`;
  return new HearsayError('ERR_MESSAGE_TOO_LARGE', text);
}
