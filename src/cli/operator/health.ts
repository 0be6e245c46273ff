import type { Command } from 'commander';
import { AgentRefused } from '../../agent/client.ts';
import { EXIT_FAILED } from '../options.ts';
import { printJson } from '../output/output.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';

export function healthCommand(): Command {
  return clientCommand(
    'health',
    'Checks whether the agent is ready, for container health checks. Exits with 0 when it is, with 1 before that, while it leaves and while the others do not reach it, and with 3 when it does not answer.',
    'HEALTHCHECK CMD hearsay health',
  ).action(async (flags: ClientFlags) => {
    const agent = await connect(flags);
    let answer: string;
    try {
      answer = await agent.text('GET', '/readyz');
    } catch (error) {
      if (!(error instanceof AgentRefused)) throw error;
      answer = error.message;
      process.exitCode = EXIT_FAILED;
    }
    const [state, ...problems] = answer.trimEnd().split('\n');
    if (flags.format === 'json') printJson(problems.length > 0 ? { state, problems } : { state });
    else process.stdout.write(`${answer.trimEnd()}\n`);
  });
}
