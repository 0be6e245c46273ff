import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import type { Network } from '../../view/messages.ts';
import { useSpace } from '../field/space.ts';
import { palette } from '../scheme.ts';
import type { Picture } from '../state/picture.ts';
import { num, shortened } from '../text.ts';
import { placeLabels } from './label-places.ts';

const SIDE = 40;
const ABOVE = 40;
const BELOW = 44;
/** Up to this many members, each dot is labelled with its name. */
const NAMED_MAX = 12;
const LABEL_HEIGHT = 16;
const DOT_SIZE = 12;
/** The height of the scale at the bottom. */
const SCALE_HEIGHT = 28;

interface MapProps {
  readonly picture: Picture;
  readonly places: Network['places'];
  /** Ids of at most two members, with a line between them. */
  readonly pair: readonly number[];
  choose(id: number): void;
}

/** Where things lie on the canvas, in CSS pixels. */
interface Projection {
  readonly width: number;
  readonly height: number;
  /** Pixels for a millisecond. */
  readonly scale: number;
  readonly x: Float32Array;
  readonly y: Float32Array;
}

/**
 * Makes the largest map that fits. Both axes use the same scale, so that distances do not depend on their direction.
 */
function project({ x, y }: Network['places'], width: number, height: number): Projection {
  const range = (values: readonly number[]): readonly [number, number] => [Math.min(...values), Math.max(...values)];
  const [[x0, x1], [y0, y1]] = [range(x), range(y)];
  const scale = Math.min(
    (width - 2 * SIDE) / Math.max(0.1, x1 - x0),
    (height - ABOVE - BELOW) / Math.max(0.1, y1 - y0),
  );
  return {
    width,
    height,
    scale,
    x: Float32Array.from(x, (value) => width / 2 + (value - (x0 + x1) / 2) * scale),
    y: Float32Array.from(y, (value) => ABOVE + (height - ABOVE - BELOW) / 2 + (value - (y0 + y1) / 2) * scale),
  };
}

/** Draws the members as dots, whose distances show their round-trip times. */
export function DistanceMap({ picture, places, pair, choose }: MapProps) {
  const { members } = picture;
  const box = useRef<HTMLDivElement>(null);
  const canvas = useRef<HTMLCanvasElement>(null);
  const space = useSpace(box);
  const map = useMemo(
    () => space && project(places, space.width, Math.min(space.height - 28, space.width * 0.8)),
    [places, space],
  );
  const colours = palette.value;
  useLayoutEffect(() => {
    const context = canvas.current?.getContext('2d');
    if (!canvas.current || !context || !map || !space) return;
    canvas.current.width = Math.round(map.width * space.ratio);
    canvas.current.height = Math.round(map.height * space.ratio);
    context.scale(space.ratio, space.ratio);
    const font = getComputedStyle(canvas.current).fontFamily;
    const dot = (i: number, radius: number): void => {
      context.beginPath();
      context.arc(map.x[i] ?? 0, map.y[i] ?? 0, radius, 0, 2 * Math.PI);
    };

    const unit = unitOf(map.width / 4 / map.scale);
    context.strokeStyle = context.fillStyle = colours.soft;
    context.font = `12px ${font}`;
    context.fillText(`${unit} ms`, 2, map.height - 14);
    context.fillRect(1, map.height - 9, unit * map.scale, 1.5);

    const isDense = places.id.length > 1000;
    context.fillStyle = colours['alive-ink'];
    context.globalAlpha = isDense ? 0.35 : 0.8;
    places.id.forEach((id, i) => {
      if (!members.isUp(id)) return;
      dot(i, (isDense ? 1 : 3) + Math.min(3, (places.height[i] ?? 0) / 3));
      context.fill();
    });
    context.globalAlpha = 1;
    // The same signs as in the lists: a cross for a failed member, an empty square for one that has left.
    places.id.forEach((id, i) => {
      if (members.isUp(id)) return;
      const [x, y, half] = [map.x[i] ?? 0, map.y[i] ?? 0, isDense ? 2 : 4];
      const hasFailed = members.states[id] === 'f';
      context.strokeStyle = hasFailed ? colours.failed : colours.left;
      context.lineWidth = hasFailed ? 2.5 : 1.5;
      context.beginPath();
      if (hasFailed) {
        for (const slope of [half, -half]) {
          context.moveTo(x - half, y - slope);
          context.lineTo(x + half, y + slope);
        }
      } else context.rect(x - half, y - half, 2 * half, 2 * half);
      context.stroke();
    });

    drawNames(context, map, places, members, font);

    const chosen = pair.map((id) => places.id.indexOf(id)).filter((i) => i >= 0);
    context.strokeStyle = colours.ink;
    context.lineWidth = 2;
    context.beginPath();
    for (const i of chosen) context.lineTo(map.x[i] ?? 0, map.y[i] ?? 0);
    context.stroke();
    for (const i of chosen) {
      dot(i, 5);
      context.stroke();
    }
  });
  const pick = (event: MouseEvent): void => {
    const corner = canvas.current?.getBoundingClientRect();
    if (!corner || !map) return;
    let [best, least] = [-1, Number.POSITIVE_INFINITY];
    places.id.forEach((_, i) => {
      const distance = Math.hypot(
        (map.x[i] ?? 0) - (event.clientX - corner.left),
        (map.y[i] ?? 0) - (event.clientY - corner.top),
      );
      if (distance < least) [best, least] = [i, distance];
    });
    const id = places.id[best];
    if (id !== undefined) choose(id);
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the two fields above do the same
    // biome-ignore lint/a11y/useKeyWithClickEvents: the same
    <div ref={box} class="distances" onClick={pick}>
      {map && (
        <canvas
          ref={canvas}
          role="img"
          aria-label={`${num(places.id.length)} members by their distance from each other. The table has the numbers.`}
          style={{ width: `${map.width}px`, height: `${map.height}px` }}
        />
      )}
    </div>
  );
}

/** Writes the names of the zones, and of the members if they are few. A line leads to a name that had to move. */
function drawNames(
  context: CanvasRenderingContext2D,
  map: Projection,
  places: Network['places'],
  members: Picture['members'],
  family: string,
): void {
  const named = places.id.length <= NAMED_MAX ? places.id : [];
  const dots = named.map((id, i) => ({ id, x: map.x[i] ?? 0, y: map.y[i] ?? 0, width: DOT_SIZE, height: DOT_SIZE }));
  const label = (name: string, font: string, at: { readonly x: number; readonly y: number }, down: number) => {
    context.font = font;
    let text = name;
    for (let letters = name.length; letters > 3 && context.measureText(text).width + 6 > map.width; letters--)
      text = shortened(name, letters);
    return {
      text,
      font,
      at,
      x: at.x,
      y: at.y + down,
      width: context.measureText(text).width + 6,
      height: LABEL_HEIGHT,
    };
  };
  const labels = [
    ...[...zonesOn(map, places, members.zones)].map(([zone, at]) =>
      label(zone, `600 14px ${family}`, at, -LABEL_HEIGHT),
    ),
    ...dots.map((dot) => label(members.names[dot.id] ?? '', `12px ${family}`, dot, LABEL_HEIGHT)),
  ];
  const boxes = placeLabels(labels, dots, { width: map.width, height: map.height - SCALE_HEIGHT });
  const placed = labels.flatMap((wanted, i) => (boxes[i] ? { wanted, box: boxes[i] } : []));
  const colours = palette.value;
  context.lineWidth = 1;
  context.strokeStyle = colours.left;
  context.beginPath();
  for (const { wanted, box } of placed) {
    if (box.y === wanted.y) continue;
    context.moveTo(wanted.at.x, wanted.at.y);
    context.lineTo(box.x, box.y);
  }
  context.stroke();
  context.textAlign = 'center';
  context.textBaseline = 'middle';
  context.fillStyle = colours.ink;
  for (const { wanted, box } of placed) {
    context.font = wanted.font;
    if (dots.length > 0)
      context.clearRect(box.x - box.width / 2, box.y - box.height / 2 + 1, box.width, box.height - 2);
    context.fillText(wanted.text, box.x, box.y);
  }
}

/** A round length for the scale: 1, 2, 5, 10, 20, 50 ms and so on. */
function unitOf(most: number): number {
  const power = 10 ** Math.floor(Math.log10(most));
  return ([5, 2].find((times) => times * power <= most) ?? 1) * power;
}

/** The middle of each zone, and the top of its members. */
function zonesOn(
  map: Projection,
  places: Network['places'],
  zones: readonly string[],
): ReadonlyMap<string, { readonly x: number; readonly y: number }> {
  const found = new Map<string, { sum: number; count: number; top: number }>();
  places.id.forEach((id, i) => {
    const zone = zones[id];
    if (!zone) return;
    const at = found.get(zone) ?? { sum: 0, count: 0, top: Number.POSITIVE_INFINITY };
    found.set(zone, {
      sum: at.sum + (map.x[i] ?? 0),
      count: at.count + 1,
      top: Math.min(at.top, map.y[i] ?? 0),
    });
  });
  return new Map([...found].map(([zone, { sum, count, top }]) => [zone, { x: sum / count, y: top }]));
}
