/** How late the timers of the engines fired, ms. */
export class Lateness {
  #sum = 0;
  #count = 0;
  #max = 0;
  #recentSum = 0;
  #recentCount = 0;

  add(ms: number): void {
    this.#sum += ms;
    this.#count++;
    this.#recentSum += ms;
    this.#recentCount++;
    this.#max = Math.max(this.#max, ms);
  }

  reset(): void {
    this.#sum = 0;
    this.#count = 0;
    this.#max = 0;
  }

  /** Returns the mean since the last call. */
  takeRecentMean(): number {
    const mean = this.#recentSum / Math.max(1, this.#recentCount);
    this.#recentSum = 0;
    this.#recentCount = 0;
    return mean;
  }

  get summary(): { readonly mean: number; readonly max: number } {
    return { mean: this.#sum / Math.max(1, this.#count), max: this.#max };
  }
}
