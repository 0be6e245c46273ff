/**
 * The bytes of offers that a member with a name of this length puts into its row. Its alive message then fits the
 * smallest packet, with the longest metadata and label. There is always room for the byte that refers to the map.
 */
export const offersRoom = (nameBytes: number): number => Math.max(1, 448 - nameBytes);
