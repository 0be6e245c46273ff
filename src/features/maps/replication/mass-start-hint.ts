/** No repetition waits longer than this, ms. */
const ROUND_TRIP_MS_MAX = 5000;

export type MassStartState = Pick<MassStartHint, 'isBatching' | 'roundTripMs'>;

/**
 * What the engine has said with the latest message about a mass start (protocol §24.13). An answer that does not come
 * is then late rather than lost.
 */
export class MassStartHint {
  /** True while slice leaders hold the writers' first records. */
  isBatching = false;
  /** The shortest time to wait for an answer before asking again, ms. */
  roundTripMs = 0;

  note(state: MassStartState | undefined): void {
    this.isBatching = state?.isBatching ?? false;
    this.roundTripMs = Math.min(ROUND_TRIP_MS_MAX, state?.roundTripMs ?? 0);
  }
}
