/** No repetition waits longer than this, ms. */
const ROUND_TRIP_MS_MAX = 5000;

/**
 * What the engine has said with the latest message about a mass start (protocol §24.13). Slice leaders then hold the
 * writers' first records, and an answer that does not come is late rather than lost.
 */
export class MassStartHint {
  isUnderWay = false;
  /** The shortest time to wait for an answer before asking again, ms. */
  roundTripMs = 0;

  note(roundTripMs: number | undefined): void {
    this.isUnderWay = roundTripMs !== undefined;
    this.roundTripMs = Math.min(ROUND_TRIP_MS_MAX, roundTripMs ?? 0);
  }
}
