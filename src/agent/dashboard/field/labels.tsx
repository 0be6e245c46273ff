import type { ComponentChildren } from 'preact';
import { num, shortened } from '../text.ts';
import { type Block, type FieldLayout, spotOf } from './layout.ts';

const px = (length: number): string => `${length}px`;

interface NamesProps {
  readonly layout: FieldLayout;
  readonly block: Block;
  readonly note: ((block: Block) => string) | undefined;
}

/**
 * Shows the name of a zone beside its cells, or above them on a phone. When each service has its own row, it also shows
 * the name of the service.
 */
export function Names({ layout, block, note }: NamesProps) {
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
export function Tip({ layout, id, children }: TipProps) {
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
