import { expect, test } from 'vitest';
import { NONE, OutletBatches } from '../../../src/features/topics/outlet-batches.ts';

test('a receipt confirms only the batches that were written before its request', () => {
  const batches = new OutletBatches({ serial: 5 });
  batches.noteWritten(2);
  expect([batches.needsReceipt(1), batches.needsReceipt(2)]).toEqual([false, true]);
  batches.noteReceiptAsked();
  batches.noteWritten(4);
  batches.noteWritten(5);
  expect(batches.needsReceipt(5)).toBe(false);
  batches.noteReceipt();
  expect(batches.written).toMatchObject({ first: 4, last: 5 });
  batches.noteReceiptAsked();
  batches.noteReceipt();
  expect(batches.written).toBeUndefined();
});

test('a receipt that nobody has asked for changes nothing', () => {
  const batches = new OutletBatches({ serial: 1 });
  batches.noteReceipt();
  batches.noteWritten(1);
  batches.noteReceipt();
  expect(batches.written).toMatchObject({ first: 1, last: 1 });
});

test('batches are unheard only after the record of a routed member', () => {
  const publisher = { serial: 3 };
  const batches = new OutletBatches(publisher);
  batches.noteHeard(true);
  expect(batches.firstUnheard).toBe(NONE);
  publisher.serial = 6;
  expect(batches.firstUnheard).toBe(4);
  batches.noteHeard(false);
  expect(batches.firstUnheard).toBe(NONE);
});

test('a batch that has not begun, or a second request for a receipt, fails an assertion', () => {
  const batches = new OutletBatches({ serial: 1 });
  expect(() => batches.noteWritten(2)).toThrow('assertion failed');
  expect(() => batches.noteRouted(0)).toThrow('assertion failed');
  expect(() => batches.widenGap(NONE, new Map())).toThrow('assertion failed');
  batches.noteWritten(1);
  batches.noteReceiptAsked();
  expect(() => batches.noteReceiptAsked()).toThrow('assertion failed');
});
