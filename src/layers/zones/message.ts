import { bytesOf, textOf } from '../../util/bytes.ts';

/**
 * What members say in the layer `zones` (docs/internals/wire.md §17), all little-endian:
 *
 *   question  0 | time u32 | digest u32 x 2 | heard u32 x n
 *   answer    1 | the same, with the time of the question
 *   state     2 | turn u32 | name of a zone
 *   ask       3                                  "How are the lines to the other zones?"
 *   lines     4 | (hash of a zone's name u32 | REPORT_FIELDS f32 x 7, -1 = unknown) x n
 */
export const ZONE_MESSAGE = { question: 0, answer: 1, state: 2, ask: 3, lines: 4 } as const;

const HEADER_BYTES = 13;
const STATE_BYTES = 5;
/** Most zones that a heartbeat tells of. */
export const HEARD_MAX = 64;

/** What a relay says about its line to another zone. */
export interface LineReport {
  /** As in a ZoneState. So members that have just joined learn which zones are lost. */
  readonly turn: number;
  /** The last round trip, ms; undefined before the first one. */
  readonly roundTripMs: number | undefined;
  /** 0 while both zones have the same list of members. Otherwise the time since they last had, ms. */
  readonly lagMs: number;
  /** Bytes since the start of the relay. */
  readonly sent: number;
  readonly received: number;
  /** The same in a second, lately. */
  readonly sentPerSecond: number;
  readonly receivedPerSecond: number;
}

const REPORT_FIELDS = [
  'turn',
  'roundTripMs',
  'lagMs',
  'sent',
  'received',
  'sentPerSecond',
  'receivedPerSecond',
] as const;
const REPORT_BYTES = 4 + 4 * REPORT_FIELDS.length;
/** Most zones that a relay reports. So the report fits into a packet. */
export const REPORTS_MAX = 36;
export const ZONE_MESSAGE_BYTES_MAX = 1 + REPORT_BYTES * REPORTS_MAX;

/** Relays send it to each other. */
export interface Heartbeat {
  readonly kind: typeof ZONE_MESSAGE.question | typeof ZONE_MESSAGE.answer;
  /** When the question was sent, on the clock of its sender, ms. */
  readonly sentMs: number;
  /** Of the sender's list of members. */
  readonly digest: readonly [number, number];
  /** Hashes of the names of all zones from which the sender has heard in the last seconds. */
  readonly heard: readonly number[];
}

/** Tells the members of a zone whether another zone can be reached. */
export interface ZoneState {
  readonly kind: typeof ZONE_MESSAGE.state;
  /** Raised with each change. Odd: the zone cannot be reached. */
  readonly turn: number;
  readonly zone: string;
}

/** A relay tells a member of its zone about its lines. */
export interface Lines {
  readonly kind: typeof ZONE_MESSAGE.lines;
  /** By the hash of the zone's name. */
  readonly reports: ReadonlyMap<number, LineReport>;
}

/** A member asks a relay of its zone for them. */
export interface LinesQuestion {
  readonly kind: typeof ZONE_MESSAGE.ask;
}

export function encodeLines({ reports }: Omit<Lines, 'kind'>): Uint8Array {
  const view = new DataView(new ArrayBuffer(1 + REPORT_BYTES * reports.size));
  view.setUint8(0, ZONE_MESSAGE.lines);
  let at = 1;
  for (const [zone, report] of reports) {
    view.setUint32(at, zone, true);
    for (const [i, field] of REPORT_FIELDS.entries()) view.setFloat32(at + 4 + 4 * i, report[field] ?? -1, true);
    at += REPORT_BYTES;
  }
  return new Uint8Array(view.buffer);
}

function decodeLines(view: DataView): Lines {
  const reports = new Map<number, LineReport>();
  for (let at = 1; at < view.byteLength; at += REPORT_BYTES) {
    const read = (i: number): number => view.getFloat32(at + 4 + 4 * i, true);
    const values = REPORT_FIELDS.map((_, i) => (Number.isFinite(read(i)) ? Math.max(0, read(i)) : 0));
    const [turn = 0, , lagMs = 0, sent = 0, received = 0, sentPerSecond = 0, receivedPerSecond = 0] = values;
    const roundTripMs = read(1) >= 0 ? values[1] : undefined;
    reports.set(view.getUint32(at, true), {
      turn: Math.floor(turn),
      roundTripMs,
      lagMs,
      sent,
      received,
      sentPerSecond,
      receivedPerSecond,
    });
  }
  return { kind: ZONE_MESSAGE.lines, reports };
}

export function encodeHeartbeat({ kind, sentMs, digest, heard }: Heartbeat): Uint8Array {
  const view = new DataView(new ArrayBuffer(HEADER_BYTES + 4 * heard.length));
  view.setUint8(0, kind);
  for (const [i, value] of [sentMs, ...digest, ...heard].entries()) view.setUint32(1 + 4 * i, value, true);
  return new Uint8Array(view.buffer);
}

export function encodeZoneState({ turn, zone }: Omit<ZoneState, 'kind'>): Uint8Array {
  const name = bytesOf(zone);
  const out = new Uint8Array(STATE_BYTES + name.length);
  out[0] = ZONE_MESSAGE.state;
  new DataView(out.buffer).setUint32(1, turn, true);
  out.set(name, STATE_BYTES);
  return out;
}

/** Returns undefined when the message is invalid. */
export function parseZoneMessage(body: Uint8Array): Heartbeat | ZoneState | Lines | LinesQuestion | undefined {
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const kind = body[0];
  if (kind === ZONE_MESSAGE.state && body.length > STATE_BYTES)
    return { kind, turn: view.getUint32(1, true), zone: textOf(body.subarray(STATE_BYTES)) };
  if (kind === ZONE_MESSAGE.ask && body.length === 1) return { kind };
  if (kind === ZONE_MESSAGE.lines && (body.length - 1) % REPORT_BYTES === 0) return decodeLines(view);
  if (kind !== ZONE_MESSAGE.question && kind !== ZONE_MESSAGE.answer) return undefined;
  if (body.length < HEADER_BYTES || (body.length - HEADER_BYTES) % 4 !== 0) return undefined;
  const word = (i: number): number => view.getUint32(1 + 4 * i, true);
  const heard = Array.from({ length: (body.length - HEADER_BYTES) / 4 }, (_, i) => word(3 + i));
  return { kind, sentMs: word(0), digest: [word(1), word(2)], heard };
}
