import { grownDeltaArena } from '../../kernels/arenas/delta.ts';
import { grownPacketCodecArena } from '../../kernels/arenas/packet-codec.ts';
import type { EngineKernels } from '../../kernels/contract.ts';
import { blockNeeds } from '../../wire/sync-message.ts';
import { scratchBytes, setInboxLength } from '../table/codec-fields.ts';
import { encodedBlock, selectRows } from '../table/sync-fields.ts';

/** Maximum number of rows of one block. */
export const BLOCK_ROWS = 8192;

/**
 * A block of rows of the member table. `used` is the number of slots that were encoded; 0 means that not even one row
 * fits.
 */
export interface RowBlock {
  readonly used: number;
  readonly bytes: Uint8Array;
}

/**
 * Encodes the rows in slots[first, first + BLOCK_ROWS), or as many as fit into a block. `version` is a SYNC_VERSION.
 */
export function encodeBlock(
  { sync: { delta }, table }: EngineKernels,
  slots: Uint32Array,
  first: number,
  version: number,
): RowBlock {
  const count = Math.min(BLOCK_ROWS, slots.length - first);
  if (count > delta.capacity) delta.setArena(grownDeltaArena(delta.arena, { capacity: BLOCK_ROWS }));
  selectRows(delta, slots.subarray(first, first + count), version);
  const used = delta.encode(table, 0, count, delta.blockBytes);
  return { used, bytes: encodedBlock(delta) };
}

/** Reads a block into the state codec. Returns the number of records, or -REJECT. */
export function readBlock({ stateCodec: codec, sync }: EngineKernels, block: Uint8Array): number {
  const needs = blockNeeds(block);
  if (typeof needs === 'number') return needs;
  if (codec.inboxBytes < block.length || codec.recordCapacity < needs.rows || scratchBytes(codec) < needs.textBytes) {
    codec.setArena(
      grownPacketCodecArena(codec.arena, {
        inboxBytes: block.length,
        recordCapacity: needs.rows,
        scratchBytes: needs.textBytes,
      }),
    );
  }
  codec.u8.set(block, codec.inboxOffset);
  setInboxLength(codec, block.length);
  return sync.delta.decode(codec, 0, block.length);
}
