import { type Signal, useSignal } from '@preact/signals';
import type { Line, Network } from '../../view/messages.ts';
import { Part, useAnswer } from '../parts/answer.tsx';
import type { Picture } from '../state/picture.ts';
import { num, short, size, span } from '../text.ts';
import { DistanceMap } from './distance-map.tsx';

/**
 * A pair of zones is highlighted when its round-trip time differs from the usual one by more than both this share and
 * UNUSUAL_MS.
 */
const UNUSUAL = 0.3;
const UNUSUAL_MS = 1;
const SUGGESTED = 20;

export function NetworkView({ picture }: { readonly picture: Picture }) {
  const network = useAnswer<Network>('network', () => 15_000);
  /** Names of two members, as they were typed or chosen on the map. */
  const pair = useSignal<readonly [from: string, to: string]>(['', '']);
  const { names } = picture.members;
  return (
    <Part what="The distances" answer={network}>
      {(value) =>
        value.places.id.length < 2 ? (
          <div class="blank">
            <h2>No distances are known yet</h2>
            <p class="soft">Members estimate them from their probes. That takes a minute or two.</p>
          </div>
        ) : (
          <div class="cols">
            <div>
              <div class="bar">
                <h2>Distance in milliseconds</h2>
              </div>
              <div class="bar">
                <MemberField label="From" names={names} at={0} pair={pair} />
                <MemberField label="to" names={names} at={1} pair={pair} />
              </div>
              <p class="name" aria-live="polite">
                {distance(value, names, pair.value)}
              </p>
              <DistanceMap
                picture={picture}
                places={value.places}
                pair={pair.value.map((name) => names.indexOf(name)).filter((id) => id >= 0)}
                choose={(id) => {
                  const [from, to] = pair.value;
                  pair.value = from && !to ? [from, names[id] ?? ''] : [names[id] ?? '', ''];
                }}
              />
            </div>
            <aside>
              <section>
                <Matrix network={value} />
              </section>
              {value.lines.length > 0 && <Lines lines={value.lines} />}
            </aside>
          </div>
        )
      }
    </Part>
  );
}

interface MemberFieldProps {
  readonly label: string;
  readonly names: readonly string[];
  readonly at: 0 | 1;
  readonly pair: Signal<readonly [string, string]>;
}

/** An input for a member's name, which suggests the first names that match what was typed. */
function MemberField({ label, names, at, pair }: MemberFieldProps) {
  const text = pair.value[at];
  const matching = text === '' ? [] : names.filter((name) => name.includes(text)).slice(0, SUGGESTED);
  return (
    <label class="soft pair">
      {label}{' '}
      <input
        class="search member"
        list={`members-${at}`}
        placeholder="member"
        value={text}
        onInput={({ currentTarget: { value } }) => {
          pair.value = at === 0 ? [value, pair.value[1]] : [pair.value[0], value];
        }}
      />
      <datalist id={`members-${at}`}>
        {matching.map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
    </label>
  );
}

/** Describes the estimated round trip between two members, or says what is missing if one of them is unknown. */
function distance({ places }: Network, names: readonly string[], pair: readonly [string, string]): string {
  if (pair.includes('')) return '';
  const [from = -1, to = -1] = pair.map((name) => places.id.indexOf(names.indexOf(name)));
  if (from < 0 || to < 0) return 'not known';
  const across = (values: readonly number[]): number => (values[from] ?? 0) - (values[to] ?? 0);
  const ms = Math.hypot(across(places.x), across(places.y)) + (places.height[from] ?? 0) + (places.height[to] ?? 0);
  return `${pair.join(' to ')}: about ${short(ms)} ms, estimated`;
}

/**
 * The matrix of round trips between zones. Distant zones are always slow, so each pair is compared with its own past.
 */
function Matrix({ network: { zones, trips, usual } }: { readonly network: Network }) {
  const named = zones.flatMap((zone, i) => (zone ? [[zone, i] as const] : []));
  if (named.length < 2)
    return (
      <>
        <h2>Between zones</h2>
        <p class="soft">
          There are no two zones to compare. <code>hearsay agent --zone NAME</code>, or the option <code>zone</code> of
          a program, puts a member into one.
        </p>
      </>
    );
  const marked: string[] = [];
  const cell = (from: number, to: number) => {
    const [now, before] = [trips[from]?.[to], usual[from]?.[to]];
    if (now === null || now === undefined) return '';
    const text = now < 10 ? short(now) : num(now);
    const isMarked = before && Math.abs(now - before) > Math.max(UNUSUAL_MS, UNUSUAL * before);
    if (!isMarked) return text;
    const change = Math.round((100 * (now - before)) / before);
    marked.push(`${text} is ${num(Math.abs(change))} % ${change > 0 ? 'more' : 'less'} than an hour ago.`);
    return <mark>{text}</mark>;
  };
  const rows = named.map(([zone, from], row) => (
    <tr key={zone}>
      <th scope="row">{zone}</th>
      {named.map(([other, to], column) => (
        <td key={other} class="num">
          {column <= row && cell(from, to)}
        </td>
      ))}
    </tr>
  ));
  return (
    <>
      <h2>Between zones, ms</h2>
      <div class="matrix-box">
        <table class="small matrix">
          <thead>
            <tr>
              <td />
              {named.map(([zone]) => (
                <th key={zone} class="num" scope="col">
                  {zone.split('-').map((part) => (
                    <span key={part}>{part}</span>
                  ))}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>{rows}</tbody>
        </table>
      </div>
      <p class="small soft">{marked.slice(0, 3).join(' ')} A pair is marked when it differs from its own usual time.</p>
    </>
  );
}

/** The links from the agent's zone to the other zones. */
function Lines({ lines }: { readonly lines: readonly Line[] }) {
  return (
    <section>
      <h2>WAN links from here</h2>
      <table class="small">
        {lines.map(({ zone, lagMs, sent, received, sentPerSecond, receivedPerSecond }) => (
          <tr key={zone}>
            <td>{zone}</td>
            <td>{span(lagMs)} behind</td>
            <td class="num">
              {size(sentPerSecond)}/s out, {size(receivedPerSecond)}/s in
              <br />
              {size(sent)} out, {size(received)} in
            </td>
          </tr>
        ))}
      </table>
    </section>
  );
}
