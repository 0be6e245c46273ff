import { useMemo } from 'preact/hooks';
import {
  coverageOf,
  NO_REPORT,
  type ProgramSummary,
  type ProgramsSummary,
  rateText,
} from '../../view/program-words.ts';
import { Part, useAnswer } from '../parts/answer.tsx';
import { Figure, MemberCell, Table } from '../parts/table.tsx';
import { RecentGaps } from '../state/gaps.ts';
import { age, num } from '../text.ts';

const EVERY_MS = 2000;

/** The topics of the cluster, and what each member runs. */
export function ProgramsView() {
  const answer = useAnswer<ProgramsSummary>('programs', () => EVERY_MS);
  return (
    <Part what="The report of the programs" answer={answer}>
      {(summary) => (
        <>
          <Topics summary={summary} />
          <Members summary={summary} />
        </>
      )}
    </Part>
  );
}

function Topics({ summary }: { readonly summary: ProgramsSummary }) {
  const { topics, allTopics } = summary;
  const growing = useMemo(() => new RecentGaps(), []).among(topics, performance.now());
  const most = Math.max(1, ...topics.map(({ perSecond }) => perSecond));
  return (
    <section class="programs">
      <div class="bar">
        <h2>Topics</h2>
        <span class="soft">
          {topics.length > 0 ? `${rateText(allTopics.perSecond)} messages/s in all.` : 'No program uses a topic.'}{' '}
          {coverageOf(summary)}
        </span>
      </div>
      {topics.length > 0 && (
        <table class="stack">
          <thead>
            <tr>
              <th class="long">Topic</th>
              <th class="num">Messages/s</th>
              <th class="wide">Share</th>
              <th class="num">Subscribers</th>
              <th class="num">Sent</th>
              <th class="num" title="Since the programs started, joins included. Orange while the number grows.">
                Gaps
              </th>
            </tr>
          </thead>
          <tbody>
            {topics.map(({ topic, perSecond, subscribers, sent, gaps }) => (
              <tr key={topic}>
                <td class="name whole">
                  <b>{topic}</b>
                </td>
                <Figure text={rateText(perSecond)} unit="messages/s" />
                <td class="wide">
                  <i class="share" style={{ width: `${(100 * perSecond) / most}%` }} />
                </td>
                <Figure text={num(subscribers)} unit="subscribed" />
                <Figure text={num(sent)} unit="sent" />
                <td class={growing.has(topic) ? 'num warn' : 'num'} data-unit={gaps === 1 ? ' gap' : ' gaps'}>
                  {num(gaps)}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}

function Members({ summary: { members, silent } }: { readonly summary: ProgramsSummary }) {
  return (
    <section class="programs">
      <div class="bar">
        <h2>Members</h2>
      </div>
      <Table class="stack" columns={{ Member: 'long', Version: '', Backend: '', Warnings: 'long' }}>
        {[...members]
          .sort((a, b) => b.warnings.length - a.warnings.length)
          .map(({ name, version, backend, warnings }) => (
            <tr key={name}>
              <MemberCell name={name} />
              <td class="name">{version}</td>
              <td class={backend === 'native' ? 'name' : 'name warn'}>{backend}</td>
              {warnings.length > 0 ? (
                <td class="whole">
                  <Warnings warnings={warnings} />
                </td>
              ) : (
                <td class="soft wide">none</td>
              )}
            </tr>
          ))}
        {silent.map((name) => (
          <tr key={name}>
            <MemberCell name={name} />
            <td class="soft" colSpan={3}>
              {NO_REPORT}
            </td>
          </tr>
        ))}
      </Table>
    </section>
  );
}

export function Warnings({ warnings }: Pick<ProgramSummary, 'warnings'>) {
  return (
    <>
      {warnings.map(({ code, count, message, agoMs }) => (
        <p key={code} class="warning">
          <span class="warn">{code}</span>{' '}
          <span class="soft">
            {count > 1 && `${num(count)} times, last `}
            {age(agoMs)} ago
          </span>
          <br />
          {message}
        </p>
      ))}
    </>
  );
}
