import { expect, test } from 'vitest';
import { packRecord, unpackArrival, unpackWrite } from '../../src/cluster/bridge/link-records.ts';

const data = Uint8Array.of(1, 2, 3);

// The credit comes from the network. Read as a negative number, it would pass the check of the window.
test.each([0, 2 ** 31, 2 ** 32 - 1])('a record of an accepted link keeps a credit of %i', (credit) => {
  const event = { kind: 'data', id: -7, data, credit } as const;
  expect(unpackArrival(packRecord([event]))).toMatchObject(event);
});

test('a write that wants a receipt, and a turn of several records, are not packed', () => {
  const write = { kind: 'write', id: 1, pieces: [data], credit: 0, wantsReceipt: false } as const;
  expect(unpackWrite(packRecord([write]))).toEqual(write);
  expect(packRecord([{ ...write, wantsReceipt: true }])).toBeUndefined();
  expect(packRecord([write, write])).toBeUndefined();
});
