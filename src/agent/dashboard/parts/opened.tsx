import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';

/** A heading is scrolled to the top if less than this much of its section would be visible, px. */
const ROOM = 200;

/** The heading of what the user has opened. It takes the focus and scrolls into view when `item` changes, unless to ''. */
export function Opened({ item, children }: { readonly item: string; readonly children: ComponentChildren }) {
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    if (!item || !heading.current) return;
    heading.current.focus({ preventScroll: true });
    const { top } = heading.current.getBoundingClientRect();
    if (top < 0 || top > innerHeight - ROOM) heading.current.scrollIntoView();
  }, [item]);
  return (
    <h2 class="name opened" tabIndex={-1} ref={heading}>
      {children}
    </h2>
  );
}
