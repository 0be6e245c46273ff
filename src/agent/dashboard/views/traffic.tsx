import { signal } from '@preact/signals';
import type { Traffic } from '../../view/messages.ts';
import { Part, useAnswer } from '../parts/answer.tsx';
import { Table } from '../parts/table.tsx';
import type { Picture } from '../state/picture.ts';
import { age, clock, num, short, size } from '../text.ts';

/** The place in the series under the pointer: all charts show their value there. */
const pointed = signal<number | undefined>(undefined);

interface Line {
  readonly title: string;
  readonly values: readonly number[];
  format(value: number): string;
}

const QUEUES: Readonly<Record<string, string>> = {
  news: 'Membership updates',
  broadcasts: 'Broadcasts',
  events: 'Events for the program',
};

/** A line chart whose y range starts at zero. It has no axes, because its numbers are shown beside it. */
function Chart({ values, most }: { readonly values: readonly number[]; readonly most: number }) {
  const last = Math.max(1, values.length - 1);
  const y = (value = 0): number => 55 - (most > 0 ? (52 * value) / most : 0);
  const at = pointed.value;
  const point = ({ clientX, currentTarget }: PointerEvent): void => {
    const { left, width } = (currentTarget as Element).getBoundingClientRect();
    pointed.value = Math.max(0, Math.min(values.length - 1, Math.round(((clientX - left) / width) * last)));
  };
  const leave = (): void => {
    pointed.value = undefined;
  };
  return (
    <svg
      class="chart"
      viewBox={`0 0 ${last} 56`}
      preserveAspectRatio="none"
      aria-hidden="true"
      onPointerMove={point}
      onPointerLeave={leave}
    >
      <path d={`M0 55.5H${last}`} stroke="var(--line)" />
      <polyline
        points={values.map((value, i) => `${i},${y(value)}`).join(' ')}
        stroke="var(--alive-ink)"
        stroke-width="1.5"
      />
      {at !== undefined && (
        <>
          <path d={`M${at} 0V56`} stroke="var(--soft)" />
          <path d={`M${at} ${y(values[at])}v0`} stroke="var(--alive-ink)" stroke-width="6" stroke-linecap="round" />
        </>
      )}
    </svg>
  );
}

export function TrafficView({ picture: { agent } }: { readonly picture: Picture }) {
  const traffic = useAnswer<Traffic>('traffic', ({ everyMs }) => everyMs);
  const known = traffic.value && sinceStart(traffic.value, agent.startedAt);
  return (
    <>
      <div class="bar">
        <h2 class="name">Traffic of {agent.name}</h2>
        <span class="soft">{known && timeOf(known)}</span>
      </div>
      <Part what="The traffic" answer={{ ...traffic, value: known }}>
        {(value) => (
          <>
            <div class="multi">
              {linesOf(value).map((line) => (
                <LineFigure key={line.title} line={line} />
              ))}
            </div>
            <Queues queues={value.queues} />
            <Drops drops={value.drops} />
          </>
        )}
      </Part>
    </>
  );
}

/** Trims the series to the time since the agent's start, before which nothing was counted. */
function sinceStart(traffic: Traffic, startedAt: number): Traffic {
  const counted = Math.max(1, Math.floor((traffic.endsAt - startedAt) / traffic.everyMs));
  const series = Object.entries(traffic.series).map(([name, values]) => [name, values.slice(-counted)] as const);
  return { ...traffic, series: Object.fromEntries(series) };
}

/** Describes the time under the pointer, or else the whole range that is shown. */
function timeOf({ series, everyMs, endsAt }: Traffic): string {
  const count = Object.values(series)[0]?.length ?? 0;
  const at = pointed.value;
  return at === undefined ? `Last ${age(count * everyMs)}` : `At ${clock(endsAt - (count - 1 - at) * everyMs)}`;
}

/** Converts the series for display: counts become rates per second, and failed pings a share. */
function linesOf({ series, everyMs }: Traffic): readonly Line[] {
  const rate = (name: string): readonly number[] => (series[name] ?? []).map((count) => (count * 1000) / everyMs);
  const perSecond = (value: number): string => `${short(value)}/s`;
  const bytes = (value: number): string => `${size(value)}/s`;
  const probes = series['probes'] ?? [];
  const unanswered = series['unanswered'] ?? [];
  return [
    { title: 'Packets sent', values: rate('packetsSent'), format: perSecond },
    { title: 'Packets received', values: rate('packetsReceived'), format: perSecond },
    {
      title: 'Pings without an answer',
      values: unanswered.map((count, i) => (100 * count) / Math.max(1, probes[i] ?? 0)),
      format: (value) => `${short(value)} %`,
    },
    { title: 'Sent', values: rate('bytesSent'), format: bytes },
    { title: 'Received', values: rate('bytesReceived'), format: bytes },
    { title: 'Members pinged', values: rate('probes'), format: perSecond },
  ];
}

function LineFigure({ line: { title, values, format } }: { readonly line: Line }) {
  const at = pointed.value ?? values.length - 1;
  const most = Math.max(0, ...values);
  return (
    <figure>
      <h3>{title}</h3>
      <div class="bar">
        <span class="big">{values.length > 0 ? format(values[Math.min(at, values.length - 1)] ?? 0) : '–'}</span>
        <span class="soft small push">most {format(most)}</span>
      </div>
      <Chart values={values} most={most} />
    </figure>
  );
}

function Queues({ queues }: Pick<Traffic, 'queues'>) {
  const waiting = Object.entries(queues);
  if (waiting.length === 0) return null;
  return (
    <p class="queues">
      Waiting to be sent:{' '}
      {waiting.map(([name, count], i) => `${i > 0 ? ', ' : ''}${num(count)} ${QUEUES[name]?.toLowerCase() ?? name}`)}.
    </p>
  );
}

/** Lists the dropped packets by reason, each with advice. */
function Drops({ drops }: Pick<Traffic, 'drops'>) {
  const counted = drops.filter(({ count }) => count > 0).sort((a, b) => b.count - a.count);
  return (
    <>
      <div class="bar">
        <h2>Dropped, by reason</h2>
      </div>
      {counted.length === 0 ? (
        <p class="soft">Nothing was dropped since this member started.</p>
      ) : (
        <Table class="stack" columns={{ Reason: '', 'Since the start': 'num', 'What it means': '' }}>
          {counted.map(({ reason, count, advice }) => (
            <tr key={reason}>
              <td>
                <b>{reason}</b>
              </td>
              <td class="num">{num(count)}</td>
              <td class="soft whole">{advice}</td>
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}
