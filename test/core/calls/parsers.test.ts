// Everything that reads the bytes of a link: records, frames, and the messages of shards.
import { describe, expect, test } from 'vitest';
import { FRAME, FRAME_BYTES_MAX, type Frame, FrameReader, FrameWriter } from '../../../src/core/calls/frames.ts';
import { concatBytes, toHex } from '../../../src/core/util/bytes.ts';
import { Prng } from '../../../src/core/util/prng.ts';
import { REJECT } from '../../../src/core/wire/constants.ts';
import { systemNonces } from '../../../src/core/wire/crypto.ts';
import { Keyring } from '../../../src/core/wire/keyring.ts';
import {
  encodeHello,
  LINK,
  type LinkKeys,
  parseHello,
  RecordReader,
  RecordWriter,
} from '../../../src/core/wire/link.ts';
import {
  encodeCall,
  encodeControl,
  encodeName,
  extendCall,
  parseCall,
  parseControl,
} from '../../../src/features/shards/messages.ts';
import { LONG } from '../../helpers/long.ts';

/** FUZZ_ROUNDS=1000000 is a long run. */
const ROUNDS = Number(process.env['FUZZ_ROUNDS'] ?? 2000);
const [OURS, THEIRS] = [new Uint8Array(12).fill(1), new Uint8Array(12).fill(2)];
const KEY = new Uint8Array(32).fill(7);
const keysOf = (...keys: Uint8Array[]): LinkKeys => ({
  keyring: Keyring.create(keys, keys[0] ?? new Uint8Array(0)),
  verifyIncoming: true,
  verifyOutgoing: true,
  nonces: systemNonces(),
});

function randomBytes(prng: Prng, lengthMax: number): Uint8Array {
  const bytes = new Uint8Array(prng.below(lengthMax + 1));
  prng.fill(bytes);
  return bytes;
}

/** Changes a byte, cuts a piece out, inserts noise or repeats a piece. */
function mutate(prng: Prng, bytes: Uint8Array): Uint8Array {
  const at = prng.below(bytes.length);
  const [head, tail] = [bytes.subarray(0, at), bytes.subarray(at)];
  const kind = prng.below(4);
  if (kind === 0) return bytes.map((byte, i) => (i === at ? byte ^ (1 + prng.below(255)) : byte));
  if (kind === 1) return concatBytes([head, tail.subarray(1 + prng.below(40))]);
  return concatBytes([head, kind === 2 ? randomBytes(prng, 40) : bytes.subarray(prng.below(at + 1), at), tail]);
}

function recordsOf(keys: LinkKeys, datas: readonly Uint8Array[]): Uint8Array[] {
  const writer = new RecordWriter(keys, OURS, THEIRS);
  return datas.map((data) => writer.write(0, 0, [data]));
}

/** Reads in chunks of random length. */
function read(reader: RecordReader, bytes: Uint8Array, prng = new Prng(1)): { got: string[]; code: number } {
  const got: string[] = [];
  let code = 0;
  for (let at = 0, end = 0; at < bytes.length; at = end) {
    end = at + 1 + prng.below(64);
    code = reader.push(bytes.subarray(at, end), ({ data }) => got.push(toHex(data)));
  }
  return { got, code };
}

describe('records', () => {
  test('a hello and a record have the bytes that the wire page describes', () => {
    expect(toHex(encodeHello({ kind: LINK.program, nonce: OURS, from: 'a', to: 'b' }))).toBe(
      `cd0000001101${'01'.repeat(12)}00016162`,
    );
    const writer = new RecordWriter(keysOf(), OURS, THEIRS);
    writer.write(0, 0, []);
    const second = writer.write(2, 5, [Uint8Array.of(9)]);
    expect(toHex(second)).toBe('02000000013ff00000000000000000000509');
  });

  test('a record that is replayed, reordered, reflected, unencrypted or from another link is refused', () => {
    const keys = keysOf(KEY);
    const [first, second] = recordsOf(keys, [Uint8Array.of(1), Uint8Array.of(2)]) as [Uint8Array, Uint8Array];
    const outcome = (sender: Uint8Array, receiver: Uint8Array, ...records: Uint8Array[]) =>
      read(new RecordReader(keys, sender, receiver), concatBytes(records));
    expect(outcome(OURS, THEIRS, first, second)).toEqual({ got: ['01', '02'], code: REJECT.none });
    expect(outcome(OURS, THEIRS, first, first, second)).toEqual({ got: ['01'], code: REJECT.fieldInvalid });
    expect(outcome(OURS, THEIRS, second)).toEqual({ got: [], code: REJECT.fieldInvalid });
    expect(outcome(THEIRS, OURS, first)).toEqual({ got: [], code: REJECT.decryptFailed });
    expect(outcome(OURS, new Uint8Array(12), first)).toEqual({ got: [], code: REJECT.decryptFailed });
    const plain = recordsOf(keysOf(), [Uint8Array.of(1)]);
    expect(outcome(OURS, THEIRS, ...plain)).toEqual({ got: [], code: REJECT.notEncrypted });
  });

  test('a record that announces too many bytes is refused at its header', () => {
    const head = new Uint8Array(17).fill(255, 1, 5);
    expect(read(new RecordReader(keysOf(), OURS, THEIRS), head).code).toBe(REJECT.oversized);
  });

  test('from a mutated encrypted stream only an unchanged beginning is delivered', LONG, () => {
    const prng = new Prng(1);
    const keys = keysOf(KEY);
    let refused = 0;
    for (let round = 0; round < ROUNDS; round++) {
      const datas = Array.from({ length: 3 }, () => randomBytes(prng, 50));
      const bytes = mutate(prng, concatBytes(recordsOf(keys, datas)));
      const { got, code } = read(new RecordReader(keys, OURS, THEIRS), bytes, prng);
      expect(got.join()).toBe(datas.slice(0, got.length).map(toHex).join());
      if (code !== REJECT.none) refused++;
    }
    expect(refused).toBeGreaterThan(ROUNDS / 2);
  });
});

describe('frames', () => {
  test('frames arrive unchanged in records of any length', () => {
    const prng = new Prng(2);
    const frames = Array.from({ length: 300 }, (_, id) => ({
      kind: id % 5,
      service: id % 4,
      id,
      body: randomBytes(prng, id * 10),
    }));
    const [writer, reader] = [new FrameWriter(), new FrameReader()];
    const got: Frame[] = [];
    for (const frame of frames) writer.add(frame);
    while (writer.bytes > 0)
      expect(reader.push(concatBytes(writer.take(prng.below(2000))), (frame) => got.push(frame))).toBe(true);
    expect(got.map(({ body, ...head }) => ({ ...head, body: toHex(body) }))).toEqual(
      frames.map(({ body, ...head }) => ({ ...head, body: toHex(body) })),
    );
  });

  test('a frame takes memory only for the bytes that have arrived, and one above the limit is refused', () => {
    const headFor = (length: number): Uint8Array => {
      const head = new Uint8Array(10);
      new DataView(head.buffer).setUint32(6, length);
      return head;
    };
    const reader = new FrameReader();
    expect(reader.push(headFor(FRAME_BYTES_MAX), () => {})).toBe(true);
    expect(reader.heldBytes).toBe(0);
    expect(new FrameReader().push(headFor(FRAME_BYTES_MAX + 1), () => {})).toBe(false);
  });
});

test('a call carries any string as its key', () => {
  for (const key of ['', 'user-17', '\uFEFFa', '\uD800', '日本'])
    expect(parseCall(encodeCall(encodeName('w'), key, Uint8Array.of(1)))).toMatchObject({
      key,
      data: Uint8Array.of(1),
    });
});

test('no mutation of an unencrypted link makes a parser throw, or return more than it was given', LONG, () => {
  const prng = new Prng(3);
  const keys = keysOf();
  const name = encodeName('w');
  const record = { life: 1, stage: 1, since: 2, count: 8 };
  const offer = { what: 'offer', serial: 1, life: 1, id: 3, epoch: [1, 2], hasState: true, isDoubt: false } as const;
  const bodies = [
    encodeCall(name, 'key', randomBytes(prng, 20)),
    extendCall(encodeCall(name, 'key', randomBytes(prng, 20)), 7, undefined),
    extendCall(encodeCall(name, 'key', randomBytes(prng, 20)), 7, Buffer.from('{"a":"b"}')),
    encodeControl(
      name,
      record,
      { ...offer, generation: 1, lineage: { origin: 1, answered: [[1, 1]] } },
      randomBytes(prng, 20),
    ),
    encodeControl(name, record, { what: 'survey', digest: 1, ids: [1, 2], generation: 0 }),
  ];
  const writer = new FrameWriter();
  for (const body of bodies) writer.add({ kind: FRAME.request, service: 2, id: 1, body });
  const stream = concatBytes(recordsOf(keys, [concatBytes(writer.take(100)), concatBytes(writer.take(1000))]));
  const hello = encodeHello({ kind: LINK.program, nonce: OURS, from: 'a', to: 'b' });
  let parsed = 0;
  for (let round = 0; round < ROUNDS; round++) {
    const bytes = mutate(prng, stream);
    const frames = new FrameReader();
    let total = 0;
    const onFrame = ({ body }: { body: Uint8Array }): void => {
      total += body.length;
      if (parseCall(body) ?? parseControl(body)) parsed++;
    };
    new RecordReader(keys, OURS, THEIRS).push(bytes, ({ data }) => frames.push(data, onFrame));
    expect(total + frames.heldBytes).toBeLessThanOrEqual(bytes.length);
    onFrame({ body: mutate(prng, bodies[round % bodies.length] as Uint8Array) });
    expect(parseHello(mutate(prng, hello))?.nonce.length ?? 12).toBe(12);
  }
  expect(parsed).toBeGreaterThan(ROUNDS);
});
