// Builds the messages of a delta push-pull in one step.
import { atOnce } from '../../../src/core/util/sliced-task.ts';
import { encodeSyncInTurns, SYNC_VERSION, type SyncMessage } from '../../../src/core/wire/sync-message.ts';

const NO_BYTES = new Uint8Array(0);

/** The field values of a version 1 message that has no parts. */
export const EMPTY_PARTS = {
  version: SYNC_VERSION.plain,
  cells: 0,
  sketch: NO_BYTES,
  rangeBits: 0,
  ranges: NO_BYTES,
  blocks: [] as readonly Uint8Array[],
  wants: new Uint32Array(0),
  userState: NO_BYTES,
} as const;

export function encodeSync(message: SyncMessage): Uint8Array {
  return atOnce(encodeSyncInTurns(message));
}
