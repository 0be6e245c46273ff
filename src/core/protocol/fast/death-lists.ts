import { JOURNAL } from '../../kernels/layout.ts';
import { MESSAGE } from '../../wire/constants.ts';
import { writeDeath } from '../../wire/death-list.ts';
import type { Outbox } from '../packets/outbox.ts';
import type { UpdateBatch } from '../packets/update-batch.ts';

/**
 * Like UpdateBatch.encode(), but packs a batch that has only deaths into lists, which take a third to a half of the
 * packets (docs/internals/wire.md §3).
 */
export function encodeWithLists(batch: UpdateBatch, outbox: Outbox): Uint8Array[] {
  const lists = listsOf(batch, outbox.updateCapacity);
  if (lists === undefined) return batch.encode(outbox);
  batch.clear();
  return lists.map((list) => new Uint8Array(outbox.encoded(list, true)));
}

/** Each list fits into the receiver's journal, so that it can take the fast path. */
function listsOf({ bytes, messages }: UpdateBatch, bytesMax: number): Uint8Array[] | undefined {
  const out = new Uint8Array(bytes);
  const lists: Uint8Array[] = [];
  for (let next = 0, top = 0; next < messages.length; ) {
    const [first, start] = [next, top];
    out[top++] = MESSAGE.deaths;
    for (; next < messages.length && next - first < JOURNAL.entries; next++) {
      const end = writeDeath(out, top, messages[next] as Uint8Array);
      if (end < 0 || end - start > bytesMax) break;
      top = end;
    }
    if (next === first) return undefined;
    lists.push(out.subarray(start, top));
  }
  return lists;
}
