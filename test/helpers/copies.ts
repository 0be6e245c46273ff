import { vi } from 'vitest';

const TYPED_ARRAY: Uint8Array = Object.getPrototypeOf(Uint8Array.prototype);

/** Runs `work`, and returns how many bytes it has copied with set() and slice(). */
export function copiedBy(work: () => void): number {
  const set = vi.spyOn(TYPED_ARRAY, 'set');
  const slice = vi.spyOn(TYPED_ARRAY, 'slice');
  try {
    work();
    const copies = [...set.mock.calls.map(([source]) => source), ...slice.mock.results.map(({ value }) => value)];
    return copies.reduce((sum, copy) => sum + (copy.byteLength ?? copy.length), 0);
  } finally {
    set.mockRestore();
    slice.mockRestore();
  }
}
