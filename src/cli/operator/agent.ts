import { Command, Option } from 'commander';
import { variable } from '../../agent/input/text.ts';
import type { SettingsSources } from '../../agent/settings/read.ts';
import { allSettings, flagOf, GROUPS } from '../../agent/settings/table.ts';
import { EXIT_USAGE, repeated } from '../options.ts';
import { complain, warn } from '../output/output.ts';

export interface AgentFlags {
  readonly config?: readonly string[];
  readonly dev?: boolean;
  readonly [setting: string]: unknown;
}

export function agentCommand(version: string): Command {
  const command = new Command('agent')
    .description('Runs a member as a daemon. It serves the other commands and an HTTP API.')
    .addHelpText(
      'after',
      `
Examples:
  hearsay agent                      the first member; a second one on this machine joins it
  hearsay agent --join 10.0.0.1      a member on another machine; all need the same HEARSAY_KEYS
  hearsay agent --config /etc/hearsay
  hearsay agent --dev                three members in one process, for trying things out

Each setting can also be given in a file (--config), and most in the environment:
--log-level is HEARSAY_LOG_LEVEL. SIGHUP reloads them. \`hearsay config show\`
prints the effective values and their sources.`,
    );
  command.option('--dev', 'start three members in this process, for trying things out');
  addSettings(command);
  return command.action(async (flags: AgentFlags) => {
    // Import this lazily, because no other command needs the code of the agent and the library.
    const { verifiedSettings } = await import('../../agent/settings/verify.ts');
    const read = () => verifiedSettings(sourcesOf(flags), false);
    const settings = verifiedSettings(sourcesOf(flags), flags.dev !== true);
    if (settings.problems.length > 0) {
      for (const warning of settings.warnings) warn(warning);
      for (const problem of settings.problems) complain(problem);
      process.exit(EXIT_USAGE);
    }
    const { runAgent } = await import('../../agent/run.ts');
    process.exit(await runAgent({ version, settings, readAgain: read }, flags.dev === true));
  });
}

/** Where the settings come from. `files` are further paths, treated like those of --config. */
export function sourcesOf(flags: AgentFlags, files: readonly string[] = []): SettingsSources {
  const named = flags.config ?? [variable('HEARSAY_CONFIG') ?? []].flat();
  return { flags, env: process.env, files: [...named, ...files] };
}

/** Adds a flag for each setting that can have one. */
export function addSettings(command: Command): void {
  // The two hidden flags are Consul's and Serf's names for --config.
  for (const long of ['--config', '--config-dir', '--config-file']) {
    const help = 'file or directory with settings; may be given several times; also HEARSAY_CONFIG';
    const option = new Option(`${long} <path>`, help).argParser(repeated).hideHelp(long !== '--config');
    option.attributeName = () => 'config';
    command.addOption(option.helpGroup('Settings:'));
  }
  for (const [name, { kind, group, help, flag, default: value, otherwise }] of allSettings()) {
    const long = flagOf(name);
    if (long === undefined) continue;
    const without =
      otherwise ?? (value === false || value === undefined ? undefined : (kind.toText?.(value) ?? String(value)));
    const option = new Option(`${long} ${flag}`.trim(), without === undefined ? help : `${help} (default: ${without})`);
    if (kind.merge) option.argParser(repeated);
    option.attributeName = () => name;
    // The choices are set only for the help text and for shell completion. Values are validated later, together with
    // the settings from files and the environment.
    if (kind.choices) option.argChoices = kind.choices as string[];
    command.addOption(option.helpGroup(`${GROUPS[group]}:`));
  }
}
