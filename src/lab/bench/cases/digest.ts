/**
 * Measures the cost of finding differences: hashing a whole table, building its sketch, and finding ten differing
 * members in a sketch. The table is hashed both with cached hashes of names and profiles, and with a new key. Goal:
 * hashing a table of 10,000 members in at most 100 us.
 */

import type { Backend } from '../../../core/kernels/backend.ts';
import type { Digest } from '../../../core/kernels/contract.ts';
import { DIGEST } from '../../../core/kernels/layout.ts';
import { DIGEST_CELL_BYTES } from '../../../core/wire/constants.ts';
import type { BenchCase, BenchSuite, Subject } from '../harness.ts';
import { filledTable, type TableSubject } from './filled-table.ts';

const CELLS = 80;

/** A table, and a digest that has hashed it with the key 1. */
function hashedTable(
  backend: Backend,
  members: number,
  newer = 0,
): Pick<TableSubject, 'table' | 'names'> & { digest: Digest } {
  const { table, names } = filledTable(backend, members, newer);
  const digest = backend.createDigest({ capacity: members });
  digest.u32[DIGEST.key >>> 2] = 1;
  digest.hashTable(table);
  return { table, names, digest };
}

function tableCase(members: number, isRekeyed: boolean): BenchCase {
  return {
    name: `digest of all ${members.toLocaleString('en-US')} members${isRekeyed ? ', first time under a key' : ''}`,
    operations: 1,
    smoke: members <= 1000,
    setup(backend): Subject {
      const { table, names, digest } = hashedTable(backend, members);
      let key = 1;
      return {
        run: () => {
          if (isRekeyed) digest.u32[DIGEST.key >>> 2] = ++key;
          digest.hashTable(table);
        },
        output: () => [digest.u8, names.u8],
      };
    },
  };
}

function sketchCase(members: number): BenchCase {
  return {
    name: `sketch of ${CELLS} cells, ${members.toLocaleString('en-US')} members`,
    operations: 1,
    setup(backend): Subject {
      const { digest } = hashedTable(backend, members);
      const out = new Uint8Array(CELLS * DIGEST_CELL_BYTES);
      return { run: () => void digest.sketch(CELLS, out, 0), output: () => [out] };
    },
  };
}

function peelCase(members: number): BenchCase {
  return {
    name: `find 10 differing of ${members.toLocaleString('en-US')}: peel and match`,
    operations: 1,
    setup(backend): Subject {
      const theirs = hashedTable(backend, members, 10).digest;
      const sketch = new Uint8Array(CELLS * DIGEST_CELL_BYTES);
      theirs.sketch(CELLS, sketch, 0);
      const { digest } = hashedTable(backend, members);
      return {
        run() {
          const found = digest.peel(CELLS, sketch, 0);
          if (found !== 20 || digest.match(found) !== 10)
            throw new Error(`expected 20 items of 10 members, got ${found}`);
        },
        output: () => [digest.u8],
      };
    },
  };
}

export const digestSuite: BenchSuite = {
  name: 'digest',
  cases: [
    tableCase(1000, false),
    tableCase(10_000, false),
    tableCase(10_000, true),
    sketchCase(10_000),
    peelCase(10_000),
  ],
};
