import { bytesOf, concatBytes, textOf } from '../../core/util/bytes.ts';
import type { ServiceOptions } from '../../features/registry/registration.ts';
import type { Meta, ServiceStatus } from '../../features/registry/types.ts';
import type { InterestChange } from '../../features/topics/topic-index.ts';
import type { TopicGap } from '../api/topics/topics.ts';

/** A service that a leaf offers. */
export interface LeafService extends Omit<ServiceOptions<string, Meta>, 'check'> {
  /** Where it listens. Default: the address from which the leaf speaks to its core members. */
  readonly host?: string | undefined;
}

/** The most topics and prefixes to which one leaf subscribes. */
export const LEAF_TOPICS_MAX = 1024;
/** The most messages of one leaf that wait for their confirmation. */
export const LEAF_CONFIRMATIONS_MAX = 4096;
const FAREWELL_BYTES_MAX = 1000;

/** A feed is a leaf's queue of published messages at a core member. A higher `feed` replaces it with an empty one. */
export type TopicRequest =
  | { readonly do: 'subscribe'; readonly feed: number; readonly changes: readonly InterestChange[] }
  | { readonly do: 'poll'; readonly feed: number }
  /** The answer lists the members that may lack a batch after `since`. */
  | { readonly do: 'flush'; readonly since: number }
  /** The answer lists the outcomes that the leaf has not fetched yet, as soon as there is one. */
  | { readonly do: 'confirmed' }
  | PublishRequest;

/**
 * A message with an id is to be confirmed. The answer is a `since` that covers these messages, and `[since]` when
 * outcomes will follow.
 */
export interface PublishRequest {
  readonly do: 'publish';
  readonly messages: readonly (readonly [topic: string, length: number, id?: number])[];
}

/** The members that may lack a message; null when it was not published, because too many wait for a confirmation. */
export type Outcome = readonly [id: number, lost: readonly string[] | null];

/** What a core member tells its leaves when it leaves: who may have missed messages, and up to which batch. */
export type Farewell = readonly (readonly [member: string, serial: number])[];

/** The answer to `poll`. The data of the messages follow it, and the gap comes after them. */
export interface Polled {
  readonly messages: readonly (readonly [from: string, topic: string, length: number])[];
  readonly gap: TopicGap['reason'] | undefined;
}

/** A request of a leaf to the program of its core member. Values and data follow it as raw bytes. */
export type LeafRequest =
  | TopicRequest
  | { readonly do: 'get' | 'delete'; readonly map: string; readonly key: string }
  | { readonly do: 'set'; readonly map: string; readonly key: string; readonly ttlMs?: number | undefined }
  | { readonly do: 'entries'; readonly map: string; readonly prefix: string }
  | { readonly do: 'services' }
  | { readonly do: 'instances'; readonly service: string; readonly tag?: string | undefined }
  | {
      readonly do: 'offer';
      readonly service: LeafService;
      readonly status: ServiceStatus;
      readonly reason: string;
    }
  | { readonly do: 'withdraw'; readonly service: Pick<LeafService, 'name' | 'port'> }
  | { readonly do: 'ask'; readonly members: readonly string[]; readonly timeoutMs: number };

/** Encodes `head` as JSON, followed by raw bytes. */
export function encodeMixed(head: unknown, ...bytes: readonly Uint8Array[]): Uint8Array {
  const text = bytesOf(JSON.stringify(head));
  const length = new Uint8Array(4);
  new DataView(length.buffer).setUint32(0, text.length, true);
  return concatBytes([length, text, ...bytes]);
}

/** Throws when the bytes are cut off or contain no JSON. */
export function parseMixed(data: Uint8Array): { readonly head: unknown; readonly bytes: Uint8Array } {
  const end = 4 + new DataView(data.buffer, data.byteOffset, data.length).getUint32(0, true);
  return { head: JSON.parse(textOf(data.subarray(4, end))), bytes: data.subarray(end) };
}

/** Divides bytes into pieces of these lengths. */
export function piecesOf(bytes: Uint8Array, lengths: readonly number[]): Uint8Array[] {
  let at = 0;
  return lengths.map((length) => {
    at += length;
    return bytes.slice(at - length, at);
  });
}

/** Keeps the latest losses that fit into a packet. */
export function encodeFarewell(losses: Farewell): Uint8Array {
  const latest = losses.toSorted((a, b) => b[1] - a[1]);
  while (latest.length > 1 && encodeMixed(latest).length > FAREWELL_BYTES_MAX) latest.length >>= 1;
  return encodeMixed(latest);
}

/** undefined when the bytes are malformed. */
export function parseFarewell(data: Uint8Array): Farewell | undefined {
  try {
    return (parseMixed(data).head as Farewell).map(([member, serial]) => [String(member), Number(serial)]);
  } catch {
    return undefined;
  }
}
