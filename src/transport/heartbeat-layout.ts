// Byte offsets in the memory of a heartbeat table. The memory holds a header, then each row's next send time, then each
// row's deadline for receiving a heartbeat, then the rows. native/kernels/heartbeat_table.hpp has the same numbers.

/** All fields are doubles. */
export const HEARTBEAT_HEADER = {
  /** The heartbeat table's time is that of the monotonic clock minus `originMs`, or `stoppedMs` when that is finite. */
  originMs: 0,
  stoppedMs: 8,
  /** Shortest time between two calls of tend(), and the time of the next one. */
  stepMs: 16,
  wakeMs: 24,
  /** The due time of the missed heartbeat or late call that caused the last alarm. */
  alarmMs: 32,
  /** When this is 1, the addon passes all datagrams on to TypeScript. */
  isBypassed: 40,
  /** What the addon has done since TypeScript last added these to the socket's statistics. */
  packetsSent: 48,
  bytesSent: 56,
  packetsReceived: 64,
  bytesReceived: 72,
  packetsDropped: 80,
  headerBytes: 128,
} as const;

/**
 * A row has fields of doubles, then four datagrams: the heartbeat that we expect, our own heartbeat, the plain text of
 * the expected one, and the standing ack. The standing ack is the pre-encoded ack with which the addon answers pings.
 */
export const ROW = {
  everyMs: 0,
  timeoutMs: 8,
  heardMs: 16,
  sent: 24,
  taken: 32,
  /**
   * `digestAt` is the offset of the digest in the plain text (0 = none). `isRenewed` is 1 when a heartbeat with a new
   * digest has arrived (see HeartbeatOffload.renew()).
   */
  digestAt: 40,
  isRenewed: 48,
  /**
   * Until this time the addon handles only repeated heartbeats itself, and leaves all other datagrams to TypeScript.
   */
  closedUntilMs: 56,
  /** The updates and pings that the addon has handled itself since TypeScript last asked, and the acks that it sent. */
  finished: 64,
  finishedBytes: 72,
  acks: 80,
  ackBytes: 88,
  datagrams: 96,
} as const;

/**
 * The layout of a datagram in a row: its length and the peer's port (u16 each), the IP length (u8), the peer's IP, then
 * the content.
 */
export const DATAGRAM = { length: 0, port: 2, ipLength: 4, ip: 8, bytes: 24 } as const;

/** A call of tend() that is this many ms late raises an alarm, because the process may have been paused. */
export const LATE_MS = 100;
