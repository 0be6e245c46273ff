// What actors need from shards beyond the public API. The symbols are registered, because actors are a separate
// bundle.

/**
 * Key of an internal option of a host and of a call. With it, data and answers are strings, which avoids a copy
 * into a new buffer, the largest cost of a small call.
 */
export const ACTOR_HOOKS: unique symbol = Symbol.for('hearsay.shards.actorHooks');

/** The option of a host. */
export interface HostHooks {
  readonly hasStore: boolean;
}
