/**
 * Limits for a stream. The first four are memberlist's (§2), the others are ours (docs/internals/wire.md §6).
 */
export interface StreamLimits {
  /** Encrypted frame, from the version byte to the tag. */
  readonly frameBytes: number;
  /** Message after decompression. */
  readonly decompressedBytes: number;
  /** Node states in one push/pull. */
  readonly nodes: number;
  /** Fewest bytes per node state, on average. The names of its fields alone take 40. */
  readonly nodeBytesMin: number;
  /** User state of a push/pull, and payload of a user message. */
  readonly userBytes: number;
  /** Compress message on a plain stream. */
  readonly compressedBytes: number;
  /** All node states of a push/pull on a plain stream. */
  readonly statesBytes: number;
  /** One node state, one header, one ping, ack or error. */
  readonly valueBytes: number;
}

const MIB = 1048576;

export const STREAM_LIMITS: StreamLimits = {
  frameBytes: 20 * MIB,
  decompressedBytes: 40 * MIB,
  nodes: MIB,
  nodeBytesMin: 20,
  userBytes: 20 * MIB,
  compressedBytes: 40 * MIB,
  statesBytes: 64 * MIB,
  valueBytes: 65536,
};
