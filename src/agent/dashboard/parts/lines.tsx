import type { ComponentChildren } from 'preact';
import { Glyph, type Shape } from './glyph.tsx';

interface LineProps {
  readonly shape: Shape;
  readonly children: ComponentChildren;
  /** The text at the right end: when it happened, or how much time is left. */
  readonly end: ComponentChildren;
  onClick(): void;
}

/** One line of a list beside the field. A click opens its subject. */
export function Line({ shape, children, end, onClick }: LineProps) {
  return (
    <li>
      <button type="button" onClick={onClick}>
        <Glyph shape={shape} />
        <span class="name">{children}</span>
        <span class="soft small">{end}</span>
      </button>
    </li>
  );
}
