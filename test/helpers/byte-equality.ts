import { expect } from 'vitest';

// `toEqual` compares byte arrays element by element, which took most of the time of some tests.
expect.addEqualityTesters([
  (a: unknown, b: unknown) => {
    if (!(a instanceof Uint8Array && b instanceof Uint8Array && a.constructor === b.constructor)) return undefined;
    return Buffer.compare(a, b) === 0;
  },
]);
