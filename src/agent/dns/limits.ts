/** Limits on what clients can make the DNS server hold and send. docs/internals/limits.md lists them. */
export const DNS_LIMITS = {
  /** Connections over TCP at the same time. */
  connections: 256,
  /** A connection without a complete query is closed after this time, ms. */
  idleMs: 10_000,
  /**
   * Maximum number of bytes per second that are sent over UDP to one remote address. The limit is needed because a
   * query's source address can be spoofed, so that the answers hit a victim. Beyond this limit an answer only says "ask
   * again over TCP".
   */
  bytesPerSecond: 262_144,
  /** Maximum size of one UDP answer to another machine. It has space for about 180 SRV records. */
  remoteAnswerBytes: 8192,
  /** Maximum number of bytes of UDP answers that wait to be sent. Further answers are dropped. */
  unsentBytes: 1_048_576,
  /** Maximum number of remote addresses whose traffic is tracked in one second. */
  addresses: 4096,
} as const;
