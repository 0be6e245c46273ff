/** The idle traffic of a host with a quorum: it renews its lease with other hosts, which answer. */
export function leaseMessages(quorum = 1): number {
  return 8 * (quorum - 1);
}
