import type { Command } from 'commander';
import { coverageOf, NO_REPORT, type ProgramSummary, type ProgramsSummary } from '../../agent/view/program-words.ts';
import type { ProgramReport } from '../../index.ts';
import { alignedRows, complain, printJson, printLines } from '../output/output.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';

export function programsCommand(): Command {
  return clientCommand(
    'programs',
    'Lists the version, the backend and the warnings of each member. Without a name, it asks up to 256 members.',
    'hearsay programs\nhearsay programs web-1',
  )
    .argument('[member]', 'only this member')
    .action(async (name: string | undefined, flags: ClientFlags) => {
      const agent = await connect(flags);
      if (name) {
        const report = await agent.json<ProgramReport | null>(
          'GET',
          `/v1/hearsay/programs/${encodeURIComponent(name)}`,
        );
        show(report ? [{ ...report, name }] : [], report ? [] : [name], flags);
        return;
      }
      const summary = await agent.json<ProgramsSummary>('GET', '/v1/hearsay/programs');
      show(summary.members, summary.silent, flags);
      const coverage = coverageOf(summary);
      if (coverage) complain(coverage, '');
    });
}

function show(members: readonly ProgramSummary[], silent: readonly string[], { format }: ClientFlags): void {
  if (format === 'json') {
    printJson({ members, silent });
    return;
  }
  const rows = members.flatMap(({ name, version, backend, warnings }) => {
    const [first = '', ...more] = warnings.map(
      ({ code, count, message, agoMs }) => `${code} (${count}x, last ${Math.round(agoMs / 1000)} s ago): ${message}`,
    );
    return [[name, version, backend, first], ...more.map((text) => ['', '', '', text])];
  });
  process.stdout.write(alignedRows(rows));
  printLines(silent.map((name) => `${name}  ${NO_REPORT}`));
}
