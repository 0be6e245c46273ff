/** Binary search: the first index below `length` at which `isLow` is false, or `length`. All low indexes come first. */
export function partitionPoint(length: number, isLow: (index: number) => boolean): number {
  let low = 0;
  for (let high = length; low < high; ) {
    const middle = (low + high) >>> 1;
    if (isLow(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
