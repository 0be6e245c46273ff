// Checks the tables of docs/limits.md: each number stands beside the name of a constant and equals its value.
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { QUESTIONS_KEPT } from '../../src/agent/api/blocking.ts';
import { OUTPUT_BYTES } from '../../src/agent/checks/result.ts';
import { DATAGRAM_BYTES, QUERY_BYTES_MAX } from '../../src/agent/dns/format.ts';
import { DNS_LIMITS } from '../../src/agent/dns/limits.ts';
import { USER_EVENTS_MAX } from '../../src/agent/handlers/lane.ts';
import { HEADER_BYTES, HTTP_LIMITS, VIEWER_MESSAGE_BYTES } from '../../src/agent/http/limits.ts';
import { FILE_BYTES_MAX } from '../../src/agent/input/text.ts';
import { CHECKS_MAX } from '../../src/agent/services/local-services.ts';
import { INBOUND_BYTES_MAX, LINK_IDLE_MS, REQUEST_QUEUE_BYTES } from '../../src/calls/calls.ts';
import { BUSY_BYTES, REQUESTS_RUNNING_MAX } from '../../src/calls/inbound.ts';
import { REQUESTS_OPEN_MAX } from '../../src/calls/request.ts';
import { ALL_LEAVES_SERVICES_MAX, LEAF_SERVICES_MAX } from '../../src/cluster/features/leaf-services.ts';
import { CONFLICT_CHECKS_MAX } from '../../src/cluster/host/command-runner.ts';
import { EVENT_LIMITS } from '../../src/cluster/link/event-outbox.ts';
import { CALL_BYTES, SEND_QUEUE_BYTES } from '../../src/cluster/link/paced-link.ts';
import { STREAM_MESSAGES_MAX, WATCHERS_MAX } from '../../src/driver/accepted-stream.ts';
import { REMEMBER_COUNT_MAX } from '../../src/driver/failed-members.ts';
import { SOUGHT_AT_ONCE } from '../../src/driver/rejoiner.ts';
import { JOINS_AT_A_TIME, SEED_ASKERS, SEED_WATCH_MS, SEED_WATCHERS } from '../../src/driver/seed-watch.ts';
import { STREAM_BYTES_MAX } from '../../src/driver/stream-budget.ts';
import { TURN_CODEC_SIZES } from '../../src/kernels/backend.ts';
import { JsPacketCodec } from '../../src/kernels/js/packet-codec.ts';
import { CYCLES_MAX } from '../../src/layers/averaging/average-message.ts';
import { JOINED_MAX } from '../../src/layers/averaging/averaging.ts';
import { ASSEMBLIES_MAX, ASSEMBLY_BYTES_MAX, ASSEMBLY_MS } from '../../src/layers/broadcast/assembly.ts';
import { BACKLOG_MAX } from '../../src/layers/broadcast/backlog.ts';
import {
  ASKED_BYTES_MAX,
  BROADCAST_BYTES_MAX,
  BROADCAST_MS,
  BROADCASTS_MAX,
} from '../../src/layers/broadcast/index.ts';
import { ORDER_MS, ORDERED_BYTES_MAX, ORDERED_MAX } from '../../src/layers/broadcast/order.ts';
import { MESSAGE_BYTES_MAX as BROADCAST_MESSAGE_BYTES } from '../../src/layers/broadcast/part.ts';
import { REQUEST_IDS_MAX } from '../../src/layers/broadcast/receiver.ts';
import { COORDINATES_MAX } from '../../src/layers/coordinates/coordinates.ts';
import { OWN_LAYERS } from '../../src/layers/index.ts';
import {
  ATTACHED_LEAVES_MAX,
  LEAF_FRAME_BYTES_MAX,
  LEASE_MS,
  WANTED_MAX,
} from '../../src/layers/leaves/attached-leaves.ts';
import { RECORDS_MAX } from '../../src/layers/leaves/directory.ts';
import { MAIL_IDS_MAX } from '../../src/layers/leaves/message.ts';
import { UPDATE_BYTES_MAX, UPDATE_MS, UPDATES_MAX } from '../../src/layers/leaves/update-log.ts';
import {
  QUESTIONS_OPEN_MAX,
  REPLIES_MAX,
  REPLY_BYTES_MAX,
  REQUESTS_RESERVED,
} from '../../src/layers/messages/answers.ts';
import { ENVELOPE_IDS_MAX } from '../../src/layers/messages/envelope-ids.ts';
import { ASKS_MAX, QUESTION_BYTES_MAX, QUESTIONS_PER_STEP, STEP_MS } from '../../src/layers/messages/questions.ts';
import { HELD_BYTES_MAX, HELD_ENVELOPES_MAX, HELD_MS } from '../../src/layers/messages/senders.ts';
import { RUMORS_KEPT } from '../../src/layers/reports/reports.ts';
import { TOPIC_IDS_MAX } from '../../src/layers/topics/index.ts';
import { LINES_MAX, zones } from '../../src/layers/zones/index.ts';
import { PAYLOAD_BYTES_MAX } from '../../src/leaf/neighbours.ts';
import { LISTS_PER_SECOND, REPLACED_PER_SECOND } from '../../src/leaf/overlay/hyparview.ts';
import {
  GRAFTS_PER_SECOND,
  IDS_MAX,
  KEPT_BYTES_MAX,
  MESSAGE_AGE_MS_MAX,
  MISSING_MAX,
} from '../../src/leaf/overlay/plumtree.ts';
import { ANSWER_BYTES_MAX } from '../../src/pool/jobs.ts';
import { lan } from '../../src/protocol/base/config.ts';
import { REPEAT_MS } from '../../src/protocol/fast/join-lists.ts';
import { SETTLE_MS } from '../../src/protocol/fast/list-repair.ts';
import { CALL_MS_MAX } from '../../src/protocol/layer-host/layers.ts';
import { ACCUSATION_CHECKS_MAX, ACCUSATIONS_MAX } from '../../src/protocol/membership/accusation-checks.ts';
import { ANSWERS_MAX } from '../../src/protocol/packets/direct-updates.ts';
import { ANSWER_RATIO } from '../../src/protocol/packets/gate.ts';
import { ENTRIES_MAX } from '../../src/protocol/packets/update-queue.ts';
import { VALIDATION_PINGS, VALIDATIONS_MAX } from '../../src/protocol/probe/address-validation.ts';
import { RELAYS_MAX, WITNESS_STREAMS_MAX } from '../../src/protocol/probe/responder.ts';
import { WAITING_BYTES_MAX } from '../../src/protocol/sync/merger.ts';
import { MOVE_CHECKS_MAX } from '../../src/protocol/sync/moves.ts';
import { RECALL_MS } from '../../src/protocol/sync/reconnect.ts';
import { STATE_BYTES_MAX } from '../../src/protocol/sync/state-draft.ts';
import { ZONES_MAX } from '../../src/protocol/table/scope.ts';
import { SUSPICIONS_KEPT } from '../../src/protocol/table/suspicion-log.ts';
import { UPDATES_KEPT } from '../../src/protocol/table/update-memory.ts';
import { REDIRECTS_MAX, TRIES_MAX } from '../../src/registry/fetch/service-fetch.ts';
import { INSTANCES_MAX, RECORD_BYTES_MAX } from '../../src/registry/record.ts';
import { WAITING_CALLS_BYTES } from '../../src/shards/caller.ts';
import { CALLBACK_MS, RUNNING_CALLS_MS } from '../../src/shards/copies.ts';
import { SHARD_NAMES_MAX } from '../../src/shards/groups.ts';
import { HANDOFFS_MAX } from '../../src/shards/handoff-window.ts';
import { SHARD_COUNT_MAX } from '../../src/shards/hosts.ts';
import { KEY_LENGTH_MAX, SHARD_CALL_BYTES_MAX, SHARD_STATE_BYTES_MAX } from '../../src/shards/messages.ts';
import { SERVERS_MAX } from '../../src/socket-io/adapter.ts';
import { MESSAGE_BYTES_MAX } from '../../src/state/reconcile/codec.ts';
import { PASS_MS, TURN_BYTES } from '../../src/transport/packet-socket.ts';
import { READ_MS } from '../../src/transport/read-pace.ts';
import { STREAMS_ACCEPTED_MAX, STREAMS_FOR_MEMBERS, STREAMS_PER_HOST_MAX } from '../../src/transport/stream-slots.ts';
import { COPIED_BYTES_MAX } from '../../src/util/bytes.ts';
import { LINKS_MAX, RECORD_DATA_BYTES, WINDOW_BYTES } from '../../src/util/link-port.ts';
import { MESSAGE, MESSAGES_MAX, NESTING_MAX, REJECT } from '../../src/wire/constants.ts';
import { isStreamType } from '../../src/wire/stream-body.ts';
import { LARGE_BYTES } from '../../src/wire/stream-job.ts';
import { STREAM_LIMITS } from '../../src/wire/stream-limits.ts';
import { SYNC_BYTES_MAX } from '../../src/wire/sync-message.ts';
import { createCodec, indexed } from '../kernels/packet-codec.fixtures.ts';

const DEFAULTS = lan({ name: 'a', address: { ip: new Uint8Array(4), port: 1 } });

/** Every constant that the page may name. A new bound is added here and to a row of the page. */
const CONSTANTS: Readonly<Record<string, number>> = {
  QUESTIONS_KEPT,
  OUTPUT_BYTES,
  CHECKS_MAX,
  JOINS_AT_A_TIME,
  SEED_WATCH_MS,
  SEED_WATCHERS,
  SEED_ASKERS,
  WATCHERS_MAX,
  WITNESS_STREAMS_MAX,
  ACCUSATIONS_MAX,
  SETTLE_MS,
  ACCUSATION_CHECKS_MAX,
  REMEMBER_COUNT_MAX,
  SOUGHT_AT_ONCE,
  RECALL_MS,
  CONFLICT_CHECKS_MAX,
  MOVE_CHECKS_MAX,
  LINES_MAX,
  ZONES_MAX,
  STREAMS_ACCEPTED_MAX,
  STREAMS_PER_HOST_MAX,
  STREAMS_FOR_MEMBERS,
  STREAM_MESSAGES_MAX,
  STREAM_BYTES_MAX,
  WAITING_BYTES_MAX,
  SYNC_BYTES_MAX,
  LARGE_BYTES,
  ANSWER_BYTES_MAX,
  TURN_BYTES,
  PASS_MS,
  READ_MS,
  COPIED_BYTES_MAX,
  STATE_BYTES_MAX,
  MESSAGES_MAX,
  INSTANCES_MAX,
  RECORD_BYTES_MAX,
  MESSAGE_BYTES_MAX,
  NESTING_MAX,
  ANSWERS_MAX,
  ANSWER_RATIO,
  RELAYS_MAX,
  REPEAT_MS,
  VALIDATION_PINGS,
  VALIDATIONS_MAX,
  ENTRIES_MAX,
  JOINED_MAX,
  COORDINATES_MAX,
  RUMORS_KEPT,
  TOPIC_IDS_MAX,
  ATTACHED_LEAVES_MAX,
  LEASE_MS,
  LEAF_FRAME_BYTES_MAX,
  UPDATES_MAX,
  UPDATE_BYTES_MAX,
  UPDATE_MS,
  LEAF_SERVICES_MAX,
  WANTED_MAX,
  ALL_LEAVES_SERVICES_MAX,
  RECORDS_MAX,
  REPLACED_PER_SECOND,
  LISTS_PER_SECOND,
  GRAFTS_PER_SECOND,
  MISSING_MAX,
  IDS_MAX,
  KEPT_BYTES_MAX,
  MESSAGE_AGE_MS_MAX,
  PAYLOAD_BYTES_MAX,
  BROADCASTS_MAX,
  BACKLOG_MAX,
  SEND_QUEUE_BYTES,
  CALL_BYTES,
  ASKED_BYTES_MAX,
  ORDER_MS,
  ORDERED_BYTES_MAX,
  ORDERED_MAX,
  ASSEMBLIES_MAX,
  ASSEMBLY_BYTES_MAX,
  ASSEMBLY_MS,
  BROADCAST_BYTES_MAX,
  BROADCAST_MS,
  UPDATES_KEPT,
  SUSPICIONS_KEPT,
  USER_EVENTS_MAX,
  HEADER_BYTES,
  VIEWER_MESSAGE_BYTES,
  'HTTP_LIMITS.connections': HTTP_LIMITS.connections,
  'HTTP_LIMITS.perAddress': HTTP_LIMITS.perAddress,
  'HTTP_LIMITS.bodyBytes': HTTP_LIMITS.bodyBytes,
  'HTTP_LIMITS.viewerBytes': HTTP_LIMITS.viewerBytes,
  DATAGRAM_BYTES,
  QUERY_BYTES_MAX,
  ...Object.fromEntries(Object.entries(DNS_LIMITS).map(([name, value]) => [`DNS_LIMITS.${name}`, value])),
  CALL_MS_MAX,
  CYCLES_MAX,
  HELD_ENVELOPES_MAX,
  HELD_BYTES_MAX,
  HELD_MS,
  ENVELOPE_IDS_MAX,
  QUESTIONS_OPEN_MAX,
  REQUESTS_RESERVED,
  REPLIES_MAX,
  REPLY_BYTES_MAX,
  REQUEST_IDS_MAX,
  MAIL_IDS_MAX,
  'broadcast.MESSAGE_BYTES_MAX': BROADCAST_MESSAGE_BYTES,
  SERVERS_MAX,
  REDIRECTS_MAX,
  TRIES_MAX,
  FILE_BYTES_MAX,
  QUESTION_BYTES_MAX,
  QUESTIONS_PER_STEP,
  STEP_MS,
  ASKS_MAX,
  INBOUND_BYTES_MAX,
  LINK_IDLE_MS,
  REQUEST_QUEUE_BYTES,
  BUSY_BYTES,
  REQUESTS_RUNNING_MAX,
  REQUESTS_OPEN_MAX,
  LINKS_MAX,
  RECORD_DATA_BYTES,
  WINDOW_BYTES,
  SHARD_NAMES_MAX,
  SHARD_COUNT_MAX,
  KEY_LENGTH_MAX,
  SHARD_CALL_BYTES_MAX,
  SHARD_STATE_BYTES_MAX,
  WAITING_CALLS_BYTES,
  HANDOFFS_MAX,
  CALLBACK_MS,
  RUNNING_CALLS_MS,
  'TURN_CODEC_SIZES.scratchBytes': TURN_CODEC_SIZES.scratchBytes,
  'EVENT_LIMITS.memberEvents': EVENT_LIMITS.memberEvents,
  'EVENT_LIMITS.messages': EVENT_LIMITS.messages,
  'EVENT_LIMITS.messageBytes': EVENT_LIMITS.messageBytes,
  'DEFAULTS.membersMax': DEFAULTS.membersMax,
  'DEFAULTS.seenRumorsMax': DEFAULTS.seenRumorsMax,
  ...Object.fromEntries(
    [...OWN_LAYERS, { kind: zones }].flatMap(({ kind }) =>
      Object.entries(kind.limits).flatMap(([name, value]) =>
        typeof value === 'number' ? [[`${kind.name}.${name}`, value]] : [],
      ),
    ),
  ),
  ...Object.fromEntries(Object.entries(STREAM_LIMITS).map(([name, value]) => [`STREAM_LIMITS.${name}`, value])),
};
/** Limits that can never be reached, because another limit is reached first. The page leaves them out. */
const UNNAMED = ['STREAM_LIMITS.nodes', 'STREAM_LIMITS.compressedBytes', 'STREAM_LIMITS.statesBytes'];

const UNITS: Readonly<Record<string, number>> = { KiB: 1024, MiB: 1024 * 1024, s: 1000 };
const BOUND = /(\d[\d,]*(?:\.\d+)?) ?(KiB|MiB|s\b)?[^\d|;(]*\(`([A-Za-z_.]+)`\)/g;

interface Row {
  readonly section: string;
  readonly cells: readonly string[];
}

function rowsOf(page: string): Row[] {
  return page.split(/^## /m).flatMap((part) => {
    const lines = part.split('\n').filter((line) => line.startsWith('|'));
    const section = part.slice(0, part.indexOf('\n'));
    return lines.slice(2).map((line) => ({
      section,
      cells: line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim()),
    }));
  });
}

/** Says what is wrong with the numbers of a row. */
function complaintsAbout({ cells }: Row, constants: Readonly<Record<string, number>>): string[] {
  const complaints: string[] = [];
  for (const cell of cells) {
    for (const [text, number = '', unit = '', name = ''] of cell.matchAll(BOUND)) {
      const value = Number(number.replaceAll(',', '')) * (UNITS[unit] ?? 1);
      if (constants[name] !== value) complaints.push(`${text}: in the code it is ${constants[name]}`);
    }
    // "1 ack" is a fact of the protocol. Any other number needs the name of its constant.
    const rest = cell.replace(BOUND, '').match(/(?<!\w)\d[\d,.]*/g) ?? [];
    for (const number of rest) if (number !== '1') complaints.push(`${cells[0]}: ${number} has no constant beside it`);
  }
  return complaints;
}

/** The measurements of `make attack` are left out, because they are no limits. */
const page = readFileSync(new URL('../../docs/limits.md', import.meta.url), 'utf8').replace(
  /<!-- attack:start -->.*<!-- attack:end -->/s,
  '',
);
const rows = rowsOf(page);

describe('docs/limits.md', () => {
  it('docs/limits.md has the numbers of the code', () => {
    expect(rows.length).toBeGreaterThan(5);
    expect(rows.flatMap((row) => complaintsAbout(row, CONSTANTS))).toEqual([]);
  });

  it('docs/limits.md names every limit', () => {
    const missing = Object.keys(CONSTANTS).filter((name) => !page.includes(`\`${name}\``) && !UNNAMED.includes(name));
    expect(missing).toEqual([]);
  });

  it('docs/limits.md has a row for every message on streams', () => {
    const named = rows.filter(({ section }) => section === 'Streams').map(({ cells }) => cells[0] ?? '');
    const types = Object.entries(MESSAGE).filter(([, type]) => isStreamType(type, true));
    const missing = types.filter(([name]) => !named.some((cell) => cell.includes(`\`${name}\``)));
    expect(missing).toEqual([]);
  });

  it('docs/limits.md has a row for every message in packets', () => {
    const named = rows.filter(({ section }) => section === 'Datagrams').map(({ cells }) => cells[0] ?? '');
    const codec = createCodec((arena) => new JsPacketCodec(arena));
    const types = Object.entries(MESSAGE).filter(
      ([, type]) => indexed(codec, Uint8Array.of(type, 0x80)).codes[0] !== REJECT.unknownType,
    );
    expect(types.length).toBeGreaterThan(10);
    const missing = types.filter(([name]) => !named.some((cell) => cell.includes(`\`${name}\``)));
    expect(missing).toEqual([]);
  });
});

describe('the check of docs/limits.md', () => {
  const row = (cell: string): Row => ({ section: 'x', cells: ['row', cell] });
  it('the check of docs/limits.md finds a wrong number, an unknown name, and a number without a name', () => {
    expect(complaintsAbout(row('64 KiB at a time (`A`), 3 of them (`B.c`)'), { A: 65536, 'B.c': 3 })).toEqual([]);
    expect(complaintsAbout(row('65 KiB at a time (`A`)'), { A: 65536 })).toHaveLength(1);
    expect(complaintsAbout(row('64 KiB at a time (`B`)'), { A: 65536 })).toHaveLength(1);
    expect(complaintsAbout(row('12 streams'), {})).toEqual(['row: 12 has no constant beside it']);
  });
});
