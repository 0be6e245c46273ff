import { signal } from '@preact/signals';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import type { Suspicion } from '../../view/messages.ts';
import { useSpace } from '../field/space.ts';
import { Part, useAnswer } from '../parts/answer.tsx';
import { Glyph } from '../parts/glyph.tsx';
import { Line } from '../parts/lines.tsx';
import { Opened } from '../parts/opened.tsx';
import { together } from '../parts/together.ts';
import { nameGroup } from '../parts/words.ts';
import { now } from '../state/live.ts';
import { keyOf, type Picture } from '../state/picture.ts';
import { go, route } from '../state/shell.ts';
import { age, clock, HOUR, many } from '../text.ts';
import { Timeline } from './timeline.tsx';

const ROWS_MAX = 24;

/** The timeline that was shown first. It stays selected when other members fail while the user reads it. */
const first = signal('');

const OUTCOMES = {
  waiting: { shape: 'suspected', text: 'no answer' },
  failed: { shape: 'failed', text: 'failed' },
  answered: { shape: 'answered', text: 'answered' },
  left: { shape: 'left', text: 'left' },
} as const;

/** "Why was it declared dead?": the suspicions of the last hour, and the timeline of one. */
export function FailuresView({ picture }: { readonly picture: Picture }) {
  // Fetch the suspicions only once, because later ones arrive with the live changes.
  const asked = useAnswer<readonly Suspicion[]>('suspicions', () => 0, picture.run);
  return (
    <Part what="The list of suspicions" answer={asked}>
      {(old) => <Timelines picture={picture} old={old} />}
    </Part>
  );
}

function Timelines({ picture, old }: { readonly picture: Picture; readonly old: readonly Suspicion[] }) {
  const { members, timelines } = picture;
  const all = useMemo(
    () => [...new Map([...old.map((timeline) => [keyOf(timeline), timeline] as const), ...timelines]).values()],
    [old, picture.number],
  ).filter(({ startedAt }) => now.value - startedAt < HOUR);
  const groups = together(
    all,
    ({ startedAt }) => startedAt,
    ({ id, outcome }) => `${outcome} ${members.zones[id]}`,
  );
  const { item } = route.value;
  // The item is the key of one suspicion, or the name of a member, which stands for its latest.
  const open = item
    ? (all.find((one) => keyOf(one) === item) ??
      all.filter(({ name }) => name === item).sort((a, b) => b.startedAt - a.startedAt)[0])
    : (all.find((one) => keyOf(one) === first.value) ??
      groups.find(([{ outcome }]) => outcome === 'failed')?.[0] ??
      groups[0]?.[0]);
  useEffect(() => {
    if (open) first.value = keyOf(open);
  });
  const { name: agent, startedAt } = picture.agent;
  const period = now.value - startedAt < HOUR ? `since ${agent} started at ${clock(startedAt)}` : 'in the last hour';
  const box = useRef<HTMLDivElement>(null);
  const width = useSpace(box)?.width;
  return (
    <div class="why">
      <div>
        <div class="bar">
          <h2 class="name">Suspicions {period}</h2>
        </div>
        {groups.length === 0 ? (
          <p class="soft">Nobody was suspected in that time.</p>
        ) : (
          <>
            <div class="hour soft small" aria-hidden="true">
              <span />
              <span />
              <span class="hour-axis">
                <span>1 h ago</span> <span>now</span>
              </span>
            </div>
            <ul>
              {groups.slice(0, ROWS_MAX).map((group) => (
                <Row key={keyOf(group[0])} picture={picture} group={group} open={open} />
              ))}
            </ul>
            {groups.length > ROWS_MAX && <p class="small soft">And {many(groups.length - ROWS_MAX, 'older row')}.</p>}
          </>
        )}
        <Earlier picture={picture} all={all} />
      </div>
      <div ref={box}>
        {open && width && <Timeline picture={picture} timeline={open} all={all} width={width} />}
        {item && !open && (
          <Opened item={item}>
            No suspicion of {item.replace(/ \d{13}\S*$/, '')} {period}
          </Opened>
        )}
      </div>
    </div>
  );
}

/** The failed members that the list of suspicions lacks. */
function Earlier({ picture: { members }, all }: { readonly picture: Picture; readonly all: readonly Suspicion[] }) {
  const listed = new Set(all.map(({ id }) => id));
  const since = (id: number): number => members.since[id] ?? 0;
  const ids = members.in('f').filter((id) => !listed.has(id));
  if (ids.length === 0) return null;
  return (
    <section class="entries">
      <h2>Failed earlier</h2>
      <ul class="look">
        {ids
          .sort((a, b) => since(b) - since(a))
          .slice(0, ROWS_MAX)
          .map((id) => (
            <Line
              key={id}
              shape="failed"
              end={`${age(now.value - since(id))} ago`}
              onClick={() => go('members', members.names[id])}
            >
              {members.names[id]}
            </Line>
          ))}
      </ul>
      {ids.length > ROWS_MAX && <p class="small soft">And {many(ids.length - ROWS_MAX, 'more member')}.</p>}
    </section>
  );
}

interface RowProps {
  readonly picture: Picture;
  readonly group: readonly [Suspicion, ...Suspicion[]];
  readonly open: Suspicion | undefined;
}

function Row({ picture, group, open }: RowProps) {
  const [{ outcome, startedAt }] = group;
  const isOpen = open !== undefined && group.includes(open);
  const { shape, text } = OUTCOMES[outcome];
  return (
    <li>
      <button
        type="button"
        class={`hour is-${outcome}`}
        aria-pressed={isOpen}
        onClick={() => go('failures', keyOf(group[0]))}
      >
        <Glyph shape={shape} />
        <span class="name">
          {nameGroup(
            picture.members,
            group.map((one) => one.id),
          )}
        </span>
        <span class="track">
          <i style={{ left: `${(100 - ((now.value - startedAt) / HOUR) * 100).toFixed(1)}%` }} />
        </span>
        <span class="small num">{text}</span>
      </button>
      {isOpen && group.length > 1 && (
        <div class="pick group">
          {group.map((one) => (
            <button
              key={keyOf(one)}
              type="button"
              class="name"
              aria-pressed={one === open}
              onClick={() => go('failures', keyOf(one))}
            >
              {one.name}
            </button>
          ))}
        </div>
      )}
    </li>
  );
}
