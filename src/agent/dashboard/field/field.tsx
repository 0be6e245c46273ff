import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { type Palette, palette } from '../scheme.ts';
import type { Picture } from '../state/picture.ts';
import { num, shortened } from '../text.ts';
import { findMember, walk } from './find.ts';
import { type Block, type FieldLayout, layField, spotOf } from './layout.ts';
import { type Order, orderMembers } from './order.ts';
import { type Colouring, isSameColouring, MARGIN, paintCells, paintMarks } from './paint.ts';
import { useSpace } from './space.ts';

/**
 * The order of the members. It is kept outside the component, so that members have the same positions in every view.
 */
let order: { readonly run: string; readonly of: Order } | undefined;

const px = (length: number): string => `${length}px`;

interface NamesProps {
  readonly layout: FieldLayout;
  readonly block: Block;
  readonly note: ((block: Block) => string) | undefined;
}

const RING_MS = 900;
/** Maximum number of ring animations at the same time. */
const RINGS_MAX = 32;

interface Scene {
  readonly context: CanvasRenderingContext2D;
  readonly layout: FieldLayout;
  readonly palette: Palette;
  /** Members with a frame around them. */
  readonly framed: readonly number[];
}

/**
 * Draws everything that follows the pointer or is animated. It has its own canvas, so that the cells need no repaint
 * for it.
 */
class Overlay {
  readonly #isStill = matchMedia('(prefers-reduced-motion: reduce)').matches;
  #scene: Scene | undefined;
  #rings: { readonly id: number; readonly colour: string; readonly startedAt: number }[] = [];
  #frame = 0;

  show(scene: Scene): void {
    this.#scene = scene;
    this.#draw();
  }

  /** Starts a ring that grows and fades, to show that something has happened to this member. */
  ring(id: number, colour: string): void {
    if (this.#isStill || this.#rings.length >= RINGS_MAX) return;
    this.#rings.push({ id, colour, startedAt: performance.now() });
    this.#frame ||= requestAnimationFrame(() => this.#draw());
  }

  end(): void {
    cancelAnimationFrame(this.#frame);
  }

  #draw(): void {
    cancelAnimationFrame(this.#frame);
    this.#frame = 0;
    if (!this.#scene) return;
    const { context, layout, palette, framed } = this.#scene;
    const { canvas } = context;
    const now = performance.now();
    context.save();
    context.resetTransform();
    context.clearRect(0, 0, canvas.width, canvas.height);
    context.restore();
    context.lineWidth = 2;
    context.strokeStyle = palette.ink;
    for (const id of framed) {
      const [x, y] = spotOf(layout, id);
      context.strokeRect(x - 2, y - 2, layout.cell - layout.gap + 4, layout.cell - layout.gap + 4);
    }
    this.#rings = this.#rings.filter(({ startedAt }) => now - startedAt < RING_MS);
    for (const { id, colour, startedAt } of this.#rings) {
      const [x, y] = spotOf(layout, id);
      const age = (now - startedAt) / RING_MS;
      context.globalAlpha = 1 - age;
      context.strokeStyle = colour;
      context.beginPath();
      context.arc(x + layout.cell / 2, y + layout.cell / 2, 4 + 26 * age, 0, 2 * Math.PI);
      context.stroke();
    }
    context.globalAlpha = 1;
    if (this.#rings.length > 0) this.#frame = requestAnimationFrame(() => this.#draw());
  }
}

/**
 * Shows the name of a zone beside its cells, or above them on a phone. When each service has its own row, it also shows
 * the name of the service.
 */
function Names({ layout, block, note }: NamesProps) {
  const { zone, service, ids } = block.group;
  const [zoneWidth, serviceWidth] = layout.gutters;
  const hasRows = serviceWidth > 0;
  const name = zone || (hasRows ? '' : service);
  const count = layout.blocks.reduce((sum, { group }) => sum + (group.zone === zone ? group.ids.length : 0), 0);
  const middle = block.y + (layout.cell - layout.gap) / 2;
  return (
    <>
      {block.isFirst && name && (
        <div
          class={layout.isNarrow ? 'zone is-above' : 'zone'}
          style={{
            top: px(block.y - (layout.isNarrow ? 20 : 0)),
            width: layout.isNarrow ? undefined : px(zoneWidth - 8),
          }}
        >
          <b title={name}>{shortened(name, ((layout.isNarrow ? layout.width - 48 : zoneWidth) - 8) / 8)}</b>
          <span>{note?.(block) ?? num(zone ? count : ids.length)}</span>
        </div>
      )}
      {hasRows && (
        <div
          class="zone service"
          title={service}
          style={{ top: px(middle - 8), left: px(zoneWidth), width: px(serviceWidth - 8) }}
        >
          {shortened(service, (serviceWidth - 8) / 7)}
        </div>
      )}
    </>
  );
}

interface TipProps {
  readonly layout: FieldLayout;
  readonly id: number;
  readonly children: ComponentChildren;
}

/** A tooltip beside a cell, on the side that has more space. */
function Tip({ layout, id, children }: TipProps) {
  const [x, y] = spotOf(layout, id);
  const gutter = layout.gutters[0] + layout.gutters[1];
  const isRight = x < layout.width / 2;
  return (
    <div
      class="tip"
      style={{
        [isRight ? 'left' : 'right']: px(isRight ? gutter + x + layout.cell + 10 : layout.width - x + 10),
        top: px(y),
      }}
    >
      {children}
    </div>
  );
}

function orderOf({ run, members }: Picture): Order {
  order = { run, of: orderMembers(members, order?.run === run ? order.of : undefined) };
  return order.of;
}

/** Cells are painted here as single pixels, then enlarged. */
const scratch = document.createElement('canvas').getContext('2d', { willReadFrequently: true });

/** Resizes a canvas to the member grid, plus a margin for status marks that extend beyond the cells at its edge. */
function prepare(
  canvas: HTMLCanvasElement | null,
  layout: FieldLayout,
  ratio: number,
): CanvasRenderingContext2D | null {
  const [width, height] = [layout.width + 2 * MARGIN, layout.height + 2 * MARGIN];
  if (canvas && (canvas.width !== Math.round(width * ratio) || canvas.height !== Math.round(height * ratio))) {
    canvas.width = Math.round(width * ratio);
    canvas.height = Math.round(height * ratio);
    canvas.style.width = `${width}px`;
    canvas.style.height = `${height}px`;
  }
  const context = canvas?.getContext('2d') ?? null;
  context?.setTransform(ratio, 0, 0, ratio, MARGIN * ratio, MARGIN * ratio);
  return context;
}

interface FieldProps {
  readonly picture: Picture;
  readonly colouring: Colouring;
  /** Draw members that are not alive as plain squares too, for views in which their state does not matter. */
  readonly isPlain?: boolean;
  /** The member whose details are shown beside the field; -1: none. */
  readonly chosen: number;
  describe(id: number): string;
  /** The text below a zone's name. Default: the zone's number of members. */
  note?(block: Block): string;
  choose(id: number): void;
}

/** The field: a grid with one cell for each member. A member keeps its position. */
export function Field({ picture, colouring, isPlain = false, chosen, describe, note, choose }: FieldProps) {
  const { members } = picture;
  const box = useRef<HTMLDivElement>(null);
  const cells = useRef<HTMLCanvasElement>(null);
  const odd = useRef<HTMLCanvasElement>(null);
  const painted = useRef<{ readonly layout: FieldLayout; readonly colouring: Colouring } | undefined>(undefined);
  const over = useRef<HTMLCanvasElement>(null);
  const pointed = useSignal(-1);
  const space = useSpace(box);
  const { groups } = orderOf(picture);
  const layout = useMemo(() => space && layField(groups, space), [groups, space]);
  const overlay = useMemo(() => new Overlay(), []);
  const isMark = (id: number): boolean => !members.isUp(id) && members.states[id] !== '-';
  const marks = members.odd.filter(isMark);
  const colours = palette.value;

  useLayoutEffect(() => {
    const before = painted.current;
    // Skip the repaint if the cells are unchanged. Most changes concern a few members that are not alive, which are
    // drawn on a separate canvas.
    if (before?.layout === layout && before && isSameColouring(before.colouring, colouring)) return;
    const context = layout && prepare(cells.current, layout, space?.ratio ?? 1);
    if (!context || !scratch) return;
    paintCells(context, scratch, layout, colouring);
    painted.current = { layout, colouring };
  });
  useLayoutEffect(() => {
    const context = layout && prepare(odd.current, layout, space?.ratio ?? 1);
    if (!context) return;
    const shapes = marks.map((id) => ({ id, state: isPlain ? 'l' : (members.states[id] ?? 'l') }));
    paintMarks(context, layout, shapes, colours, colouring.isFaint);
  });
  useLayoutEffect(() => {
    const context = layout && prepare(over.current, layout, space?.ratio ?? 1);
    const framed = [pointed.value, chosen].filter((id) => id >= 0);
    if (context) overlay.show({ context, layout, palette: colours, framed });
  }, [layout, colours, pointed.value, chosen]);
  useEffect(() => {
    // When many members change at once, draw no ring animations; their marks are enough.
    if (picture.turned.length > RINGS_MAX) return;
    for (const id of picture.turned) overlay.ring(id, members.isUp(id) ? colours['alive-ink'] : colours.failed);
  }, [picture.number]);
  useEffect(() => () => overlay.end(), []);

  const onKeyDown = (event: KeyboardEvent): void => {
    const from = pointed.value >= 0 ? pointed.value : chosen;
    const next = layout && walk(layout, event.key, from, isMark);
    if (event.key === 'Enter' && from >= 0) choose(from);
    else if (next === undefined) return;
    else pointed.value = next;
    event.preventDefault();
    event.stopPropagation();
  };
  const find = (event: MouseEvent): number => {
    const corner = cells.current?.getBoundingClientRect();
    if (!corner || !layout) return -1;
    const reach = (event as PointerEvent).pointerType === 'touch' ? 20 : 6;
    return findMember(layout, event.clientX - corner.left - MARGIN, event.clientY - corner.top - MARGIN, marks, reach);
  };
  const gutter = layout ? layout.gutters[0] + layout.gutters[1] : 0;
  const at = pointed.value;
  return (
    <div class="field" ref={box}>
      <div
        class="cells"
        role="application"
        aria-label="Members. Arrow keys move, N goes to the next one that is not alive, Enter opens it. “Table” has the same members as rows."
        // biome-ignore lint/a11y/noNoninteractiveTabindex: an application takes the focus, its keys are above
        tabIndex={0}
        style={{ margin: `-${MARGIN}px ${gutter - MARGIN}px` }}
        onKeyDown={onKeyDown}
        onPointerMove={(event) => {
          pointed.value = find(event);
        }}
        onPointerLeave={() => {
          pointed.value = -1;
        }}
        onClick={(event) => choose(find(event))}
      >
        <canvas ref={cells} />
        <canvas ref={odd} />
        <canvas ref={over} />
      </div>
      {layout?.blocks.map((block) => (
        <Names key={`${block.group.zone} ${block.group.service}`} layout={layout} block={block} note={note} />
      ))}
      {layout && at >= 0 && (
        <Tip layout={layout} id={at}>
          <b>{members.names[at]}</b>
          {describe(at)}
          <br />
          {members.versions[at]}
        </Tip>
      )}
      <p class="hidden" aria-live="polite">
        {at >= 0 && document.activeElement === cells.current?.parentElement
          ? `${members.names[at]}, ${describe(at)}`
          : ''}
      </p>
    </div>
  );
}
