/** The minimum size of a chunk that is released, bytes. For shorter chunks the call costs more than it saves. */
const RELEASED_BYTES_MIN = 16 * 1024;

const IS_NODE = !process.versions['bun'] && !process.versions['deno'];

let closedPort: InstanceType<typeof MessageChannel>['port1'] | undefined;

/**
 * Frees the memory of a long chunk at once, and leaves it empty. Node allocates a buffer for each read, and V8 runs a
 * full garbage collection after about 12 MB of them. Node 20 can free a buffer only by a transfer to a closed port.
 *
 * A shared read buffer, as in HandedSocket, is not possible here: a server's sockets take no `onread` option, and
 * ReadPace keeps chunks beyond their callback.
 */
export function release({ buffer, length }: Uint8Array): void {
  if (!IS_NODE || length < RELEASED_BYTES_MIN || length !== buffer.byteLength) return;
  if (!closedPort) {
    closedPort = new MessageChannel().port1;
    closedPort.close();
  }
  closedPort.postMessage(undefined, [buffer as ArrayBuffer]);
}
