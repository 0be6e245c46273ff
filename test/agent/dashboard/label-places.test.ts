import { expect, test } from 'vitest';
import { placeLabels } from '../../../src/agent/dashboard/views/label-places.ts';

const AREA = { width: 358, height: 258 };
const dot = { x: 10, y: 100, width: 12, height: 12 };
const label = { ...dot, y: 116, width: 80, height: 16 };

test('the names of twelve members at one spot cover neither each other nor the dots, and stay on the map', () => {
  const boxes = placeLabels(Array(12).fill(label), [dot], AREA);
  expect(boxes[0]).toEqual({ ...label, x: 40 });
  const rows = [dot, ...boxes].toSorted((a, b) => a.y - b.y);
  for (const [i, { y, height }] of rows.entries()) {
    expect(y - height / 2).toBeGreaterThanOrEqual(i === 0 ? 0 : rows[i - 1].y + rows[i - 1].height / 2);
    expect(y + height / 2).toBeLessThanOrEqual(AREA.height);
  }
});

test('a name without room is left out', () => {
  const boxes = placeLabels(Array(2).fill({ ...label, y: 10 }), [], { ...AREA, height: 20 });
  expect(boxes.map(Boolean)).toEqual([true, false]);
});
