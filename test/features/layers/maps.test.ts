import { expect, it } from 'vitest';
import { NOTE } from '../../../src/core/wire/map-notes.ts';
import { Maps } from '../../../src/features/layers/maps.ts';

it('a slice leader forwards the second copy of the same records no further', () => {
  const forwarded: number[] = [];
  const layer = new Maps({
    massStart: { isPossible: false, isUnderWay: false },
    sendOnSlices: (_, note) => forwarded.push(note.at(-1)),
  });
  for (const record of [7, 7, 8]) layer.receive(0, { name: 'a' }, Uint8Array.of(0, NOTE.records, 1, 1, 109, record));
  expect(forwarded).toEqual([7, 8]);
});
