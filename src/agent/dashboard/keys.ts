import { picture } from './state/picture.ts';
import { VIEWS } from './state/route.ts';
import { go, route } from './state/shell.ts';
import { toggleHold } from './views/events.tsx';

/** Handles the keyboard shortcuts that work everywhere on the page. The member field handles its own. */
export function onKey(event: KeyboardEvent): void {
  const { key, target } = event;
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (target instanceof HTMLInputElement && target.type !== 'range') {
    if (key === 'Escape') target.blur();
    return;
  }
  const { view, item } = route.value;
  const next = VIEWS[[...'1234567890'].indexOf(key)];
  if (next) {
    go(next);
    scrollTo(0, 0);
  } else if (key === 'Escape') {
    if (item) go(view);
  } else if (key === '/') {
    const field = searchField();
    // Focus synchronously, or the first letters of a fast typist would be lost.
    if (field) field.focus();
    else {
      go('events');
      // Wait for the next frame, because the search field of the new view exists only after that view has been
      // rendered.
      requestAnimationFrame(() => searchField()?.focus());
    }
  } else if (key === 'p' && view === 'events' && picture.value) toggleHold(picture.value);
  else if (key === 'n' || key === 'N' || (view === 'members' && key.startsWith('Arrow'))) {
    const cells = document.querySelector<HTMLElement>('.cells');
    // Elsewhere, as in a member's details, the arrow keys scroll.
    if (target === cells || (key.startsWith('Arrow') && (target as Element).closest('aside'))) return;
    if (!cells) walkTable(key);
    cells?.focus();
    cells?.dispatchEvent(new KeyboardEvent('keydown', { key }));
  } else return;
  event.preventDefault();
}

/** Moves the focus between the rows of the member table, as between the cells of the field. */
function walkTable(key: string): void {
  const links = [...document.querySelectorAll<HTMLElement>('a[data-state]')];
  if (['N', 'ArrowUp', 'ArrowLeft'].includes(key)) links.reverse();
  const next = links.indexOf(document.activeElement as HTMLElement) + 1;
  const isDown = ({ dataset }: HTMLElement): boolean => !'ab'.includes(dataset['state'] ?? '');
  (key.startsWith('Arrow') ? links[next] : (links.slice(next).find(isDown) ?? links.find(isDown)))?.focus();
}

function searchField(): HTMLInputElement | null {
  return document.querySelector<HTMLInputElement>('.search');
}
