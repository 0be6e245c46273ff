import { render } from 'preact';
import { Alone, Loading, TokenForm } from './blank.tsx';
import { Headline } from './headline.tsx';
import { onKey } from './keys.ts';
import { isDark, toggleScheme } from './scheme.ts';
import { wantsToken } from './state/agent.ts';
import { follow, isLive, isStale } from './state/live.ts';
import { type Picture, picture } from './state/picture.ts';
import { formatRoute, VIEWS, type View } from './state/route.ts';
import { route } from './state/shell.ts';
import { EventsView } from './views/events.tsx';
import { FailuresView } from './views/failures.tsx';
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
    <div class={isStale.value && known ? 'is-stale' : undefined}>
      <button type="button" class="skip" onClick={() => document.getElementById('view')?.focus()}>
        Skip to the view
      </button>
      <Top known={known} />
      <main>
        <Headline />
        <div id="view" class="view" tabIndex={-1}>
          {wantsToken.value ? <TokenForm onDone={restart} /> : known ? <Shown picture={known} /> : <Loading />}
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
          <a
            key={name}
            href={formatRoute({ view: name, item: '' })}
            aria-current={name === view ? 'page' : undefined}
            ref={name === view ? showInNav : null}
          >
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

/** Scrolls the navigation bar to a link. On a phone that bar scrolls sideways. */
function showInNav(link: HTMLAnchorElement | null): void {
  const nav = link?.parentElement;
  if (link && nav) nav.scrollLeft = link.offsetLeft - nav.offsetLeft - (nav.clientWidth - link.clientWidth) / 2;
}

function Shown({ picture: known }: { readonly picture: Picture }) {
  const { view } = route.value;
  if (known.members.count === 1 && view === 'members') return <Alone picture={known} />;
  return SHOW[view](known);
}

const SHOW: Readonly<Record<View, (known: Picture) => preact.JSX.Element>> = {
  members: (known) => <MembersView picture={known} />,
  failures: (known) => <FailuresView picture={known} />,
  spread: (known) => <SpreadView picture={known} />,
  services: (known) => <ServicesView picture={known} />,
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
