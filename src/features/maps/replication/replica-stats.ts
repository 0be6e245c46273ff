/** Statistics of the communication between this node's map and the others. */
export class ReplicaStats {
  /** Messages sent over UDP. */
  packetsSent = 0;
  /** Bytes of the messages sent over UDP. */
  packetBytes = 0;
  /** Messages sent over TCP. */
  streamsSent = 0;
  /** Bytes of the messages sent over TCP. */
  streamBytes = 0;
  /** Anti-entropy exchanges that this node opened. */
  exchanges = 0;
  /** Those among `exchanges` that were interrupted. */
  exchangesFailed = 0;
  /** Applied records that came by gossip. */
  entriesByRumor = 0;
  /** Applied records that came through an anti-entropy exchange. */
  entriesByExchange = 0;
  /** Unreadable messages. */
  messagesRefused = 0;
}
