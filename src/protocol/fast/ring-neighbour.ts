/** One of our two neighbours on the ring. */
export class RingNeighbour {
  /** -1: none is known. */
  slot = -1;
  generation = 0;
  distance = Number.POSITIVE_INFINITY;

  set(slot: number, generation: number, distance: number): void {
    this.slot = slot;
    this.generation = generation;
    this.distance = distance;
  }

  forget(): void {
    this.set(-1, 0, Number.POSITIVE_INFINITY);
  }
}
