// Line plots as SVG. The page around them styles the classes `axis`, `a` and `b`.

export const WIDTH = 760;
export const NARROW_WIDTH = 320;
export const HEIGHT = 260;
const TOP = 30;
const LINE_HEIGHT = 18;
const BOTTOM = HEIGHT - 36;
const LEGEND_WIDTH = 160;

interface Line {
  readonly style: 'a' | 'b';
  /** For the legend. A single line needs none. */
  readonly label?: string;
  readonly points: readonly (readonly [x: number, y: number])[];
}

/**
 * Returns axis ticks that cover [min, max] in about `steps` steps. The step is at least `stepMin`, and is 1, 2 or 5
 * times a power of ten.
 */
export function roundTicks(min: number, max: number, steps: number, stepMin: number): number[] {
  const wanted = Math.max(stepMin, (max - min) / steps);
  const power = 10 ** Math.floor(Math.log10(wanted));
  const step = ([1, 2, 5].find((times) => times * power >= wanted) ?? 10) * power;
  const first = Math.floor(min / step);
  const length = Math.max(1, Math.ceil(max / step) - first) + 1;
  return Array.from({ length }, (_, i) => Number(((first + i) * step).toPrecision(12)));
}

/** The x axis begins at 0. The y axis has whole numbers. Later lines are drawn over earlier ones. */
export function plot(
  lines: readonly Line[],
  xTitle: string,
  yTitle: string,
  yMin: number,
  yMax: number,
  width: number,
): string {
  const isNarrow = width < WIDTH;
  const [xFrom, xTo] = [isNarrow ? 48 : 64, width - 24];
  // A narrow plot has its legend below its title.
  const legendTop = isNarrow && lines.length > 1 ? LINE_HEIGHT : 0;
  const xTicks = roundTicks(
    0,
    Math.max(0, ...lines.flatMap(({ points }) => points.map(([at]) => at))),
    isNarrow ? 5 : 8,
    0.1,
  );
  const yTicks = roundTicks(yMin, yMax, 5, 1);
  const x = scaleOf(xTicks, xFrom, xTo);
  const y = scaleOf(yTicks, BOTTOM, TOP + legendTop);
  const text = (left: number | string, top: number | string, anchor: string, content: string | number): string =>
    `<text x="${left}" y="${top}" text-anchor="${anchor}">${escapeHtml(content.toLocaleString('en-US'))}</text>`;
  const parts = [
    ...yTicks.map((tick) => `<line class="axis" x1="${xFrom}" x2="${xTo}" y1="${y(tick)}" y2="${y(tick)}"/>`),
    ...yTicks.map((tick) => text(xFrom - 8, y(tick) + 4, 'end', tick)),
    ...xTicks.map((tick) => text(x(tick), BOTTOM + 18, 'middle', tick)),
    text(xFrom, 14, 'start', yTitle),
    text(xTo, HEIGHT - 2, 'end', xTitle),
  ];
  for (const [i, { style, label, points }] of lines.entries()) {
    const corners = points.map(([px, py]) => `${x(px)} ${y(py)}`);
    if (corners.length > 0) parts.push(`<path class="${style}" d="M${corners.join('L')}"/>`);
    const left = xTo - (lines.length - i) * Math.min(LEGEND_WIDTH, xTo / lines.length);
    if (label)
      parts.push(
        `<path class="${style}" d="M${left} ${legendTop + 10}h23"/>`,
        text(left + 30, legendTop + 14, 'start', label),
      );
  }
  const label = escapeHtml(`${yTitle} over ${xTitle}`);
  return `<svg viewBox="0 0 ${width} ${HEIGHT}" role="img" aria-label="${label}">\n${parts.join('\n')}</svg>`;
}

/** Maps the first tick to `from` and the last one to `to`. */
function scaleOf(ticks: readonly number[], from: number, to: number): (value: number) => number {
  const [first, last] = [ticks[0] as number, ticks.at(-1) as number];
  return (value) => Math.round(10 * (from + ((value - first) / (last - first)) * (to - from))) / 10;
}

export function escapeHtml(text: string): string {
  return text.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
}
