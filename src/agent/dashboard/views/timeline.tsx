import type { Suspicion, SuspicionStep } from '../../view/messages.ts';
import { Account } from '../parts/account.tsx';
import { Opened } from '../parts/opened.tsx';
import { accountOf, endOf, reporter } from '../parts/words.ts';
import { now } from '../state/live.ts';
import type { Picture } from '../state/picture.ts';
import { route } from '../state/shell.ts';
import { many, shortened, span } from '../text.ts';

/** Failures in one zone that are this close in time probably have a common cause, ms. */
const TOGETHER_MS = 5000;
/** The height of the chart of the time left, and the height of one member's lane. */
const HIGH = 120;
const LANE = 36;
const OBSERVERS_MAX = 8;
/** Shorter timelines, as with the fast profile, are shown in milliseconds. */
const FAST_MS = 2000;

interface TimelineProps {
  readonly picture: Picture;
  readonly timeline: Suspicion;
  readonly all: readonly Suspicion[];
  readonly width: number;
}

const STEPS = [1, 2, 5];

/** Axis ticks at round values from 0 to `end`, at most `most` of them: 0, 5, 10 or 0, 200, 400. */
function ticks(end: number, most: number): readonly number[] {
  const power = 10 ** Math.floor(Math.log10(end / most));
  const step = (STEPS.find((times) => times * power * most >= end) ?? 10) * power;
  return Array.from({ length: Math.floor(end / step) + 1 }, (_, i) => i * step);
}

export function Timeline(props: TimelineProps) {
  const { name, startedAt } = props.timeline;
  const isLatest = !props.all.some((one) => one.name === name && one.startedAt > startedAt);
  return (
    <Account suspicion={props.timeline} isLatest={isLatest}>
      {(timeline) => <TimelineText {...props} timeline={timeline} />}
    </Account>
  );
}

/** A sentence, a picture of the time that was left to answer, and the steps. */
function TimelineText({ picture, timeline, all, width }: TimelineProps) {
  const { name, outcome } = timeline;
  const { zones } = picture.members;
  const zone = zones[timeline.id];
  const others = new Set(
    all
      .filter(
        (one) =>
          one.id !== timeline.id &&
          one.outcome === 'failed' &&
          zones[one.id] === zone &&
          Math.abs(endOf(one) - endOf(timeline)) < TOGETHER_MS,
      )
      .map(({ id }) => id),
  );
  const title = {
    failed: `Why was ${name} declared dead?`,
    waiting: `${name} does not answer`,
    answered: `Why was ${name} suspected?`,
    left: `Why was ${name} suspected?`,
  }[outcome];
  return (
    <>
      <Opened item={route.value.item}>{title}</Opened>
      <p class="reason">
        {accountOf(timeline, now.value)}
        {outcome === 'failed' && others.size > 0 && (
          <b>
            {' '}
            {many(others.size, 'other member')}
            {zone && ` of ${zone}`} failed with it: look for what they share.
          </b>
        )}
      </p>
      {timeline.hasCrashed ? <Crash timeline={timeline} /> : <Silence timeline={timeline} width={width} />}
    </>
  );
}

/** A crash has no countdown, and the times of its steps are not recorded. */
function Crash({ timeline }: { readonly timeline: Suspicion }) {
  const by = timeline.steps.at(-1)?.by || 'Another member';
  return (
    <ol class="steps">
      <li>
        <span class="soft">1</span>
        <span>
          Its connection to {by} <b>closed</b>.
        </span>
      </li>
      <li>
        <span class="soft">2</span>
        <span>
          Its host <b>refused</b> new connections, and it answered no ping.
        </span>
      </li>
      <li>
        <span class="soft">3</span>
        <span>
          <b class="bad">Declared dead</b> by {by}, without a wait.
        </span>
      </li>
    </ol>
  );
}

function Silence({ timeline, width }: { readonly timeline: Suspicion; readonly width: number }) {
  const isFast = (timeline.steps.at(-1)?.afterMs ?? 0) < FAST_MS;
  return (
    <>
      {timeline.longestMs > 0 && <TimeLeft timeline={timeline} width={width} />}
      <ol class="steps">
        {timeline.steps.map((step) => (
          <li key={`${step.afterMs}${step.kind}${step.by}`}>
            <span class="soft">{isFast ? `${step.afterMs} ms` : `${(step.afterMs / 1000).toFixed(1)} s`}</span>
            <span>
              <Step step={step} isHearsay={reporter(timeline) !== undefined} />
            </span>
          </li>
        ))}
      </ol>
    </>
  );
}

function Step({ step, isHearsay }: { readonly step: SuspicionStep; readonly isHearsay: boolean }) {
  const { kind, by, leftMs } = step;
  const who = by || 'Another member';
  switch (kind) {
    case 'unanswered':
    case 'suspected':
      return (
        <>
          {who} probed it repeatedly and got no answer. <b>Suspected.</b> It has {span(leftMs)} to answer.
        </>
      );
    case 'confirmed':
      return (
        <>
          {who} got no answer either. {span(leftMs)} left.
        </>
      );
    case 'answered':
      return (
        <>
          <b>It answered</b> that it is alive. The suspicion ended.
        </>
      );
    case 'left':
      return <b>It had left.</b>;
    default:
      return (
        <>
          <b class="bad">{isHearsay ? 'Reported dead' : 'Declared dead'}</b>
          {by ? ` by ${by}.` : '.'}
        </>
      );
  }
}

/**
 * Charts the time that the suspect had left to refute. It runs down steadily, drops whenever another member confirms
 * the suspicion, and ends at zero or at the refutation.
 */
function TimeLeft({ timeline, width }: { readonly timeline: Suspicion; readonly width: number }) {
  const { name, outcome, startedAt, steps, longestMs } = timeline;
  const isWaiting = outcome === 'waiting';
  const last = steps.at(-1)?.afterMs ?? 0;
  const end = isWaiting ? Math.max(last, now.value - startedAt) : last;
  const shown = Math.max(end * 1.06, longestMs / 8);
  const gutter = Math.min(168, width * 0.4);
  const isWide = width > 500;
  // Also show a little of the time before the suspicion, in which the probes went unanswered.
  const before = shown * 0.06;
  const x = (ms: number): number => Math.round(gutter + ((ms + before) / (shown + before)) * (width - gutter - 8));
  const y = (leftMs: number): number => Math.round(14 + HIGH * (1 - leftMs / longestMs));
  const lane = (i: number): number => HIGH + 56 + i * LANE;
  const seen = steps.filter(({ kind }) => kind === 'unanswered' || kind === 'suspected' || kind === 'confirmed');
  const observers = seen.slice(0, OBSERVERS_MAX);
  const corners = seen.flatMap(({ afterMs, leftMs }, i) => {
    const to = seen[i + 1]?.afterMs ?? end;
    return [`${x(afterMs)} ${y(leftMs)}`, `${x(to)} ${y(Math.max(0, leftMs - (to - afterMs)))}`];
  });
  const bottom = lane(observers.length) + 16;
  return (
    <svg width={width} height={bottom + 24} role="img" aria-label="Time left to answer. The list below says the same.">
      {ticks(shown, isWide ? 7 : 3).map((ms) => (
        <g key={ms}>
          <path d={`M${x(ms)} 14V${bottom}`} stroke="var(--line)" />
          <text x={x(ms)} y={bottom + 18} text-anchor="middle">
            {shown < FAST_MS ? `${ms} ms` : `${ms / 1000} s`}
          </text>
        </g>
      ))}
      <text y="18" class="ink">
        Time left to answer
      </text>
      {isWide && (
        <>
          <text y="34">less with each member</text>
          <text y="50">that gets no answer</text>
        </>
      )}
      <path d={`M${corners.join('L')}V${y(0)}H${x(0)}Z`} class="left-area" />
      <path d={`M${corners.join('L')}`} class="left-line" />
      <path d={`M${gutter} ${y(0)}H${width}`} stroke="var(--soft)" />
      {seen.map(({ afterMs, leftMs }) => (
        <text key={afterMs} x={x(afterMs) + 6} y={y(leftMs) - 6}>
          {span(leftMs)}
        </text>
      ))}
      <text y={lane(0) - 11} class="ink">
        {shortened(name, width / 7.5)}
      </text>
      <path d={`M${gutter} ${lane(0)}H${x(end)}`} class="was-silent" />
      {outcome === 'failed' && <path d={`M${x(end) - 5} ${lane(0) - 5}l10 10m0-10l-10 10`} class="mark-failed" />}
      {outcome === 'answered' && <path d={`M${x(end)} ${lane(0)}H${width - 8}`} class="was-alive" />}
      {observers.map(({ by, afterMs }, i) => (
        <g key={`${by}${afterMs}`}>
          <text y={lane(i + 1) - 11} class="ink">
            {shortened(by, width / 7.5)}
          </text>
          <circle cx={x(afterMs)} cy={lane(i + 1)} r="4" class="no-answer" />
          <text x={x(afterMs) + 12} y={lane(i + 1) + 4}>
            no answer
          </text>
        </g>
      ))}
    </svg>
  );
}
