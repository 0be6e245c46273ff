import { jobCoverageOf, type ProgramsSummary } from '../../view/program-words.ts';
import { num, span } from '../text.ts';

const ROWS_MAX = 100;

/** The jobs of the cluster, by name. On a phone, each name is a line with its figures below it. */
export function Jobs({ summary }: { readonly summary: ProgramsSummary }) {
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
        <table class="stack">
          <thead>
            <tr>
              <th>Name</th>
              {['Waiting', 'Oldest', 'Running', 'Slots', 'Finished', 'Failed', 'Repeated'].map((title) => (
                <th key={title} class="num">
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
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
          </tbody>
        </table>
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
