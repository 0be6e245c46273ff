import { jobCoverageOf, type ProgramsSummary } from '../../view/program-words.ts';
import { Part, useAnswer } from '../parts/answer.tsx';
import { Figure, Table } from '../parts/table.tsx';
import { num, span } from '../text.ts';

const EVERY_MS = 2000;
const ROWS_MAX = 100;

export function JobsView() {
  const answer = useAnswer<ProgramsSummary>('programs', () => EVERY_MS);
  return (
    <Part what="The report of the jobs" answer={answer}>
      {(summary) => <Jobs summary={summary} />}
    </Part>
  );
}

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
