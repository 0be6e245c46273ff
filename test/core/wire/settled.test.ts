// The bytes of every message that only hearsay has, as they were when the format was fixed
// (docs/internals/wire.md). If one of them changes, clusters break during an upgrade. To add a new message:
//
//   RECORD=1 node_modules/.bin/vitest run test/core/wire/settled.test.ts

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { bytesOf, fromHex, toHex } from '../../../src/core/util/bytes.ts';
import { MESSAGE } from '../../../src/core/wire/constants.ts';
import { writeDeath } from '../../../src/core/wire/death-list.ts';
import { encodeAlive, encodeNodeState } from '../../../src/core/wire/messages.ts';
import { senderTag } from '../../../src/core/wire/sender-tag.ts';
import { decodeSync, SYNC_PART } from '../../../src/core/wire/sync-message.ts';
import { AVERAGE_KIND, encodeAverage, parseAverage } from '../../../src/features/layers/averaging/averaging.ts';
import { encodeCoordinate, parseCoordinate } from '../../../src/features/layers/coordinates/coordinates.ts';
import {
  encodeFrame,
  encodeLeafMessage,
  FRAME,
  HEARTBEAT,
  LEAF_MESSAGE,
  parseFrame,
  parseLeafMessage,
  textField,
  words,
} from '../../../src/features/layers/leaves/message.ts';
import { ENVELOPE, encodeEnvelope, parseEnvelope } from '../../../src/features/layers/messages/envelope.ts';
import { DIRECTORY } from '../../../src/features/maps/replication/peers/map-directory.ts';
import { Replicator } from '../../../src/features/maps/replicator.ts';
import { deadBytes } from '../../helpers/messages.ts';
import { decodeMessage, type Message } from './decode.ts';
import { encoded, encodeMessage } from './encode.ts';
import { EMPTY_PARTS, encodeSync } from './sync-messages.ts';

const FILE = new URL('../../vectors/hearsay-messages.json', import.meta.url);
const recorded: Record<string, string> = existsSync(FILE) ? JSON.parse(readFileSync(FILE, 'utf8')) : {};
const IS_RECORDING = process.env['RECORD'] === '1';

const EXT = 0x00000715;
const LAYERS = 0x8000000f;
const ID = fromHex('0102030405060708');
const MEMBER = {
  addr: Uint8Array.of(10, 0, 0, 1),
  port: 7946,
  meta: bytesOf('m'),
  vsn: Uint8Array.of(1, 5, 2, 0, 0, 0),
};
const WIRED: Readonly<Record<string, Message>> = {
  'alive with extension word and layers': {
    type: 'alive',
    ...MEMBER,
    incarnation: 7,
    node: bytesOf('a'),
    ext: EXT,
    layers: LAYERS,
  },
  'ping with extension word': {
    type: 'ping',
    seqNo: 9,
    node: bytesOf('a'),
    sourceAddr: MEMBER.addr,
    sourcePort: 7946,
    sourceNode: bytesOf('b'),
    ext: EXT,
  },
  'ack with extension word and a payload': { type: 'ack', seqNo: 9, payload: Uint8Array.of(2, 1, 7), ext: EXT },
  rumor: { type: 'rumor', id: ID, origin: bytesOf('a'), payload: bytesOf('news') },
  'message of a layer': { type: 'layer', payload: Uint8Array.of(16, 1, 2, 3) },
};
const SYNC = {
  ...EMPTY_PARTS,
  step: 1,
  parts: SYNC_PART.sketch | SYNC_PART.ranges | SYNC_PART.wants,
  key: Uint32Array.of(1, 2, 3, 4),
  salt: 5,
  items: 300,
  sumLow: 6,
  sumHigh: 7,
  cells: 2,
  sketch: new Uint8Array(26).fill(8),
  rangeBits: 1,
  ranges: Uint8Array.of(9, 10),
  wants: Uint32Array.of(11, 12),
};
const AVERAGE = { kind: AVERAGE_KIND.push, id: ID, cycles: 40, value: 0.5 };
const COORDINATE = { vec: [0.25, -0.5, 0, 0, 0, 0, 0, 1], error: 0.5, height: 0.125, adjustment: -0.25 };
const letter = (kind: number) => ({
  kind,
  id: 2 ** 40 + 1,
  sentMs: 123456,
  to: 'b',
  from: 'a',
  data: bytesOf('hello'),
});

/** The messages of a node with a map after it has written something. */
function mapMessages(): Uint8Array[] {
  const messages: Uint8Array[] = [];
  const a = replicator('a');
  const map = a.open('settings');
  a.setPeers(1000, [{ name: 'b', isLive: true, goneSinceMs: 0 }]);
  map.set('limit', bytesOf('100'));
  map.own.set('port', bytesOf('8080'));
  for (let nowMs = 1000; nowMs < 3000; nowMs += 50) {
    a.tick(nowMs);
    while (a.work(nowMs)) {}
    for (let message = a.poll(); message; message = a.poll()) messages.push(message.bytes);
  }
  return messages.filter((bytes) => !Buffer.from(bytes).includes(DIRECTORY));
}

function replicator(node: string): Replicator {
  return new Replicator({ node, now: () => 1000, wallMs: () => 1_700_000_000_000, seed: 1, wake: () => {} });
}

const BYTES: Readonly<Record<string, Uint8Array>> = {
  ...Object.fromEntries(Object.entries(WIRED).map(([name, message]) => [name, encodeMessage(message)])),
  'entry of a push/pull': encoded((out, at) =>
    encodeNodeState(out, at, { ...MEMBER, name: bytesOf('a'), incarnation: 7, state: 0, ext: EXT, layers: LAYERS }),
  ),
  'delta push-pull': encodeSync(SYNC),
  'alive with a start': encoded((out, at) =>
    encodeAlive(out, at, {
      ...MEMBER,
      node: bytesOf('a'),
      incarnation: 7,
      ext: EXT,
      layers: 0x800f,
      startedMs: 1.7e12,
    }),
  ),
  'entry of a list of deaths': encoded((out, at) => writeDeath(out, at, deadBytes('a', 258, 'bc', 0x30))),
  'tag of a sender': senderTag(0x01020304, bytesOf('web-1')),
  'averaging: push': encodeAverage(AVERAGE),
  'coordinate on an ack': encodeCoordinate(COORDINATE),
  ...Object.fromEntries(
    Object.entries(ENVELOPE).map(([name, kind]) => [`letter: ${name}`, encodeEnvelope(letter(kind))]),
  ),
  'leaf: hello': encodeLeafMessage(LEAF_MESSAGE.hello, 2 ** 40 + 1, [2, 3, 4], bytesOf('leaf')),
  'leaf: beat': encodeLeafMessage(LEAF_MESSAGE.heartbeat, 2 ** 40 + 1, [5, HEARTBEAT.eager | HEARTBEAT.ids]),
  'leaf: letter': encodeFrame(FRAME.update, 0, words(6, 7), textField('a'), bytesOf('hello')),
  ...Object.fromEntries(
    mapMessages()
      .flatMap((bytes) => (bytes[0] === 0 ? [] : [bytes]))
      .map((bytes, i) => [`map: ${i}`, bytes]),
  ),
  'maps: clock question': mapMessages().find((bytes) => bytes[0] === 0 && bytes[1] === 1) as Uint8Array,
  'maps: repeated packet': mapMessages().find((bytes) => bytes[0] === 0 && bytes[1] === 3) as Uint8Array,
};

if (IS_RECORDING) writeFileSync(FILE, `${JSON.stringify({ ...mapHex(BYTES), ...recorded }, null, 2)}\n`);
function mapHex(all: Readonly<Record<string, Uint8Array>>): Record<string, string> {
  return Object.fromEntries(Object.entries(all).map(([name, bytes]) => [name, toHex(bytes)]));
}
const bytesIn = (name: string): Uint8Array => fromHex(recorded[name] ?? '');

describe('the settled wire format', () => {
  it('the bytes of every hearsay message are as recorded when the wire was settled', () => {
    // A routine exchange opens with flag 8 too.
    const openings = ['map: 0', 'maps: repeated packet'].map((name) => [
      name,
      recorded[name].replace('4574729101', '4574729109'),
    ]);
    expect(mapHex(BYTES)).toEqual({ ...recorded, ...Object.fromEntries(openings) });
  });

  it('the recorded hearsay messages are read as they were meant', () => {
    for (const [name, message] of Object.entries(WIRED)) expect(decodeMessage(bytesIn(name))).toEqual(message);
    expect(decodeSync(bytesIn('delta push-pull'), 1000, 1000)).toMatchObject({ items: 300, wants: SYNC.wants });
    expect(parseAverage(bytesIn('averaging: push'))).toEqual(AVERAGE);
    expect(parseCoordinate(bytesIn('coordinate on an ack'))).toEqual(COORDINATE);
    for (const [name, kind] of Object.entries(ENVELOPE))
      expect(parseEnvelope(bytesIn(`letter: ${name}`))).toEqual(letter(kind));
    const hello = parseLeafMessage(bytesIn('leaf: hello'));
    expect([hello?.kind, hello?.number, hello?.word(2), hello?.after(3)]).toEqual([0, 2 ** 40 + 1, 4, bytesOf('leaf')]);
    expect(parseLeafMessage(bytesIn('leaf: beat'))?.word(1)).toBe(3);
    const update = parseFrame(bytesIn('leaf: letter'))?.fields;
    expect([update?.u32(), update?.u32(), update?.text(), update?.rest()]).toEqual([6, 7, 'a', bytesOf('hello')]);
    expect(bytesIn('message of a layer')[0]).toBe(MESSAGE.layer);
  });

  it('the recorded message of a replicated map changes that map', () => {
    const b = replicator('b');
    const map = b.open('settings');
    b.setPeers(1000, [{ name: 'a', isLive: true, goneSinceMs: 0 }]);
    for (const name of Object.keys(recorded)) if (name.startsWith('map: ')) b.receive(1000, 'a', bytesIn(name));
    while (b.work(1000)) {}
    expect(map.get('limit')).toEqual(bytesOf('100'));
  });
});
