import type { RegistryHost } from './host.ts';

/** Round trips between machines change slowly, and reading them needs a message to the engine's thread. */
const REFRESH_MS = 10_000;

/**
 * Estimated round trips to other members, kept in memory for calls that cannot wait. They are updated only
 * while somebody reads them.
 */
export class Distances {
  readonly #host: RegistryHost;
  #byMember: ReadonlyMap<string, number> = new Map();
  #askedMs = Number.NEGATIVE_INFINITY;

  constructor(host: RegistryHost) {
    this.#host = host;
  }

  /**
   * Returns a function that gives the distance of a member in ms: 0 for this one, and a very large number
   * when it is unknown.
   */
  reader(): (member: string) => number {
    const { node, clock } = this.#host;
    const nowMs = clock.now();
    if (nowMs - this.#askedMs >= REFRESH_MS) {
      this.#askedMs = nowMs;
      // A stopped cluster does not answer any more. Then the old distances stay.
      this.#host.distances().then(
        (distances) => {
          this.#byMember = new Map(distances);
        },
        () => {},
      );
    }
    return (member) => (member === node ? 0 : (this.#byMember.get(member) ?? Number.MAX_VALUE));
  }
}
