import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { EventBatcher } from '../../src/cluster/events/event-batcher.ts';

const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
const CLOCK = { wallMs: () => 0, soon: setImmediate };
const ignore = (): void => {};

/** Slices with a clock that stands still, so that only the number of events ends a turn. */
function sliced(isHeld = false): { slices: EventBatcher<number>; seen: number[] } {
  const seen: number[] = [];
  return {
    slices: new EventBatcher((event) => void seen.push(event), isHeld, CLOCK),
    seen,
  };
}

describe('delivery of events in slices', () => {
  it('a few events are delivered at once', () => {
    const { slices, seen } = sliced();
    let taken = 0;
    slices.push(numbers(10), () => taken++);
    expect([seen, taken]).toEqual([numbers(10), 1]);
  });

  it('many events are delivered in order, a limited number per turn, and the end of a batch is reported', async () => {
    const { slices, seen } = sliced();
    const taken: number[] = [];
    slices.push(numbers(1000), () => taken.push(seen.length));
    slices.push([1000, 1001], () => taken.push(seen.length));
    const perTurn = [seen.length];
    while (seen.length < 1002) {
      const before = seen.length;
      await nextTurn();
      perTurn.push(seen.length - before);
    }
    expect(Math.max(...perTurn)).toBe(256);
    expect(seen).toEqual(numbers(1002));
    expect(taken).toEqual([1000, 1002]);
  });

  it('a turn ends early when listeners take long', () => {
    let nowMs = 0;
    let count = 0;
    const slices = new EventBatcher<number>(
      () => {
        count++;
        nowMs += 0.4;
      },
      false,
      { ...CLOCK, wallMs: () => nowMs },
    );
    slices.push(numbers(100), ignore);
    expect(count).toBe(3);
  });

  it.each([
    [0, 4],
    [20, 80],
    [5000, 200],
  ])('after a turn of %d ms, the urgent lane delivers %d events of 0.25 ms, and another lane 4', (turnMs, count) => {
    let nowMs = 0;
    let turn = ignore;
    const lanes: number[] = [];
    const deliver = (_: number, lane: number): void => {
      lanes.push(lane);
      nowMs += 0.25;
    };
    const clock = { wallMs: () => nowMs, soon: (run) => (turn = run) };
    const slices = new EventBatcher<number>(deliver, true, clock, { lane: 2, caughtUp: ignore });
    for (const lane of [1, 2]) slices.push(numbers(1000), ignore, lane);
    slices.release();
    lanes.length = 0;
    nowMs += Math.max(0, turnMs - 1);
    turn();
    expect([2, 1].map((lane) => lanes.filter((one) => one === lane).length)).toEqual([count, 4]);
  });

  it('events wait until they are released', () => {
    const { slices, seen } = sliced(true);
    slices.push([1], ignore);
    slices.push([2], ignore);
    expect(seen).toEqual([]);
    slices.release();
    expect(seen).toEqual([1, 2]);
  });

  it('events after a listener that throws are still delivered', async () => {
    const seen: number[] = [];
    const slices = new EventBatcher<number>(
      (event) => {
        if (event === 1) throw new Error('from the program');
        seen.push(event);
      },
      false,
      CLOCK,
    );
    expect(() => slices.push([0, 1, 2], ignore)).toThrow('from the program');
    await slices.drained();
    expect(seen).toEqual([0, 2]);
  });

  it('events that a listener causes are delivered in order', async () => {
    const seen: number[] = [];
    const slices: EventBatcher<number> = new EventBatcher<number>(
      (event) => {
        seen.push(event);
        if (event === 0) slices.push([2], ignore);
      },
      false,
      CLOCK,
    );
    slices.push([0, 1], ignore);
    await slices.drained();
    expect(seen).toEqual([0, 1, 2]);
  });
});
