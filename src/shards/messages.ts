import { bytesOf, concatBytes, textOf } from '../util/bytes.ts';
import { isIntegerWithin } from '../util/numbers.ts';
import { type Host, type HostRecord, isCounter, recordOf, SHARD_COUNT_MAX } from './hosts.ts';
import type { ShardPhase } from './types.ts';

/**
 * The messages of shards (docs/internals/wire.md, "Shards"). Each request begins with `length u8 | name`.
 *
 *   call      length u16 | key in UTF-16 | data        reply: result u8 | data
 *   control   length u32 | JSON | state                reply: JSON
 */

/** Most bytes of a call's data and of its answer. */
export const SHARD_CALL_BYTES_MAX = 1024 * 1024;
export const SHARD_STATE_BYTES_MAX = 16 * 1024 * 1024;
/** Longest key, in UTF-16 units. */
export const KEY_LENGTH_MAX = 1024;
/** Twice the findings of a survey of all shards. */
const JSON_BYTES_MAX = 4 * 1024 * 1024;

/** The data of `moved` and `noQuorum` is the name of a host to try; that of `failed` is the error. */
export const RESULT = { answer: 0, moved: 1, noQuorum: 2, failed: 3, cutOff: 4 } as const;

export const PHASES: readonly ShardPhase[] = ['opening', 'open', 'closing', 'packed', 'offered', 'doubt'];

/** Orders the copies of a shard. A claim begins a generation, and each handoff counts one move. */
export type Epoch = readonly [generation: number, moves: number];

export function compareEpochs(a: Epoch, b: Epoch): number {
  return a[0] - b[0] || a[1] - b[1];
}

export interface Survey {
  readonly what: 'survey';
  readonly digest: number;
  readonly ids: readonly number[];
  /** The generation that the sender is about to use; 0 in the first round. */
  readonly generation: number;
}

export interface Offer {
  readonly what: 'offer';
  /** Counts the offers of the sending process. */
  readonly serial: number;
  /** The process for which it is meant. */
  readonly life: number;
  readonly id: number;
  readonly epoch: Epoch;
  readonly hasState: boolean;
  /** The copy is in doubt and stays so. */
  readonly isDoubt: boolean;
}

export type Control = Survey | Offer | { readonly what: 'status'; readonly digest: number };

/** What a host knows about one shard. */
export interface Finding {
  readonly id: number;
  /** Counts how often the host has got or lost a copy of it. */
  readonly version: number;
  readonly isClaiming: boolean;
  readonly copy?: { readonly phase: ShardPhase; readonly epoch: Epoch };
}

export interface SurveyReply {
  readonly isReady: boolean;
  /** Its list of hosts has not changed for as long as a claim requires. */
  readonly isStable: boolean;
  readonly generation: number;
  /** Empty when the digest of the survey is its own. */
  readonly hosts: readonly Host[];
  /** Shards that it has never had or claimed are left out. */
  readonly findings: readonly Finding[];
}

/** `failed` is a refusal because `gain` has failed. */
export interface OfferReply {
  readonly verdict: 'accepted' | 'refused' | 'failed';
}

export interface StatusReply {
  readonly digest: number;
  readonly hasQuorum: boolean;
  /** As in the reply to a survey. */
  readonly hosts: readonly Host[];
  readonly copies: readonly (readonly [id: number, phase: ShardPhase])[];
}

/** Fields of JSON from the network. */
export type Fields = Readonly<Record<string, unknown>>;

const SLAB_BYTES = 8192;
let slab = new ArrayBuffer(0);
let slabEnd = 0;

/** Memory for a message that no program sees. Short ones share a buffer, which saves garbage collection. */
function allocate(length: number): Uint8Array {
  if (length > SLAB_BYTES / 8) return new Uint8Array(length);
  if (slabEnd + length > slab.byteLength) {
    slab = new ArrayBuffer(SLAB_BYTES);
    slabEnd = 0;
  }
  slabEnd += length;
  return new Uint8Array(slab, slabEnd - length, length);
}

/** Names are ASCII. */
export function encodeName(name: string): Uint8Array {
  return concatBytes([Uint8Array.of(name.length), bytesOf(name)]);
}

export function nameOf(request: Uint8Array): string {
  return textOf(request.subarray(1, 1 + (request[0] ?? 0)));
}

/** The key travels as UTF-16, so that every string arrives unchanged and hashes to the same shard. */
export function encodeCall(name: Uint8Array, key: string, data: Uint8Array): Uint8Array {
  const out = allocate(name.length + 2 + 2 * key.length + data.length);
  out.set(name);
  let at = name.length;
  for (let i = -1; i < key.length; i++) {
    const unit = i < 0 ? key.length : key.charCodeAt(i);
    out[at++] = unit >> 8;
    out[at++] = unit;
  }
  out.set(data, at);
  return out;
}

export function parseCall(request: Uint8Array): { readonly key: string; readonly data: Uint8Array } | undefined {
  const unitAt = (at: number): number => ((request[at] ?? 0) << 8) | (request[at + 1] ?? 0);
  const keyAt = 3 + (request[0] ?? 0);
  const length = unitAt(keyAt - 2);
  const dataAt = keyAt + 2 * length;
  if (length > KEY_LENGTH_MAX || dataAt > request.length || request.length - dataAt > SHARD_CALL_BYTES_MAX)
    return undefined;
  let key = '';
  for (let at = keyAt; at < dataAt; at += 2) key += String.fromCharCode(unitAt(at));
  return { key, data: request.slice(dataAt) };
}

export function encodeResult(result: number, data: Uint8Array | string): Uint8Array {
  const bytes = typeof data === 'string' ? bytesOf(data) : data;
  const out = allocate(1 + bytes.length);
  out[0] = result;
  out.set(bytes, 1);
  return out;
}

export function encodeControl(name: Uint8Array, record: HostRecord, control: Control, state?: Uint8Array): Uint8Array {
  const json = encodeReply(record, control);
  const length = new Uint8Array(4);
  new DataView(length.buffer).setUint32(0, json.length);
  return concatBytes([name, length, json, ...(state ? [state] : [])]);
}

export function parseControl(
  request: Uint8Array,
): { readonly record: HostRecord; readonly control: Control; readonly state: Uint8Array } | undefined {
  const jsonAt = 5 + (request[0] ?? 0);
  if (request.length < jsonAt) return undefined;
  const stateAt = jsonAt + new DataView(request.buffer, request.byteOffset).getUint32(jsonAt - 4);
  if (stateAt > request.length || request.length - stateAt > SHARD_STATE_BYTES_MAX) return undefined;
  const parsed = parseReply(request.subarray(jsonAt, stateAt));
  if (!parsed || !isControl(parsed.fields)) return undefined;
  return { record: parsed.record, control: parsed.fields, state: request.subarray(stateAt) };
}

export function encodeReply(record: HostRecord, fields: object): Uint8Array {
  return bytesOf(JSON.stringify({ record, ...fields }));
}

export function parseReply(json: Uint8Array): { readonly record: HostRecord; readonly fields: Fields } | undefined {
  const fields = jsonOf(json);
  const record = recordOf(fields?.['record']);
  return fields && record && { record, fields };
}

export function jsonOf(json: Uint8Array): Fields | undefined {
  if (json.length > JSON_BYTES_MAX) return undefined;
  try {
    return JSON.parse(textOf(json)) ?? undefined;
  } catch {
    return undefined;
  }
}

function isControl(fields: Fields): fields is Fields & Control {
  const { what, digest, ids, generation, serial, life, id, epoch, hasState, isDoubt } = fields;
  if (what === 'survey') return isCounter(digest) && isCounter(generation) && isListOf(ids, isId);
  if (what !== 'offer') return what === 'status' && isCounter(digest);
  return isCounter(serial) && isCounter(life) && isId(id) && isEpoch(epoch) && isFlag(hasState) && isFlag(isDoubt);
}

export function isSurveyReply(fields: Fields): fields is Fields & SurveyReply {
  const { isReady, isStable, generation, hosts, findings } = fields;
  return (
    isFlag(isReady) &&
    isFlag(isStable) &&
    isCounter(generation) &&
    isListOf(hosts, isHost) &&
    isListOf(findings, isFinding)
  );
}

export function isOfferReply(fields: Fields): fields is Fields & OfferReply {
  return ['accepted', 'refused', 'failed'].includes(fields['verdict'] as string);
}

export function isStatusReply(fields: Fields): fields is Fields & StatusReply {
  const { digest, hasQuorum, hosts, copies } = fields;
  const isCopy = (copy: unknown): boolean => Array.isArray(copy) && isId(copy[0]) && PHASES.includes(copy[1]);
  return isCounter(digest) && isFlag(hasQuorum) && isListOf(hosts, isHost) && isListOf(copies, isCopy);
}

function isHost(value: unknown): boolean {
  return recordOf(value) !== undefined && typeof (value as Host).name === 'string';
}

function isFinding(value: unknown): boolean {
  const { id, version, isClaiming, copy } = (value ?? {}) as Fields;
  if (!isId(id) || !isCounter(version) || !isFlag(isClaiming)) return false;
  const { phase, epoch } = (copy ?? {}) as Fields;
  return copy === undefined || (PHASES.includes(phase as ShardPhase) && isEpoch(epoch));
}

function isListOf(value: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.length <= SHARD_COUNT_MAX && value.every(isItem);
}

function isId(value: unknown): boolean {
  return isIntegerWithin(value, 0, SHARD_COUNT_MAX - 1);
}

function isEpoch(value: unknown): boolean {
  return Array.isArray(value) && value.length === 2 && value.every(isCounter);
}

function isFlag(value: unknown): boolean {
  return typeof value === 'boolean';
}
