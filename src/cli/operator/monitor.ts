import { type Command, Option } from 'commander';
import { type LogLine, readableLine } from '../../agent/log.ts';
import { printJsonText, printLines } from '../output/output.ts';
import { type ClientFlags, clientCommand, connect, untilInterrupted } from './client-command.ts';

interface MonitorFlags extends ClientFlags {
  readonly logLevel: string;
}

export function monitorCommand(): Command {
  return clientCommand(
    'monitor',
    'Shows the log of the agent: its latest lines, then each new one until Ctrl-C. It may show more than the agent itself prints.',
    'hearsay monitor --log-level debug',
  )
    .addOption(
      new Option('-l, --log-level <level>', 'minimum log level')
        .choices(['debug', 'info', 'warn', 'error'])
        .default('info'),
    )
    .action(async (flags: MonitorFlags) => {
      const agent = await connect(flags);
      const query = { loglevel: flags.logLevel, logjson: 'true' };
      for await (const line of agent.lines('GET', '/v1/agent/monitor', { query, signal: untilInterrupted() })) {
        if (flags.format === 'json') printJsonText(line);
        else printLines([readableLine(JSON.parse(line) as LogLine)]);
      }
    });
}
