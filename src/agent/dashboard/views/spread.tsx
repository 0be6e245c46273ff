import { signal, useSignal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import type { Spread } from '../../view/messages.ts';
import { Field } from '../field/field.tsx';
import type { Block } from '../field/layout.ts';
import { orderMembers } from '../field/order.ts';
import { useAnswer } from '../parts/answer.tsx';
import { Picks } from '../parts/picks.tsx';
import { palette } from '../scheme.ts';
import { ask } from '../state/agent.ts';
import type { Picture } from '../state/picture.ts';
import { formatRoute } from '../state/route.ts';
import { go } from '../state/shell.ts';
import { errorMessage, num, span } from '../text.ts';
import { FEW } from './member-table.tsx';
import { classesAt, heardAt, knownBy, NOT_ASKED, NOT_YET, type Wave, waveOf } from './wave.ts';

const KIND_TITLES = { rumor: 'A test rumor', broadcast: 'The last broadcast', failed: 'The last failure' } as const;
const NONE: Readonly<Record<keyof typeof KIND_TITLES, string>> = {
  rumor: 'No test rumor was sent yet.',
  broadcast: 'No program has sent a broadcast without a topic since this member started. Topics are under Programs.',
  failed: 'Nobody has failed since this member started.',
};
/** The animation of the spread (the wave) plays this many times slower than real time, so that it is visible. */
const SLOWER = 2.5;
/** The polling interval until all answers have arrived, ms. */
const POLL_MS = 500;

const spreadKind = signal<keyof typeof KIND_TITLES>('rumor');
/** A moment of the wave, ms after the first member heard; Infinity: its end. */
const moment = signal(Number.POSITIVE_INFINITY);
const isStill = matchMedia('(prefers-reduced-motion: reduce)').matches;

interface ArrivalsProps {
  readonly picture: Picture;
  readonly wave: Wave | undefined;
  readonly moment: number;
}

const WIDTH = 336;
const HIGH = 180;
const POINTS_MAX = 160;

interface CurveProps {
  readonly spread: Spread;
  readonly wave: Wave;
  readonly moment: number;
  readonly title: string;
  move(moment: number): void;
}

/**
 * Plots the share of the members that have the update, over time. The curve, the colours and the slider share one time
 * axis.
 */
function Curve({ spread, wave, moment, title, move }: CurveProps) {
  const { times, lastMs } = wave;
  const until = lastMs * 1.1;
  const x = (ms: number): string => ((Math.min(ms, until) / until) * WIDTH).toFixed(1);
  const y = (share: number): string => (24 + HIGH * (1 - share)).toFixed(1);
  const heard = heardAt(wave, moment);
  const step = Math.ceil(times.length / POINTS_MAX);
  const points = times
    .slice(0, heard)
    .flatMap((ms, i) => (i % step === 0 || i === heard - 1 ? [`${x(ms)} ${y((i + 1) / times.length)}`] : []));
  const isAll = heard === times.length;
  const everybody = spread.arrivals.length === spread.asked ? 'Everybody' : 'All that answered';
  return (
    <>
      <h2>
        {isAll
          ? `${everybody} knew after ${span(lastMs)}`
          : `${num((heard / times.length) * 100)} % know after ${span(moment)}`}
      </h2>
      <p class="small soft">{title}</p>
      <svg
        class="curve"
        viewBox={`0 0 ${WIDTH} ${HIGH + 34}`}
        role="img"
        aria-label="Share of the members that know, over time"
      >
        {[0, 0.5, 1].map((share) => (
          <g key={share}>
            <path d={`M0 ${y(share)}H${WIDTH}`} stroke="var(--line)" />
            <text y={24 + HIGH * (1 - share) - 4}>{share * 100} %</text>
          </g>
        ))}
        <path
          class="expected"
          d={`M${spread.expected.flatMap(([ms, share]) => (ms <= until ? [`${x(ms)} ${y(share)}`] : [])).join('L') || '0 0'}`}
        />
        {points.length > 0 && <path class="measured" d={`M${points.join('L')}`} />}
        {[1, 2, 3, 4, 5].map((one) => (
          <rect
            key={one}
            x={x((lastMs * (one - 1)) / 5)}
            y={HIGH + 28}
            width={Math.max(1, Number(x(lastMs / 5)) - 1)}
            height="6"
            fill={`var(--q${6 - one})`}
          />
        ))}
      </svg>
      <input
        type="range"
        min="0"
        max="1"
        step="0.005"
        aria-label="Moment"
        aria-valuetext={span(Math.min(moment, until))}
        value={Math.min(1, moment / until)}
        onInput={({ currentTarget }) => move(Number(currentTarget.value) * until)}
      />
    </>
  );
}

/**
 * Shows when each member received the update, on a shared time axis. It is used for clusters that are small enough to
 * list every name.
 */
function Arrivals({ picture: { members }, wave, moment }: ArrivalsProps) {
  const classes = wave && classesAt(wave, moment);
  const ids = orderMembers(members)
    .groups.flatMap((group) => group.ids)
    .filter((id) => members.isUp(id) || members.states[id] === 's' || (wave?.after[id] ?? -1) >= 0);
  return (
    <table class="few stack">
      <thead>
        <tr>
          <th>Member</th>
          <th class="num">Heard it after</th>
          <th class="wide arrival">
            <span class="hidden">The same as a picture</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {ids.map((id) => {
          const ms = wave?.after[id] ?? -1;
          const heard = classes?.[id] ?? NOT_YET;
          const isKnown = heard !== NOT_YET && heard !== NOT_ASKED;
          return (
            <tr key={id}>
              <td class="name">
                <a class="link" href={formatRoute({ view: 'members', item: members.names[id] ?? '' })}>
                  {members.names[id]}
                </a>
              </td>
              <td class="num">{isKnown ? span(ms) : wave && heard === NOT_ASKED ? 'no answer' : ''}</td>
              <td class="wide">
                <svg width="100%" height="24" aria-hidden="true">
                  <path d="M0 12H2000" stroke="var(--line)" />
                  {isKnown && wave && (
                    <rect x={`${(ms / wave.lastMs) * 97}%`} y="7" width="10" height="10" fill="var(--alive-ink)" />
                  )}
                </svg>
              </td>
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}

/** Shows when each member received the update. */
export function SpreadView({ picture }: { readonly picture: Picture }) {
  const { members } = picture;
  const { alive } = members.counts();
  const answer = useAnswer<Spread | null>(`spread?news=${spreadKind.value}`, (value) =>
    value?.isComplete === false ? POLL_MS : 0,
  );
  const spread = answer.value ?? undefined;
  const wave = useMemo(() => spread && waveOf(spread, members.count), [spread, members.count]);
  /**
   * The start time of the update that was shown when the user sent a test rumor, or 0 if there was none. It lets us
   * tell the new rumor from the old one. It is -1 while no test rumor is awaited.
   */
  const before = useSignal(-1);
  const refusal = useSignal('');

  // A new wave plays once all its answers are there.
  const isNew = spread?.isComplete === true && before.value >= 0 && spread.startedAt !== before.value;
  useEffect(() => {
    if (!isNew || !wave) return;
    before.value = -1;
    if (!isStill) play(wave);
  }, [isNew, wave]);
  useEffect(() => stop, []);

  const send = async (): Promise<void> => {
    refusal.value = '';
    before.value = spreadKind.value === 'rumor' ? (spread?.startedAt ?? 0) : 0;
    try {
      await ask('spread', { method: 'POST' });
      spreadKind.value = 'rumor';
      answer.again();
    } catch (error) {
      before.value = -1;
      refusal.value = errorMessage(error);
    }
  };
  const isWaiting = before.value >= 0 || spread?.isComplete === false;
  return (
    <div class="cols">
      <div>
        <div class="bar">
          <Picks
            label="Which update"
            options={KIND_TITLES}
            chosen={spreadKind.value}
            choose={(next) => {
              spreadKind.value = next;
              stop();
              moment.value = Number.POSITIVE_INFINITY;
            }}
          />
          {members.count > FEW && <Legend hasUnknown={wave !== undefined && wave.times.length < alive} />}
        </div>
        {members.count <= FEW ? (
          <Arrivals picture={picture} wave={wave} moment={moment.value} />
        ) : (
          <Field
            picture={picture}
            colouring={colouring(wave, members.count)}
            isPlain
            chosen={-1}
            describe={(id) => describe(wave, id)}
            {...(wave && { note: (block: Block) => shareOf(wave, block, members.zones) })}
            choose={(id) => id >= 0 && go('members', members.names[id])}
          />
        )}
      </div>
      <aside>
        <section>
          {spread && wave && wave.times.length > 0 && (
            <>
              <Curve
                spread={spread}
                wave={wave}
                moment={moment.value}
                title={titleOf(spread)}
                move={(to) => {
                  stop();
                  moment.value = to;
                }}
              />
              <Facts wave={wave} isAll={wave.times.length >= alive} isGossip={spread.news !== 'broadcast'} />
            </>
          )}
          {answer.value === null && <p>{NONE[spreadKind.value]}</p>}
          {answer.trouble && <p class="warn">The request failed: {answer.trouble} Trying again in 5 s.</p>}
          {isWaiting && <p class="soft">Asking the members when they heard it …</p>}
        </section>
        <section>
          <button type="button" class="action" onClick={send} disabled={isWaiting}>
            Send a test rumor
          </button>
          <p class="small soft">Each member answers once. No program hears of it.</p>
          {refusal.value && <p class="warn">{refusal.value}</p>}
        </section>
      </aside>
    </div>
  );
}

let frame = 0;

function stop(): void {
  cancelAnimationFrame(frame);
}

/** Lets the wave run from its beginning. */
function play({ lastMs }: Wave): void {
  stop();
  const startedAt = performance.now();
  const next = (): void => {
    const at = (performance.now() - startedAt) / SLOWER;
    moment.value = at < lastMs ? at : Number.POSITIVE_INFINITY;
    if (at < lastMs) frame = requestAnimationFrame(next);
  };
  next();
}

function colouring(wave: Wave | undefined, count: number) {
  const { none, q1, q2, q3, q4, q5, left } = palette.value;
  return {
    classes: wave ? classesAt(wave, moment.value) : new Uint8Array(count),
    colours: [none, q5, q4, q3, q2, q1, left],
    dots: NOT_ASKED,
  };
}

function describe(wave: Wave | undefined, id: number): string {
  const ms = wave?.after[id] ?? -1;
  if (ms < 0) return 'has not said when it heard it';
  return ms <= moment.value ? `heard it after ${span(ms)}` : 'has not heard it yet';
}

/** How many members of a zone have the update, out of those that answered. */
function shareOf({ after }: Wave, { group }: Block, zones: readonly string[]): string {
  let [answered, heard] = [0, 0];
  after.forEach((ms, id) => {
    if (ms < 0 || zones[id] !== group.zone) return;
    answered++;
    if (ms <= moment.value) heard++;
  });
  return answered === 0 ? 'not asked' : `${Math.floor((heard / answered) * 100)} %`;
}

function titleOf({ news: kind, about: subject }: Spread): string {
  if (kind === 'rumor') return `A test rumor, sent by ${subject}`;
  return kind === 'broadcast' ? `A broadcast, sent by ${subject}` : `${subject} ${kind}`;
}

interface FactsProps {
  readonly wave: Wave;
  readonly isAll: boolean;
  readonly isGossip: boolean;
}

function Facts({ wave, isAll, isGossip }: FactsProps) {
  return (
    <>
      <p class="small soft">
        ━ measured at {isAll ? 'all' : num(wave.times.length)} members&#8195;┈{' '}
        {isGossip ? 'expected from theory' : 'what gossip would need'}
      </p>
      <dl class="facts">
        <dt>Half knew after</dt>
        <dd>{span(knownBy(wave, 0.5))}</dd>
        <dt>99 % after</dt>
        <dd>{span(knownBy(wave, 0.99))}</dd>
        <dt>All after</dt>
        <dd>{span(wave.lastMs)}</dd>
      </dl>
    </>
  );
}

function Legend({ hasUnknown }: { readonly hasUnknown: boolean }) {
  return (
    <div class="legend">
      <span>
        heard early
        {[5, 4, 3, 2, 1].map((one) => (
          <i key={one} style={{ background: `var(--q${one})` }} />
        ))}
        late
      </span>
      <span>
        <i style={{ background: 'var(--none)' }} />
        not yet
      </span>
      {hasUnknown && <span>· not asked, or no answer</span>}
    </div>
  );
}
