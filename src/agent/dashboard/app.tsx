import { render } from 'preact';
import { Headline } from './headline.tsx';
import { isDark, toggleScheme } from './scheme.ts';
import { wantsToken } from './state/agent.ts';
import { follow, isLive, isStale, trouble } from './state/live.ts';
import { type Picture, picture } from './state/picture.ts';
import { formatRoute, VIEWS, type View } from './state/route.ts';
import { go, route } from './state/shell.ts';
import { TokenForm } from './token-form.tsx';
import { EventsView, toggleHold } from './views/events.tsx';
import { FailuresView } from './views/failures.tsx';
import { JobsView } from './views/jobs.tsx';
import { MapsView } from './views/maps.tsx';
import { MembersView } from './views/members.tsx';
import { NetworkView } from './views/network.tsx';
import { ProgramsView } from './views/programs.tsx';
import { ServicesView } from './views/services.tsx';
import { ShardsView } from './views/shards.tsx';
import { SpreadView } from './views/spread.tsx';
import { TrafficView } from './views/traffic.tsx';

function App() {
  const known = picture.value;
  return (
    <div class={isStale.value && known && !wantsToken.value ? 'is-stale' : undefined}>
      <button type="button" class="skip" onClick={() => document.getElementById('view')?.focus()}>
        Skip to the view
      </button>
      <Top known={known} />
      <main>
        <Headline />
        <div id="view" class="view" tabIndex={-1}>
          {wantsToken.value ? <TokenForm onDone={restart} /> : known ? SHOW[route.value.view](known) : <Loading />}
        </div>
      </main>
    </div>
  );
}

function Top({ known }: { readonly known: Picture | undefined }) {
  const { view } = route.value;
  return (
    <header class="top">
      <div class="brand">
        <svg width="16" height="16" aria-hidden="true">
          <path fill="currentColor" d="M3 5a3 3 0 1 0 .1 0M12 1a2 2 0 1 0 .1 0M12 11a2 2 0 1 0 .1 0" />
        </svg>
        hearsay
      </div>
      <nav aria-label="Views">
        {VIEWS.map((name) => (
          <a key={name} href={formatRoute({ view: name, item: '' })} aria-current={name === view ? 'page' : undefined}>
            {name}
          </a>
        ))}
      </nav>
      <div class="source">
        {known && (
          <span class="from cut" title={known.agent.name}>
            Seen from {known.agent.name}
          </span>
        )}
        {known && (
          <span class="small">
            {!isLive.value ? (
              <span class="warn">○ Not live</span>
            ) : (
              <>
                <span class="good">●</span> Live
              </>
            )}
          </span>
        )}
        <button type="button" onClick={toggleScheme}>
          {isDark.value ? 'Light' : 'Dark'}
        </button>
      </div>
    </header>
  );
}

const SHOW: Readonly<Record<View, (known: Picture) => preact.JSX.Element>> = {
  members: (known) => <MembersView picture={known} />,
  failures: (known) => <FailuresView picture={known} />,
  spread: (known) => <SpreadView picture={known} />,
  services: (known) => <ServicesView picture={known} />,
  jobs: () => <JobsView />,
  data: (known) => <MapsView picture={known} />,
  network: (known) => <NetworkView picture={known} />,
  traffic: (known) => <TrafficView picture={known} />,
  events: (known) => <EventsView picture={known} />,
  shards: () => <ShardsView />,
  programs: () => <ProgramsView />,
};

let end = follow();

/** Starts over with a new token, so that all data is requested again. */
function restart(): void {
  end();
  end = follow();
}

addEventListener('keydown', onKey);
render(<App />, document.body);

/** Handles the keyboard shortcuts that work everywhere on the page. The member field handles its own. */
function onKey(event: KeyboardEvent): void {
  const { key, target } = event;
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (target instanceof HTMLInputElement && target.type !== 'range') {
    if (key === 'Escape') target.blur();
    return;
  }
  const { view, item } = route.value;
  const next = VIEWS[[...'1234567890-'].indexOf(key)];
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

/** Shown until the first member list has arrived. */
function Loading() {
  if (trouble.value)
    return (
      <div class="blank">
        <h2>The agent does not answer this page</h2>
        <p>{trouble.value}</p>
        <p class="soft">Trying again.</p>
      </div>
    );
  return (
    <div class="blank">
      <h2>Reading the list of members …</h2>
      <p class="soft">This takes less than a second.</p>
    </div>
  );
}
