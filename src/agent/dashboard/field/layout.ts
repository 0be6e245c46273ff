import type { Group } from './order.ts';

const CELL_MAX = 24;
const CELL_MIN = 3;
/** When a service's cells do not fit on one line, they are first shrunk to this width, px. Only then do they wrap. */
const WRAP_BELOW = 14;
/** The height of a zone's label (its name and member count), which is drawn beside its cells, px. */
const LABEL_HIGH = 32;

/** A zone or a service with its cells. */
export interface Block {
  readonly group: Group;
  readonly y: number;
  readonly firstRow: number;
  readonly rows: number;
  /** True for the first block of its zone. */
  readonly isFirst: boolean;
}

/**
 * The positions of the cells in the field, which is the grid of members. All rows have the same number of columns, but
 * their vertical spacing varies, so `rowY` lists the top of each. All lengths are CSS pixels.
 */
export interface FieldLayout {
  /** Width of a cell with the gap after it. */
  readonly cell: number;
  readonly gap: number;
  readonly columns: number;
  readonly blocks: readonly Block[];
  readonly width: number;
  readonly height: number;
  /** The widths of the two label columns at the left: one for zone names, and one for service names. */
  readonly gutters: readonly [zone: number, service: number];
  /** True in the narrow layout, where names are placed above their cells. */
  readonly isNarrow: boolean;
  /** Top of each row. */
  readonly rowY: readonly number[];
  /** The id of the member in each cell, row by row; -1 for an empty cell. */
  readonly ids: Int32Array;
  /** Cell of each member, by id. */
  readonly cells: Int32Array;
}

export interface Space {
  readonly width: number;
  /** The field is made to fit into this height, unless its cells would be too small. */
  readonly height: number;
  /** Pixels of the screen for each CSS pixel. */
  readonly ratio: number;
}

/** Lays out the grid of members, using the largest cell size at which all groups fit into `space`. */
export function layField(all: readonly Group[], space: Space): FieldLayout {
  const isNarrow = space.width < 560;
  const groups = isNarrow ? mergeZones(all) : all;
  const hasRows = groups.some(({ zone, service }) => zone && service);
  const gutters = isNarrow ? ([0, 0] as const) : guttersOf(groups, hasRows);
  const width = space.width - gutters[0] - gutters[1];
  const measure = (cell: number): Measured => measureBlocks(groups, { cell, width, isNarrow, hasRows });
  const step = 1 / space.ratio; // whole pixels of the screen, or the grid shimmers
  const availableHeight = Math.max(space.height, measure(CELL_MIN).height);
  let cell = CELL_MAX;
  let measured = measure(cell);
  while (
    cell - step >= CELL_MIN &&
    (measured.height > availableHeight || (hasRows && cell > WRAP_BELOW && measured.wraps))
  ) {
    cell -= step;
    measured = measure(cell);
  }
  return { cell, gap: cell < 5 ? step : cell < 14 ? 1 : 2, width, gutters, isNarrow, ...fill(measured, groups, cell) };
}

/** Merges the groups of each zone, because on a phone a zone is drawn as one block. */
function mergeZones(groups: readonly Group[]): readonly Group[] {
  const merged: Group[] = [];
  for (const group of groups) {
    const last = merged.at(-1);
    if (group.zone && last?.zone === group.zone)
      merged[merged.length - 1] = { zone: group.zone, service: '', ids: [...last.ids, ...group.ids] };
    else merged.push(group);
  }
  return merged;
}

interface Measured {
  readonly columns: number;
  readonly height: number;
  readonly wraps: boolean;
  readonly blocks: readonly Block[];
}

interface Measure {
  readonly cell: number;
  readonly width: number;
  readonly isNarrow: boolean;
  readonly hasRows: boolean;
}

function measureBlocks(groups: readonly Group[], { cell, width, isNarrow, hasRows }: Measure): Measured {
  const columns = Math.max(1, Math.floor(width / cell));
  const between = isNarrow ? 8 : hasRows ? 24 : 9;
  const blocks: Block[] = [];
  let y = -between;
  let firstRow = 0;
  for (const group of groups) {
    const isFirst = !hasRows || blocks.at(-1)?.group.zone !== group.zone;
    const rows = Math.ceil(group.ids.length / columns);
    if (isFirst) y += between + (isNarrow && isNamed(group) ? 20 : 0);
    blocks.push({ group, y, firstRow, rows, isFirst });
    firstRow += rows;
    y += hasRows ? rows * cell + 6 : Math.max(rows * cell, isNarrow || !isNamed(group) ? 0 : LABEL_HIGH);
  }
  return { columns, height: Math.max(0, y), wraps: blocks.some(({ rows }) => rows > 1), blocks };
}

function fill(
  { columns, height, blocks }: Measured,
  groups: readonly Group[],
  cell: number,
): Pick<FieldLayout, 'columns' | 'height' | 'blocks' | 'rowY' | 'ids' | 'cells'> {
  const rows = blocks.reduce((sum, block) => sum + block.rows, 0);
  const last = groups.reduce((most, { ids }) => ids.reduce((a, b) => Math.max(a, b), most), -1);
  const ids = new Int32Array(rows * columns).fill(-1);
  const cells = new Int32Array(last + 1).fill(-1);
  const rowY: number[] = [];
  for (const { group, y, firstRow, rows: own } of blocks) {
    for (let row = 0; row < own; row++) rowY.push(y + row * cell);
    group.ids.forEach((id, i) => {
      ids[firstRow * columns + i] = id;
      cells[id] = firstRow * columns + i;
    });
  }
  return { columns, height, blocks, rowY, ids, cells };
}

function isNamed({ zone, service }: Group): boolean {
  return zone !== '' || service !== '';
}

/**
 * Returns the widths of the two gutters, which are the margins that hold the zone names and the service names. The text
 * is not measured. Instead, each letter is assumed to take 8 pixels, which is enough for most names; longer names are
 * shortened.
 */
function guttersOf(groups: readonly Group[], hasRows: boolean): readonly [number, number] {
  const longest = (names: readonly string[]): number => Math.max(0, ...names.map(({ length }) => length));
  const space = (letters: number, most: number): number => (letters === 0 ? 0 : Math.min(most, 16 + 8 * letters));
  const zones = longest(groups.map(({ zone, service }) => zone || (hasRows ? '' : service)));
  return [space(zones, 176), hasRows ? space(longest(groups.map(({ service }) => service)), 216) : 0];
}

/** Upper left corner of a member's cell. */
export function spotOf({ cells, columns, cell, rowY }: FieldLayout, id: number): readonly [x: number, y: number] {
  const at = cells[id] ?? -1;
  return at < 0 ? [-100, -100] : [(at % columns) * cell, rowY[Math.floor(at / columns)] ?? 0];
}

/** Returns the id of the member whose cell is at (x, y), or -1 if there is none. */
export function memberAt({ ids, columns, cell, rowY }: FieldLayout, x: number, y: number): number {
  const column = Math.floor(x / cell);
  const row = rowY.findLastIndex((top) => top <= y);
  if (column < 0 || column >= columns || row < 0 || y >= (rowY[row] as number) + cell) return -1;
  return ids[row * columns + column] ?? -1;
}
