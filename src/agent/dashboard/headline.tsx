import { useEffect } from 'preact/hooks';
import type { StateLetter } from '../view/messages.ts';
import { Glyph, SHAPE_OF } from './parts/glyph.tsx';
import { wantsToken } from './state/agent.ts';
import { headline } from './state/health.ts';
import { isStale, silentMs, trouble } from './state/live.ts';
import type { Counts } from './state/members.ts';
import { type Picture, picture } from './state/picture.ts';
import { only } from './state/shell.ts';
import { clock, HOUR, num } from './text.ts';

/**
 * The cluster size from which the headline has a summary of the last hour. A smaller cluster has room to show each
 * member's last hour instead.
 */
const PULSE_FROM = 40;

const STATES: readonly (readonly [StateLetter, 'alive' | 'suspected' | 'failed' | 'left'])[] = [
  ['a', 'alive'],
  ['s', 'suspected'],
  ['f', 'failed'],
  ['l', 'left'],
];

const STEP = 5.6;
const HIGH = 20;
/** The height of the area below the axis, where a minute's failures and leaves are stacked. */
const DEEP = 24;

/** A bar chart of the last hour, with one bar per minute. Joins point upwards; failures and leaves point downwards. */
function Pulse({ known }: { readonly known: Picture }) {
  const { startedAt } = known.agent;
  const height = (count: number): number => Math.min(HIGH, count * 4);
  const bar = (minute: number, y: number, high: number, colour: string) =>
    high > 0 && <rect x={minute * STEP} y={y} width="4" height={high} fill={`var(--${colour})`} />;
  return (
    <figure class="pulse">
      <svg
        width="336"
        height="66"
        role="img"
        aria-label="Members that joined, failed and left in each minute of the last hour"
      >
        <path d="M0 24.5H336" stroke="var(--line)" />
        {known.lastHour().map(({ joined, failed, left }, i) => (
          <>
            {bar(i, 23 - height(joined), height(joined), 'alive-ink')}
            {bar(i, 26, height(failed), 'failed')}
            {bar(i, 26 + height(failed), Math.min(height(left), DEEP - height(failed)), 'left')}
          </>
        ))}
        <text y="64">1 h ago</text>
        {known.at - startedAt < HOUR && <text y="12">known since {clock(startedAt)}</text>}
        <text x="168" y="64" text-anchor="middle">
          joined ↑&#8195;failed, left ↓
        </text>
        <text x="336" y="64" text-anchor="end">
          now
        </text>
      </svg>
    </figure>
  );
}

/**
 * The headline, which says whether the cluster is healthy and whether the members agree. It is in the same place in
 * every view.
 */
export function Headline() {
  // Without a valid token, the page knows nothing about the present.
  const known = wantsToken.value ? undefined : picture.value;
  const counts = known?.members.counts();
  const phrases =
    known && counts
      ? headline({
          ...known.summary,
          counts,
          silentMs: isStale.value ? silentMs.value : 0,
          isAlone: known.members.count === 1,
          leftAgent: known.members.states[known.agent.self] === 'l' ? known.agent.name : undefined,
        })
      : [];
  const text = phrases.map((phrase) => phrase.text).join('');
  useEffect(() => {
    document.title = text ? `${text} hearsay` : 'hearsay';
  }, [text]);
  return (
    <section class="state cols" aria-label="State of the cluster">
      <div>
        <h1 aria-live={isStale.value ? 'off' : 'polite'}>
          {phrases.map(({ text: part, tone }) => (tone ? <span class={tone}>{part}</span> : part))}
          {known === undefined && 'hearsay'}
        </h1>
        <div class="counts">
          {known && isStale.value && (
            <span class="soft">
              {known.agent.name} does not answer this page{trouble.value && `: ${trouble.value.replace(/\.$/, '')}`}.
              Below is what it said at {clock(known.at)}. Trying again.
            </span>
          )}
          {known && counts && !isStale.value && known.members.count > 1 && <CountList known={known} counts={counts} />}
        </div>
      </div>
      {known && known.members.count > PULSE_FROM && <Pulse known={known} />}
    </section>
  );
}

function CountList({ known, counts }: { readonly known: Picture; readonly counts: Counts }) {
  return (
    <>
      {STATES.map(([letter, name]) => (
        <button
          key={letter}
          type="button"
          class={counts[name] === 0 ? 'is-zero' : undefined}
          aria-pressed={only.value === letter}
          title={`Show only members that are ${name}`}
          onClick={() => {
            only.value = only.value === letter ? undefined : letter;
          }}
        >
          <Glyph shape={SHAPE_OF[letter]} />
          <span>
            <b>{num(counts[name])}</b> {name}
          </span>
        </button>
      ))}
      <Asked known={known} />
    </>
  );
}

/** Shows how many members agree on the member list. The agent cannot know that by itself, so it asks them. */
function Asked({ known }: { readonly known: Picture }) {
  const { agreement } = known.summary;
  if (!agreement) return <span class="asked">asking whether everybody agrees …</span>;
  if (agreement.answered === 0) return <span class="asked">agreement not known</span>;
  const { asked, answered, agree, behind } = agreement;
  return (
    <span class="asked">
      <Glyph shape={behind.length > 0 ? 'blocked' : 'answered'} /> {agree} of {asked} asked agree
      {answered < asked && `, ${num(asked - answered)} did not answer`}
    </span>
  );
}
