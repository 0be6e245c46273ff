import { signal } from '@preact/signals';
import type { StateLetter } from '../../view/messages.ts';
import { formatRoute, parseRoute, type Route, type View } from './route.ts';

/** The page's URL holds the current view and the item that is open in it, so that the URL can be shared. */
export const route = signal<Route>(parseRoute(location.hash));
addEventListener('hashchange', () => {
  route.value = parseRoute(location.hash);
});

/** Opens something in a view. */
export function go(view: View, item = ''): void {
  location.hash = formatRoute({ view, item });
  route.value = { view, item };
}

/** The state filter. Only members in this state are highlighted; if it is undefined, all members are. */
export const only = signal<StateLetter | undefined>(undefined);
/** What was typed into the search field: a part of a name, an address, a zone or a tag. */
export const search = signal('');
