import { useMemo } from 'preact/hooks';
import {
  coverageOf,
  jobCoverageOf,
  NO_REPORT,
  type ProgramSummary,
  type ProgramsSummary,
  rateText,
} from '../../view/program-words.ts';
import { Part, useAnswer } from '../parts/answer.tsx';
import { MemberCell, Table } from '../parts/table.tsx';
import { RecentGaps } from '../state/gaps.ts';
import { age, num, span } from '../text.ts';

const EVERY_MS = 2000;

const ROWS_MAX = 100;

/** The jobs of the cluster, by name. On a phone, each name is a line with its figures below it. */
function Jobs({ summary }: { readonly summary: ProgramsSummary }) {
  const { jobs = [] } = summary;
  const coverage = jobCoverageOf(summary);
  return (
    <section class="programs jobs">
      <div class="bar">
        <h2>Jobs</h2>
        <span class="soft">
          {jobs.length > 0 ? 'Totals since the living senders started.' : 'No member reports jobs.'}{' '}
          {jobs.length > ROWS_MAX && `The first ${ROWS_MAX} of ${num(jobs.length)} names.`} {coverage}
        </span>
      </div>
      {jobs.length > 0 && (
        <Table
          class="stack"
          columns={{
            Name: '',
            Waiting: 'num',
            Oldest: 'num',
            Running: 'num',
            Slots: 'num',
            Finished: 'num',
            Failed: 'num',
            Repeated: 'num',
          }}
        >
          {jobs.slice(0, ROWS_MAX).map((one) => (
            <tr key={one.name}>
              <td class="name whole" title={one.name}>
                <b>{one.name}</b>
              </td>
              <Figure text={num(one.waiting)} unit="waiting" />
              {one.waiting > 0 ? (
                <Figure text={span(one.oldestWaitingMs)} unit="for the oldest" />
              ) : (
                <td class="wide" />
              )}
              <Figure text={num(one.running)} unit="running" />
              <Figure
                text={num(one.slots)}
                unit={one.slots === 1 ? 'slot' : 'slots'}
                isBad={one.waiting > 0 && one.slots === 0 && !coverage}
              />
              <Figure text={num(one.finished)} unit="finished" />
              <Figure text={num(one.failed)} unit="failed" />
              <Figure text={num(one.repeated)} unit="repeated" />
            </tr>
          ))}
        </Table>
      )}
    </section>
  );
}

function Figure({ text, unit, isBad }: { readonly text: string; readonly unit: string; readonly isBad?: boolean }) {
  return (
    <td class={isBad ? 'num bad' : 'num'} data-unit={` ${unit}`}>
      {text}
    </td>
  );
}

/** The topics and jobs of the cluster, and what each member runs. */
export function ProgramsView() {
  const answer = useAnswer<ProgramsSummary>('programs', () => EVERY_MS);
  return (
    <Part what="The report of the programs" answer={answer}>
      {(summary) => (
        <>
          <Topics summary={summary} />
          <Jobs summary={summary} />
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
        <table>
          <thead>
            <tr>
              <th class="long">Topic</th>
              <th class="num">Messages/s</th>
              <th class="wide">Share</th>
              <th class="num">Subscribers</th>
              <th class="num wide">Sent</th>
              <th class="num" title="Since the programs started, joins included. Orange while the number grows.">
                Gaps
              </th>
            </tr>
          </thead>
          <tbody>
            {topics.map(({ topic, perSecond, subscribers, sent, gaps }) => (
              <tr key={topic}>
                <td class="name">
                  <b>{topic}</b>
                </td>
                <td class="num">{rateText(perSecond)}</td>
                <td class="wide">
                  <i class="share" style={{ width: `${(100 * perSecond) / most}%` }} />
                </td>
                <td class="num">{num(subscribers)}</td>
                <td class="num wide">{num(sent)}</td>
                <td class={growing.has(topic) ? 'num warn' : 'num'}>{num(gaps)}</td>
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
      <Table columns={{ Member: '', Version: '', Backend: '', Warnings: 'long' }}>
        {[...members]
          .sort((a, b) => b.warnings.length - a.warnings.length)
          .map(({ name, version, backend, warnings }) => (
            <tr key={name}>
              <MemberCell name={name} />
              <td class="cut">{version}</td>
              <td class={backend === 'native' ? 'cut' : 'cut warn'}>{backend}</td>
              <td>{warnings.length > 0 ? <Warnings warnings={warnings} /> : <span class="soft">none</span>}</td>
            </tr>
          ))}
        {silent.map((name) => (
          <tr key={name}>
            <MemberCell name={name} />
            <td class="soft cut" colSpan={3}>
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
