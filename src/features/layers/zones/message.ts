import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf, textOf } from '../../../core/util/bytes.ts';

/**
 * What members say in the layer `zones` (docs/internals/wire.md §17), all little-endian:
 *
 *   request   0 | time u32 | digest u32 x 2 | heard u32 x n
 *   answer    1 | the same, with the time of the request
 *   state     2 | linkEpoch u32 | name of a zone
 *   ask       3                                  "How are the links to the other zones?"
 *   links     4 | (hash of a zone's name u32 | REPORT_FIELDS f32 x 7, -1 = unknown) x n
 *
 * `request` and `answer` are the heartbeats between relays (see Heartbeat). Their digest consists of two sums over all
 * living members. Each member adds a hash of its ring position, its incarnation, and its capability flags `stalled` and
 * `state` (bits 1 and 5). `heard` lists zones by the hashes of their names. Zone names are hashed with FNV-1a.
 *
 * If two `state` messages are about the same zone, the one with the higher `linkEpoch` wins.
 */
export const ZONE_MESSAGE = { request: 0, answer: 1, state: 2, ask: 3, links: 4 } as const;

const HEADER_BYTES = 13;
const STATE_BYTES = 5;
/** Maximum number of zones that a heartbeat lists. */
export const HEARD_MAX = 64;

/** A relay's report on its link to another zone. */
export interface ZoneLinkReport {
  /** The counter of reachability changes (see ZoneState). It tells new members which zones are unreachable. */
  readonly linkEpoch: number;
  /** The last round trip, ms; undefined before the first one. */
  readonly roundTripMs: number | undefined;
  /** 0 while both zones have the same list of members. Otherwise the time since the lists were last equal, ms. */
  readonly lagMs: number;
  /** Total bytes sent to and received from the other zone since the relay started. */
  readonly sent: number;
  readonly received: number;
  /** Recent bytes per second. */
  readonly sentPerSecond: number;
  readonly receivedPerSecond: number;
}

const REPORT_FIELDS = [
  'linkEpoch',
  'roundTripMs',
  'lagMs',
  'sent',
  'received',
  'sentPerSecond',
  'receivedPerSecond',
] as const;
const REPORT_BYTES = 4 + 4 * REPORT_FIELDS.length;
/** Maximum number of zones that a relay reports, so that the report fits into a packet. */
export const REPORTS_MAX = 36;
export const ZONE_MESSAGE_BYTES_MAX = 1 + REPORT_BYTES * REPORTS_MAX;

/** The heartbeat that relays send to each other. */
export interface Heartbeat {
  readonly kind: typeof ZONE_MESSAGE.request | typeof ZONE_MESSAGE.answer;
  /** When the request was sent, on the clock of its sender, ms. */
  readonly sentMs: number;
  /** The digest of the sender's member list. */
  readonly digest: readonly [number, number];
  /**
   * Hashes of the names of the zones with which the sender has been in contact in the last seconds. The receiver's zone
   * is listed if its heartbeats arrive, and any other zone only if packets pass in both directions.
   */
  readonly heard: readonly number[];
}

/** Notifies the members of a zone whether another zone is reachable. */
export interface ZoneState {
  readonly kind: typeof ZONE_MESSAGE.state;
  /**
   * A counter that is incremented whenever reachability changes. An odd value means that the zone cannot be reached.
   */
  readonly linkEpoch: number;
  readonly zone: string;
}

/** A relay's reports on its zone links, sent to a member of its zone. */
export interface LinkReports {
  readonly kind: typeof ZONE_MESSAGE.links;
  /** The reports, by the hash of the zone's name. */
  readonly reports: ReadonlyMap<number, ZoneLinkReport>;
}

/** A member sends this to a relay of its own zone to request LinkReports. */
export interface LinkReportsRequest {
  readonly kind: typeof ZONE_MESSAGE.ask;
}

export function encodeLinkReports({ reports }: Omit<LinkReports, 'kind'>): Uint8Array {
  const out = new ByteWriter(1 + REPORT_BYTES * reports.size).u8(ZONE_MESSAGE.links);
  for (const [zone, report] of reports) {
    out.u32(zone);
    for (const field of REPORT_FIELDS) out.f32(report[field] ?? -1);
  }
  return out.finish();
}

function decodeLinkReports(input: ByteReader): LinkReports {
  const reports = new Map<number, ZoneLinkReport>();
  const sane = (value = input.f32()): number => (Number.isFinite(value) ? Math.max(0, value) : 0);
  while (input.left > 0) {
    const [zone, linkEpoch, roundTripMs] = [input.u32(), Math.floor(sane()), input.f32()];
    reports.set(zone, {
      linkEpoch,
      roundTripMs: roundTripMs >= 0 ? sane(roundTripMs) : undefined,
      lagMs: sane(),
      sent: sane(),
      received: sane(),
      sentPerSecond: sane(),
      receivedPerSecond: sane(),
    });
  }
  return { kind: ZONE_MESSAGE.links, reports };
}

export function encodeHeartbeat({ kind, sentMs, digest, heard }: Heartbeat): Uint8Array {
  const out = new ByteWriter(HEADER_BYTES + 4 * heard.length).u8(kind);
  for (const value of [sentMs, ...digest, ...heard]) out.u32(value);
  return out.finish();
}

export function encodeZoneState({ linkEpoch, zone }: Omit<ZoneState, 'kind'>): Uint8Array {
  const name = bytesOf(zone);
  return new ByteWriter(STATE_BYTES + name.length).u8(ZONE_MESSAGE.state).u32(linkEpoch).bytes(name).finish();
}

/** Returns undefined when the message is invalid. */
export function parseZoneMessage(
  body: Uint8Array,
): Heartbeat | ZoneState | LinkReports | LinkReportsRequest | undefined {
  const input = new ByteReader(body, 1);
  const kind = body[0];
  if (kind === ZONE_MESSAGE.state && body.length > STATE_BYTES)
    return { kind, linkEpoch: input.u32(), zone: textOf(input.rest()) };
  if (kind === ZONE_MESSAGE.ask && input.left === 0) return { kind };
  if (kind === ZONE_MESSAGE.links && input.left % REPORT_BYTES === 0) return decodeLinkReports(input);
  if (kind !== ZONE_MESSAGE.request && kind !== ZONE_MESSAGE.answer) return undefined;
  if (body.length < HEADER_BYTES || input.left % 4 !== 0) return undefined;
  const [sentMs, digest] = [input.u32(), [input.u32(), input.u32()] as const];
  return { kind, sentMs, digest, heard: Array.from({ length: input.left / 4 }, () => input.u32()) };
}
