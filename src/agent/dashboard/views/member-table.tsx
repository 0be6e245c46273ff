import { useSignal } from '@preact/signals';
import type { RefObject } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { LiveEvent } from '../../view/messages.ts';
import { orderMembers } from '../field/order.ts';
import { useSpace } from '../field/space.ts';
import { Glyph, SHAPE_OF } from '../parts/glyph.tsx';
import { STATE_WORDS } from '../parts/words.ts';
import { now } from '../state/live.ts';
import type { Picture } from '../state/picture.ts';
import { formatRoute } from '../state/route.ts';
import { age, short } from '../text.ts';

/** Up to this many members, the table has room for descriptions and for each member's last hour. */
export const FEW = 40;
/** A line of a name, the space around a row's lines, and a generous width of a letter, px. */
const [LINE, PADDING, LETTER] = [20, 17, 9];
/** The share of the table's width that names get (see style.css). */
const NAME_SHARE = 0.44;
/**
 * If the agent discovers a member this soon after the agent's start, the member is assumed to be older than the agent,
 * ms.
 */
const JOIN_MS = 10_000;

interface TableProps {
  readonly picture: Picture;
  /** The user's filter for members; undefined: all. */
  readonly isWanted: ((id: number) => boolean) | undefined;
}

/** The number of rows rendered beyond the window's edges, so that keyboard navigation always finds a next row. */
const BEYOND = 12;

const MINUTE = 60_000;
/**
 * The time spans that a timeline can show. The short ones are for an agent that has just started, whose history would
 * be too narrow to see on a span of an hour.
 */
const LENGTHS = [1, 5, 15, 60].map((minutes) => minutes * MINUTE);

/** The time span that the timelines show, ms. `startedAt` is the agent's start, before which it knows nothing. */
function timelineSpan(startedAt: number, now: number): number {
  return LENGTHS.find((length) => length >= now - startedAt) ?? (LENGTHS.at(-1) as number);
}

/** The periods in which a member was in the cluster, and the events in which it was suspected or declared dead. */
interface StatusHistory {
  readonly spans: readonly (readonly [from: number, to: number])[];
  readonly marks: readonly LiveEvent[];
}

/** What is known of a member since `from`. */
function statusHistoryOf(
  events: readonly LiveEvent[],
  id: number,
  isUp: boolean,
  from: number,
  now: number,
): StatusHistory {
  const own = events.filter((event) => event.id === id && event.at > from);
  const spans: [number, number][] = [];
  const first = own.find(({ kind }) => kind === 'joined' || kind === 'left' || kind === 'failed');
  let since = first?.kind === 'joined' || (!first && !isUp) ? undefined : from;
  for (const { kind, at } of own) {
    if (kind === 'joined') since ??= at;
    else if (since !== undefined && (kind === 'left' || kind === 'failed')) {
      spans.push([since, at]);
      since = undefined;
    }
  }
  if (since !== undefined) spans.push([since, now]);
  return { spans, marks: own.filter(({ kind }) => kind === 'suspected' || kind === 'failed') };
}

const MARKS: Readonly<Partial<Record<LiveEvent['kind'], string>>> = {
  suspected: 'M0-6 6 0 0 6-6 0Z',
  failed: 'M-4-4 4 4M4-4-4 4',
};

interface StatusTimelineProps {
  readonly statusHistory: StatusHistory;
  /** How much time it shows, ms. */
  readonly length: number;
  readonly now: number;
}

/** A bar for the time that a member was there. */
function StatusTimeline({ statusHistory, length, now }: StatusTimelineProps) {
  const x = (at: number): string => `${(100 - ((now - at) / length) * 100).toFixed(2)}%`;
  const width = (from: number, to: number): string => `${(((to - from) / length) * 100).toFixed(2)}%`;
  return (
    <svg class="life" width="100%" height="12" aria-hidden="true">
      {statusHistory.spans.map(([from, to]) => (
        <rect key={from} x={x(from)} width={width(from, to)} height="12" fill="var(--alive)" />
      ))}
      {statusHistory.marks.map(({ at, kind }) => (
        <svg key={`${at}${kind}`} x={x(at)} y="6" aria-hidden="true">
          <path d={MARKS[kind]} class={`mark-${kind}`} />
        </svg>
      ))}
    </svg>
  );
}

/**
 * Returns which rows of a long table are visible. The others are replaced by empty space. All rows have the same
 * height.
 */
function useRowsInWindow(
  table: RefObject<HTMLElement | null>,
  count: number,
  height: number,
): readonly [from: number, to: number] {
  const first = useSignal(0);
  const shown = useSignal(60);
  useLayoutEffect(() => {
    const measure = (): void => {
      const top = table.current?.getBoundingClientRect().top ?? 0;
      // Move in steps of several rows, so that scrolling by a pixel causes no render.
      first.value = Math.max(0, Math.floor(-top / height / BEYOND) * BEYOND - BEYOND);
      shown.value = Math.ceil(innerHeight / height / BEYOND) * BEYOND + 3 * BEYOND;
    };
    measure();
    addEventListener('scroll', measure, { passive: true });
    addEventListener('resize', measure);
    return () => {
      removeEventListener('scroll', measure);
      removeEventListener('resize', measure);
    };
  }, [height]);
  const from = Math.min(first.value, Math.max(0, count - shown.value));
  return [from, Math.min(count, from + shown.value)];
}

/** All members as rows, in the order of the field. Only the rows in the window are on the page. */
export function MemberTable(props: TableProps) {
  const box = useRef<HTMLDivElement>(null);
  const width = useSpace(box)?.width;
  return <div ref={box}>{width && <Rows {...props} width={width} />}</div>;
}

function Rows({ picture, isWanted, width }: TableProps & { readonly width: number }) {
  const { members } = picture;
  const body = useRef<HTMLTableSectionElement>(null);
  const isFew = members.count <= FEW;
  // Show the version column only if the members' versions differ.
  const isMixed = members.dictionaries.versions.filter(Boolean).length > 1;
  const all = orderMembers(members)
    .groups.flatMap(({ ids }) => ids)
    .filter((id) => members.states[id] !== '-' && (isWanted?.(id) ?? true));
  // All rows have the height that the longest name needs.
  const longest = all.reduce((most, id) => Math.max(most, members.names[id]?.length ?? 0), 1);
  const height = PADDING + LINE * Math.ceil(longest / Math.floor((width * NAME_SHARE - 24) / LETTER));
  const [from, to] = useRowsInWindow(body, all.length, height);
  const rows = isFew ? all : all.slice(from, to);
  const space = (count: number) => !isFew && count > 0 && <tr style={{ height: `${count * height}px` }} />;
  if (all.length === 0) return <p class="soft">No member matches.</p>;
  return (
    <table class={isFew ? 'few stack' : 'rows'} aria-rowcount={all.length + 1} style={{ '--row': `${height}px` }}>
      <thead>
        <tr>
          <th>Member</th>
          <th>State</th>
          <th class="num">Round trip</th>
          {isFew ? (
            <th class="wide hour-axis">
              <span>{age(timelineSpan(picture.agent.startedAt, now.value))} ago</span> <span>now</span>
            </th>
          ) : (
            <th class="wider">Address</th>
          )}
          {isMixed && <th class="wider num">Runs</th>}
        </tr>
      </thead>
      <tbody ref={body}>
        {space(from)}
        {rows.map((id, i) => (
          <Row key={id} picture={picture} id={id} index={(isFew ? 0 : from) + i + 2} isFew={isFew} isMixed={isMixed} />
        ))}
        {space(all.length - to)}
      </tbody>
    </table>
  );
}

interface RowProps {
  readonly picture: Picture;
  readonly id: number;
  readonly index: number;
  readonly isFew: boolean;
  readonly isMixed: boolean;
}

function Row({ picture, id, index, isFew, isMixed }: RowProps) {
  const { members, agent, events } = picture;
  const state = members.states[id] ?? 'a';
  const name = members.names[id] ?? '';
  const trip = state === 'f' || state === 'l' ? undefined : members.trips[id];
  const since = members.since[id] ?? 0;
  // Only hearsay members announce their start time. For others, which may be older than the agent, the time shown
  // is only a lower bound.
  const isAtLeast = state === 'a' && members.versions[id] !== 'hearsay' && since < agent.startedAt + JOIN_MS;
  const length = timelineSpan(agent.startedAt, now.value);
  return (
    <tr aria-rowindex={index}>
      <td class="whole">
        <a class="link" data-state={state} href={formatRoute({ view: 'members', item: name })}>
          {name}
        </a>
        {isFew && <div class="small soft">{members.addresses[id]}</div>}
      </td>
      <td class="status">
        <Glyph shape={SHAPE_OF[state]} /> {STATE_WORDS[state]}{' '}
        <span class={isFew ? 'small soft below' : 'soft wider'}>
          for {isAtLeast && 'at least '}
          {age(now.value - since)}
        </span>
      </td>
      <td class="num">
        {id === agent.self ? <span class="soft">this one</span> : trip === undefined ? '–' : `${short(trip)} ms`}
      </td>
      {isFew ? (
        <td class="wide">
          <StatusTimeline
            statusHistory={statusHistoryOf(
              events,
              id,
              members.isUp(id),
              Math.max(agent.startedAt, now.value - length),
              now.value,
            )}
            length={length}
            now={now.value}
          />
        </td>
      ) : (
        <td class="wider cut">{members.addresses[id]}</td>
      )}
      {isMixed && <td class="wider num">{members.versions[id]}</td>}
    </tr>
  );
}
