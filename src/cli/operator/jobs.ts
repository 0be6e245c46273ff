import type { Command } from 'commander';
import { jobCoverageOf, type ProgramsSummary } from '../../agent/view/program-words.ts';
import { alignedRows, complain, printJson, printLines } from '../output/output.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';

const HEADER = ['name', 'waiting', 'oldest', 'running', 'slots', 'finished', 'failed', 'repeated'];

export function jobsCommand(): Command {
  return clientCommand(
    'jobs',
    'Lists the jobs of the cluster by name: how many wait and for how long, how many run, and the slots of the workers.\nFinished, failed and repeated jobs are counted by the living senders, since their start.',
    'hearsay jobs\nhearsay jobs invoices',
  )
    .argument('[name]', 'only the jobs of this name')
    .action(async (name: string | undefined, flags: ClientFlags) => {
      const agent = await connect(flags);
      const summary = await agent.json<ProgramsSummary>('GET', '/v1/hearsay/programs');
      const jobs = (summary.jobs ?? []).filter((one) => name === undefined || one.name === name);
      const rows = jobs.map((one) => [
        one.name,
        String(one.waiting),
        one.waiting > 0 ? `${(one.oldestWaitingMs / 1000).toFixed(1)} s` : '-',
        ...[one.running, one.slots, one.finished, one.failed, one.repeated].map(String),
      ]);
      if (flags.format === 'json') printJson(jobs);
      else if (rows.length > 0) process.stdout.write(alignedRows([HEADER, ...rows]));
      else printLines([`no member reports jobs${name === undefined ? '' : ` named ${JSON.stringify(name)}`}`]);
      const coverage = jobCoverageOf(summary);
      if (coverage) complain(coverage, '');
    });
}
