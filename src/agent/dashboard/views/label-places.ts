// Places the names on the map of distances, where the members of one machine lie on top of each other.

/** A rectangle by its middle and its size, in CSS pixels. */
export interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

function overlap(a: Box, b: Box): boolean {
  return 2 * Math.abs(a.x - b.x) < a.width + b.width && 2 * Math.abs(a.y - b.y) < a.height + b.height;
}

/**
 * Moves each label up or down to the nearest place in `area` where it covers neither an earlier label nor one of
 * `obstacles`. A label for which there is no such place is undefined.
 */
export function placeLabels(
  labels: readonly Box[],
  obstacles: readonly Box[],
  area: Pick<Box, 'width' | 'height'>,
): (Box | undefined)[] {
  const taken = [...obstacles];
  return labels.map((label) => {
    const x = Math.max(label.width / 2, Math.min(area.width - label.width / 2, label.x));
    for (let distance = 0; distance < area.height; distance += label.height / 4) {
      for (const y of [label.y + distance, label.y - distance]) {
        const box = { ...label, x, y };
        const isInside = y >= label.height / 2 && y <= area.height - label.height / 2;
        if (!isInside || taken.some((other) => overlap(box, other))) continue;
        taken.push(box);
        return box;
      }
    }
    return undefined;
  });
}
