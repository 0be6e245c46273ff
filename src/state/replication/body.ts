/** First byte of a message about one map, after its name (docs/internals/wire.md §11). */
export const BODY = { rumors: 1, want: 2, exchange: 3, unknown: 4, repeated: 5, purgedWanted: 6, purged: 7 } as const;

/** In place of such a byte: rumors that every member gets once. They travel as NOTE.records. */
export const RECORDS = 0xff;

/**
 * The answer to a message about a map that is not open here. Returns undefined when the message is such an
 * answer itself.
 */
export function unknownMap(message: Uint8Array): Uint8Array | undefined {
  return message[0] === BODY.unknown ? undefined : UNKNOWN_MAP;
}

export const UNKNOWN_MAP = Uint8Array.of(BODY.unknown);

/** True for a message that the first versions would count as unreadable. */
export function isLaterKind(kind: number): boolean {
  return kind > BODY.unknown;
}
