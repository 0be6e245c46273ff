import type { Command } from 'commander';
import type { AgentStats } from '../../agent/api/stats.ts';
import type { AgentContext } from '../../agent/context.ts';
import { alignedRows, printJson } from '../output/output.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';
import { settingRows } from './config.ts';

interface InfoFlags extends ClientFlags {
  readonly settings?: boolean;
}

interface Self {
  readonly DebugConfig: AgentContext['settings'];
  readonly Stats: AgentStats;
}

export function infoCommand(): Command {
  return clientCommand(
    'info',
    'Describes the agent: where it runs, what it counts, and how healthy it is.',
    'hearsay info\nhearsay info --settings',
  )
    .option('--settings', 'show the settings in use and where each is from, without secrets')
    .action(async (flags: InfoFlags) => {
      const agent = await connect(flags);
      const { Stats, DebugConfig } = await agent.json<Self>('GET', '/v1/agent/self');
      // With --consul-compat, DebugConfig also contains some of Consul's fields. Keep only hearsay's own settings,
      // which are the entries that have a `from` field.
      const settings = Object.fromEntries(Object.entries(DebugConfig).filter(([, { from }]) => from !== undefined));
      if (flags.format === 'json') printJson(flags.settings ? settings : Stats);
      else if (flags.settings) process.stdout.write(settingRows(settings));
      else process.stdout.write(statRows(Stats));
    });
}

function statRows(stats: AgentStats): string {
  return alignedRows(
    Object.entries(stats).flatMap(([section, values]) =>
      Object.entries(values).map(([name, value], i) => [i === 0 ? section : '', name, value]),
    ),
  );
}
