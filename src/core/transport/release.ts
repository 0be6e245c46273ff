import { IS_NODE } from './runtime.ts';

/** The minimum size of a chunk that is released, bytes. For shorter chunks the call costs more than it saves. */
const RELEASED_BYTES_MIN = 16 * 1024;
/**
 * Long chunks are left to the garbage collector until they add up to this size, bytes. The first release in a thread
 * makes V8 discard all optimized code that uses typed arrays, which an occasional long message does not justify.
 */
export const UNRELEASED_BYTES = 8 << 20;

let seenBytes = 0;
let closedPort: InstanceType<typeof MessageChannel>['port1'] | undefined;

/**
 * Frees the memory of a long chunk at once, and leaves the chunk empty. This avoids full garbage collections: Node
 * allocates a buffer for each read, and V8 runs a full collection after about 12 MB of such buffers. In Node 20, the
 * only way to free a buffer is to transfer it to a closed MessagePort.
 *
 * HandedSocket avoids the problem by reusing one buffer for all reads, but that is impossible here. The sockets that a
 * server accepts take no `onread` option, and ReadPace keeps chunks after their callback has returned.
 */
export function release({ buffer, length }: Uint8Array): void {
  if (!IS_NODE || length < RELEASED_BYTES_MIN || length !== buffer.byteLength) return;
  seenBytes += length;
  if (seenBytes <= UNRELEASED_BYTES) return;
  if (!closedPort) {
    closedPort = new MessageChannel().port1;
    closedPort.close();
  }
  closedPort.postMessage(undefined, [buffer as ArrayBuffer]);
}
