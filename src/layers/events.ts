// The events of the built-in layers. They cross to the application's thread as bytes, like those of any layer.
import { ByteReader } from '../util/byte-reader.ts';
import { bytesOf, textOf } from '../util/bytes.ts';
import { ByteWriter } from './byte-writer.ts';

/** A request for the program, from the layer `messages`, `broadcast`, `topics` or `leaves`: id f64 | body */
export interface RequestEvent {
  readonly id: number;
  /** The request. In an event from `messages` it is a REQUEST_KIND u8, then the data. */
  readonly body: Uint8Array;
}

export function encodeRequestEvent(id: number, data: Uint8Array, requestKind?: number): Uint8Array {
  if (requestKind === undefined) return new ByteWriter(8 + data.length).f64(id).bytes(data).finish();
  return new ByteWriter(9 + data.length).f64(id).u8(requestKind).bytes(data).finish();
}

export function decodeRequestEvent(event: Uint8Array): RequestEvent {
  const input = new ByteReader(event);
  return { id: input.f64(), body: input.rest() };
}

/**
 * Marks a progress event of the layers `broadcast` and `topics`. A request event begins with the request's id, and a
 * progress event begins with this value instead: `PROGRESS_ID f64 | done f64 | size f64`.
 */
export const PROGRESS_ID = 0;

export function encodeProgressEvent(done: number, size: number): Uint8Array {
  return new ByteWriter(24).f64(PROGRESS_ID).f64(done).f64(size).finish();
}

/** Decodes a progress event. Returns undefined when the event is a request. */
export function decodeProgressEvent(event: Uint8Array): { readonly done: number; readonly size: number } | undefined {
  const input = new ByteReader(event);
  return input.f64() === PROGRESS_ID ? { done: input.f64(), size: input.f64() } : undefined;
}

/** An event of the layer `zones`. It is encoded as a u8 (1 = reachable, 0 = unreachable), then the zone's name. */
export interface ZoneEvent {
  readonly type: 'zoneUnreachable' | 'zoneReachable';
  readonly zone: string;
}

export function encodeZoneEvent(zone: string, isLost: boolean): Uint8Array {
  return Uint8Array.of(isLost ? 0 : 1, ...bytesOf(zone));
}

export function decodeZoneEvent(event: Uint8Array): ZoneEvent {
  return { type: event[0] === 0 ? 'zoneUnreachable' : 'zoneReachable', zone: textOf(event.subarray(1)) };
}
