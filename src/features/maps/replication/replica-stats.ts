/** Statistics of the communication between this node's map and the others. */
export interface ReplicaStats {
  /** Messages sent over UDP. */
  packetsSent: number;
  /** Bytes of the messages sent over UDP. */
  packetBytes: number;
  /** Messages sent over TCP. */
  streamsSent: number;
  /** Bytes of the messages sent over TCP. */
  streamBytes: number;
  /** Anti-entropy exchanges that this node opened. */
  exchanges: number;
  /** Those among `exchanges` that were interrupted. */
  exchangesFailed: number;
  /** Applied records that came by gossip. */
  entriesByRumor: number;
  /** Applied records that came through an anti-entropy exchange. */
  entriesByExchange: number;
  /** Unreadable messages. */
  messagesRefused: number;
}

export function newReplicaStats(): ReplicaStats {
  return {
    packetsSent: 0,
    packetBytes: 0,
    streamsSent: 0,
    streamBytes: 0,
    exchanges: 0,
    exchangesFailed: 0,
    entriesByRumor: 0,
    entriesByExchange: 0,
    messagesRefused: 0,
  };
}
