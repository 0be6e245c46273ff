/** Shorter records are not worth pooling, and longer ones are rounded up to a multiple of this. */
const STEP_BYTES = 16 * 1024;
const SPARE_MAX = 16;

const made = new WeakSet<ArrayBufferLike>();
/** The garbage collector may take them when the traffic ends. */
let spare: WeakRef<ArrayBufferLike[]> | undefined;

/**
 * Memory for the plaintext of a record, with any contents. V8 runs a full garbage collection after every few MB of new
 * ArrayBuffers, which costs more than their decryption.
 */
export function allocateRecord(length: number): Uint8Array {
  if (length < STEP_BYTES) return new Uint8Array(length);
  const size = Math.ceil(length / STEP_BYTES) * STEP_BYTES;
  const buffers = spare?.deref() ?? [];
  const at = buffers.findLastIndex(({ byteLength }) => byteLength === size);
  const buffer = at < 0 ? new ArrayBuffer(size) : (buffers.splice(at, 1)[0] as ArrayBufferLike);
  made.add(buffer);
  return new Uint8Array(buffer, 0, length);
}

/** Lets another record use the memory. Call it only when no view of this record is in use any more. */
export function releaseRecord({ buffer }: Uint8Array): void {
  if (!made.delete(buffer)) return;
  const buffers = spare?.deref() ?? [];
  if (buffers.push(buffer) > SPARE_MAX) buffers.shift();
  if (buffers.length === 1) spare = new WeakRef(buffers);
}
