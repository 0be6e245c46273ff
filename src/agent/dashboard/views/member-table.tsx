import { useRef } from 'preact/hooks';
import { orderMembers } from '../field/order.ts';
import { useSpace } from '../field/space.ts';
import { Glyph, SHAPE_OF } from '../parts/glyph.tsx';
import { useRowsInWindow } from '../parts/rows.ts';
import { StatusTimeline, statusHistoryOf, timelineSpan } from '../parts/status-timeline.tsx';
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
    <table class={isFew ? 'few' : 'rows'} aria-rowcount={all.length + 1} style={{ '--row': `${height}px` }}>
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
      <td>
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
