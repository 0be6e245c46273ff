import { whenAborted } from './deadline.ts';

/**
 * Watches the signals of many items, with one listener for each signal. With a listener for each item, a shared signal
 * would warn of a leak and take quadratic time.
 */
export class WatchedSignals<Item> {
  readonly #watched = new Map<AbortSignal, { readonly items: Set<Item>; readonly forget: () => void }>();
  readonly #onAbort: (item: Item, signal: AbortSignal) => void;

  constructor(onAbort: (item: Item, signal: AbortSignal) => void) {
    this.#onAbort = onAbort;
  }

  has(signal: AbortSignal): boolean {
    return this.#watched.has(signal);
  }

  add(signal: AbortSignal, item: Item): void {
    const known = this.#watched.get(signal);
    const items = (known?.items ?? new Set<Item>()).add(item);
    if (known) return;
    const forget = whenAborted(signal, () => {
      for (const one of items) this.#onAbort(one, signal);
    });
    this.#watched.set(signal, { items, forget });
  }

  delete(signal: AbortSignal, item: Item): void {
    const watched = this.#watched.get(signal);
    if (!watched?.items.delete(item) || watched.items.size > 0) return;
    watched.forget();
    this.#watched.delete(signal);
  }

  clear(): void {
    for (const { forget } of this.#watched.values()) forget();
    this.#watched.clear();
  }
}
