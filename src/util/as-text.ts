/**
 * Key of an internal option of shards, for actors. A host that has it gets the `data` of a call as a string, and a
 * call that has it resolves with a string. This avoids a copy into a new buffer, the largest cost of a small call.
 * It is a registered symbol, because actors are a separate bundle.
 */
export const AS_TEXT: unique symbol = Symbol.for('hearsay.shards.asText');
