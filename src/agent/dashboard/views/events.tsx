import { signal } from '@preact/signals';
import type { LiveEvent, LiveEventKind } from '../../view/messages.ts';
import { Glyph } from '../parts/glyph.tsx';
import { Line } from '../parts/lines.tsx';
import { Picks } from '../parts/picks.tsx';
import { Search } from '../parts/search.tsx';
import { describeEvent } from '../parts/words.ts';
import { now } from '../state/live.ts';
import type { Picture } from '../state/picture.ts';
import { formatRoute } from '../state/route.ts';
import { go, search } from '../state/shell.ts';
import { clock, moment } from '../text.ts';

const KINDS = {
  all: 'Cluster',
  failures: 'Failures',
  checks: 'Checks',
  moves: 'Joins and leaves',
  applications: 'Applications',
  messages: 'Messages',
} as const;
type Kind = keyof typeof KINDS;
const MEMBERS_OF: Readonly<Record<Exclude<Kind, 'all'>, readonly LiveEventKind[]>> = {
  failures: ['suspected', 'answered', 'failed', 'conflict', 'critical', 'unavailable', 'available', 'lost'],
  checks: ['passing', 'warning', 'critical', 'draining', 'undrained'],
  moves: ['joined', 'left', 'updated'],
  applications: ['blocked', 'unblocked'],
  messages: ['message', 'log'],
};
const SHOWN = 60;

const kind = signal<Kind>('all');
/** The time at which the user paused the list, if it is paused. Later events are only counted. */
const heldAt = signal<number | undefined>(undefined);

export function toggleHold({ at }: Picture): void {
  heldAt.value = heldAt.value === undefined ? at : undefined;
}

export function EventsView({ picture }: { readonly picture: Picture }) {
  const { members, events } = picture;
  const text = search.value.toLowerCase();
  const isWanted = (event: LiveEvent): boolean =>
    (kind.value === 'all' ? event.kind !== 'message' : MEMBERS_OF[kind.value].includes(event.kind)) &&
    (text === '' ||
      `${members.names[event.id]} ${members.zones[event.id]} ${event.text ?? ''}`.toLowerCase().includes(text));
  const wanted = events.filter(isWanted);
  const held = heldAt.value;
  const shown = held === undefined ? wanted : wanted.filter(({ at }) => at <= held);
  const fresh = wanted.length - shown.length;
  return (
    <div class="cols">
      <div>
        <div class="bar">
          <Picks
            label="Which events"
            options={KINDS}
            chosen={kind.value}
            choose={(next) => {
              kind.value = next;
            }}
          />
          <Search label="Find a member or a zone" />
          <button type="button" class="push link" onClick={() => toggleHold(picture)}>
            {held === undefined ? 'Pause' : `Continue${fresh > 0 ? ` (${fresh} new)` : ''}`}
          </button>
        </div>
        {shown.length === 0 && (
          <p class="soft">
            No such event is known. {picture.agent.name} started at {moment(picture.agent.startedAt, now.value)}.
          </p>
        )}
        <ul class="stream">
          {shown
            .slice(-SHOWN)
            .reverse()
            .map((event) => (
              <li key={`${event.at}${event.kind}${event.id}${event.text}`}>
                <span class="soft">{clock(event.at)}</span>
                <Glyph shape={event.kind} />
                <span class="name">
                  {event.id >= 0 && (
                    <a class="link" href={formatRoute({ view: 'members', item: members.names[event.id] ?? '' })}>
                      {members.names[event.id]}
                    </a>
                  )}
                </span>
                <span class="soft name">{describeEvent(event)}</span>
              </li>
            ))}
        </ul>
      </div>
      <aside>
        <Often picture={picture} />
      </aside>
    </div>
  );
}

/** Lists the members that are flapping, which is a problem that no single suspicion reveals. */
function Often({ picture: { members, events } }: { readonly picture: Picture }) {
  const times = new Map<number, number>();
  for (const event of events) if (event.kind === 'suspected') times.set(event.id, (times.get(event.id) ?? 0) + 1);
  const often = [...times].filter(([, count]) => count > 1).sort(([, a], [, b]) => b - a);
  return (
    <section>
      <h2>Suspected more than once</h2>
      {often.length === 0 ? (
        <p class="soft">Nobody.</p>
      ) : (
        <>
          <ul class="look">
            {often.slice(0, 6).map(([id, count]) => (
              <Line key={id} shape="suspected" end={`${count} times`} onClick={() => go('members', members.names[id])}>
                {members.names[id]}
              </Line>
            ))}
          </ul>
          <p class="small soft">A member that comes and goes is often short of CPU time.</p>
        </>
      )}
    </section>
  );
}
