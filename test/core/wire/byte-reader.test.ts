import { expect, test } from 'vitest';
import { ByteReader } from '../../../src/core/util/byte-reader.ts';
import { ByteWriter } from '../../../src/core/util/byte-writer.ts';
import { bytesOf, toHex } from '../../../src/core/util/bytes.ts';

const message = new ByteWriter(23).u8(1).u16(0x0302).u32(0xf7060504).f32(1.5).f64(-2).text(bytesOf('é')).finish();
const read = (input) => [input.u8(), input.u16(), input.u32(), input.f32(), input.f64(), input.text()];

test('fields are written little-endian and read back', () => {
  expect(toHex(message)).toBe('010203040506f70000c03f00000000000000c00200c3a9');
  const input = new ByteReader(message);
  expect(read(input)).toEqual([1, 0x0302, 0xf7060504, 1.5, -2, 'é']);
  expect([input.ok, input.isComplete()]).toEqual([true, true]);
});

test('a message that is cut anywhere is not whole, and nothing behind its end is read', () => {
  for (let length = 0; length < message.length; length++) {
    const input = new ByteReader(message.subarray(0, length));
    expect(read(input).at(-1)).toBe('');
    expect([input.ok, input.left]).toEqual([false, 0]);
  }
});

test('a writer refuses fields that do not fill the message exactly', () => {
  expect(() => new ByteWriter(3).u16(1).finish()).toThrow('fill the message');
  expect(() => new ByteWriter(3).u32(1).finish()).toThrow('fill the message');
});
