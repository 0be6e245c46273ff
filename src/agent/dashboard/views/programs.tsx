import { useMemo } from 'preact/hooks';
import {
  coverageOf,
  NO_REPORT,
  type ProgramSummary,
  type ProgramsSummary,
  rateText,
} from '../../view/program-words.ts';
import { Part, useAnswer } from '../parts/answer.tsx';
import { RecentGaps } from '../state/gaps.ts';
import { formatRoute } from '../state/route.ts';
import { age, num } from '../text.ts';
import { Jobs } from './jobs.tsx';

const EVERY_MS = 2000;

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
      <table>
        <thead>
          <tr>
            <th>Member</th>
            <th>Version</th>
            <th>Backend</th>
            <th class="long">Warnings</th>
          </tr>
        </thead>
        <tbody>
          {[...members]
            .sort((a, b) => b.warnings.length - a.warnings.length)
            .map(({ name, version, backend, warnings }) => (
              <tr key={name}>
                <Name name={name} />
                <td class="cut">{version}</td>
                <td class={backend === 'native' ? 'cut' : 'cut warn'}>{backend}</td>
                <td>{warnings.length > 0 ? <Warnings warnings={warnings} /> : <span class="soft">none</span>}</td>
              </tr>
            ))}
          {silent.map((name) => (
            <tr key={name}>
              <Name name={name} />
              <td class="soft cut" colSpan={3}>
                {NO_REPORT}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

function Name({ name }: { readonly name: string }) {
  return (
    <td class="name">
      <a class="link" href={formatRoute({ view: 'members', item: name })}>
        <b>{name}</b>
      </a>
    </td>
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
