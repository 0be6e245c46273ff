// The smallest possible cost of a member's row in the load test. Its tables take gigabytes, so no row is in
// the processor's cache.
import { ROW } from '../../modules/kernels/layout.js';

const BYTES = 2 ** 30;
const ROWS = BYTES / ROW.stride;
const WORDS = ROW.stride / 4;
const STEPS = 2_000_000;

/** Goes through all rows in an order that the processor cannot foresee. */
const after = (row) => (Math.imul(row, 1664525) + 1013904223) & (ROWS - 1);

function timeUs(count, work) {
  const began = performance.now();
  work();
  return (1000 * (performance.now() - began)) / count;
}

/**
 * Time for one row, us. `newUs`: to write it into new memory. `changeUs`: to change one of many whose places
 * are known. `waitUs`: to read one that tells the place of the next, as an object does.
 */
export function memoryFloor() {
  const words = new Int32Array(BYTES / 4);
  const newUs = timeUs(ROWS, () => {
    for (let row = 0; row < ROWS; row++) words[row * WORDS] = after(row);
  });
  const changeUs = timeUs(STEPS, () => {
    for (let i = 0, row = 0; i < STEPS; i++, row = after(row)) words[row * WORDS + 1]++;
  });
  const waitUs = timeUs(STEPS, () => {
    let row = 1;
    for (let i = 0; i < STEPS; i++) row = words[row * WORDS];
    words[1] = row;
  });
  return { newUs, changeUs, waitUs };
}
