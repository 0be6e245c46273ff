export const VIEWS = [
  'members',
  'failures',
  'spread',
  'services',
  'jobs',
  'data',
  'network',
  'traffic',
  'events',
  'shards',
  'programs',
] as const;
export type View = (typeof VIEWS)[number];

export interface Route {
  readonly view: View;
  /** The member, the map or the service that is open; '' when there is none. */
  readonly item: string;
}

/** `#failures/web-1` is the view `failures` with web-1 open. */
export function parseRoute(hash: string): Route {
  const [view = '', item = ''] = hash.replace(/^#/, '').split('/');
  const known = VIEWS.find((name) => name === view);
  return known ? { view: known, item: decode(item) } : { view: 'members', item: '' };
}

export function formatRoute({ view, item }: Route): string {
  return `#${view}${item && `/${encodeURIComponent(item)}`}`;
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return '';
  }
}
