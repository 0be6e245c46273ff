import { describe, expect, it } from 'vitest';
import { chooseBackend } from '../../../src/core/kernels/backend.ts';
import { JS_MAP_RECORDS } from '../../../src/core/kernels/js/map-records.ts';
import { MAP_RECORD } from '../../../src/core/kernels/layout.ts';
import { ByteWriter } from '../../../src/core/util/byte-writer.ts';
import { Prng } from '../../../src/core/util/prng.ts';
import { REJECT } from '../../../src/core/wire/constants.ts';
import { EntryReader, EntryWriter, MessageReader } from '../../../src/features/maps/reconcile/codec.ts';
import { StateHash } from '../../../src/features/maps/reconcile/hashes.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { sweep } from '../../helpers/sweep.ts';

const KEY = Uint32Array.of(1, 0xfffffff0, 3, 0x80000000);
const WRITERS = ['a#1', 'node-17#lq3x!', 'größe#2', 'w'.repeat(200)];
const backend = chooseBackend('auto');

function randomEntries(prng) {
  const one = (values) => values[prng.below(values.length)];
  const bytes = (length) => Uint8Array.from({ length }, () => prng.below(256));
  return Array.from({ length: 1 + prng.below(6) }, () => ({
    key: bytes(1 + prng.below(20)),
    writer: one(WRITERS),
    sequence: one([1, 200, 2 ** 32 + 5, 2 ** 52 - 1]),
    timeMs: one([0, 1_700_000_000_000, 2 ** 48 - 1]),
    counter: one([0, 65_535]),
    kind: prng.below(256),
    value: bytes(one([0, 3, 9, 40, 130, 300, 1100])),
  }));
}

/** The count has one byte. */
function messageOf(entries) {
  const out = new ByteWriter();
  out.varint(entries.length);
  const writer = new EntryWriter(out);
  for (const entry of entries) writer.entry(entry);
  return out.toBytes();
}

function hashesOf(hash, entry) {
  hash.ofRecord(entry);
  return [hash.position, hash.low, hash.high];
}

describe.each([JS_MAP_RECORDS, backend.mapRecords])('the records of a map, kernel %#', (kernel) => {
  const hash = new StateHash(KEY, kernel);

  it('a batch yields the records that were written, with the hashes of single ones', LONG, () => {
    const prng = new Prng(1);
    for (let i = 0; i < 300; i++) {
      const entries = randomEntries(prng);
      const wanted = entries.filter(({ sequence }) => sequence !== 200);
      const read = new EntryReader(new MessageReader(messageOf(entries))).entries(hash, (_, n) => n !== 200);
      expect(read).toMatchObject(wanted);
      expect(read.map((entry) => hashesOf(hash, entry))).toEqual(wanted.map((entry) => hashesOf(hash, entry)));
    }
  });

  it('a writer whose name is no UTF-8 has the hash that it will have when it is passed on', () => {
    const message = messageOf([{ ...randomEntries(new Prng(2))[0], writer: 'a#1' }]);
    message[3] = 0xff;
    const [entry] = new EntryReader(new MessageReader(message)).entries(hash);
    expect(entry.writer).toBe('\ufffd#1');
    expect(hashesOf(hash, entry)).toEqual(hashesOf(hash, { ...entry }));
  });
});

it.runIf(backend.name === 'native')(
  'twin and C++ leave the same fields, and refuse the same damage',
  LONG_SWEEP,
  () => {
    const prng = new Prng(3);
    const outcomes = new Set();
    for (let i = 0; i < sweep(1000, 5000); i++) {
      const whole = messageOf(randomEntries(prng));
      for (let left = prng.below(3); left > 0; left--)
        whole[1 + prng.below(Math.min(40, whole.length - 1))] = prng.below(256);
      const message = prng.below(4) === 0 ? whole.subarray(0, 1 + prng.below(whole.length)) : whole;
      const [twin, native] = [JS_MAP_RECORDS, backend.mapRecords].map((kernel) => {
        const fields = new Int32Array(whole[0] * MAP_RECORD.words);
        const end = kernel.index(message, 1, whole[0], fields);
        if (end >= 0) kernel.hash(message, new Int32Array(KEY.buffer), whole[0], fields);
        return end < 0 ? end : `${end} ${fields}`;
      });
      expect(native).toBe(twin);
      outcomes.add(typeof twin === 'number' ? twin : 0);
    }
    expect(outcomes).toEqual(new Set([0, -REJECT.truncated, -REJECT.malformed]));
  },
);
