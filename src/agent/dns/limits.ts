/** What clients can make the DNS server hold and send. docs/limits.md lists it. */
export const DNS_LIMITS = {
  /** Connections over TCP at the same time. */
  connections: 256,
  /** A connection without traffic is closed after this time, ms. */
  idleMs: 10_000,
  /**
   * Bytes over UDP to one address of another machine in a second. The source address can be spoofed, and its owner
   * would get the answers. Beyond this limit an answer only says "ask again over TCP".
   */
  bytesPerSecond: 262_144,
  /** One answer over UDP to another machine. It has space for about 180 SRV records. */
  remoteAnswerBytes: 8192,
  /** Answers over UDP that the machine has not sent yet. Further ones are lost. */
  unsentBytes: 1_048_576,
  /** Addresses that are counted in one second. */
  addresses: 4096,
} as const;
