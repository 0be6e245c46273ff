import { Command, Option } from 'commander';
import { type ReadSettings, readSettings } from '../../agent/settings/read.ts';
import { shownSettings } from '../../agent/settings/show.ts';
import { EXIT_FAILED } from '../options.ts';
import { alignedRows, complain, printJson, warn } from '../output/output.ts';
import { many } from '../output/terminal.ts';
import { type AgentFlags, addSettings, sourcesOf } from './agent.ts';

export function configCommand(): Command {
  const check = new Command('check')
    .description('Validates the settings, without starting anything. Takes the flags of `hearsay agent`.')
    .addHelpText('after', '\nExample:\n  hearsay config check /etc/hearsay')
    .action(async (files: readonly string[], flags: AgentFlags) => {
      const { verifiedSettings } = await import('../../agent/settings/verify.ts');
      const settings = verifiedSettings(sourcesOf(flags, files));
      report(settings);
      const { length } = settings.warnings;
      if (settings.problems.length === 0)
        process.stdout.write(
          length === 0 ? 'the settings are valid\n' : `the settings are valid, apart from ${many(length, 'warning')}\n`,
        );
    });
  const show = new Command('show')
    .description(
      'Shows the settings that an agent would have, and where each is from. Takes the flags of `hearsay agent`.',
    )
    .addHelpText('after', '\nExample:\n  hearsay config show /etc/hearsay')
    .addOption(new Option('--format <format>', 'output format').choices(['text', 'json']).default('text'))
    .action((files: readonly string[], flags: AgentFlags) => {
      const settings = readSettings(sourcesOf(flags, files));
      const shown = shownSettings(settings);
      if (flags['format'] === 'json') printJson(shown);
      else process.stdout.write(settingRows(shown));
      report(settings);
    });
  for (const command of [check, show]) addSettings(command.argument('[file...]', 'the same as --config'));
  return new Command('config')
    .description('Checks and shows the settings of the agent.')
    .addCommand(check)
    .addCommand(show);
}

/** Prints what is wrong, and sets the exit code. */
function report({ problems, warnings }: ReadSettings): void {
  for (const warning of warnings) warn(warning);
  for (const problem of problems) complain(problem, '');
  if (problems.length > 0) process.exitCode = EXIT_FAILED;
}

export function settingRows(settings: ReturnType<typeof shownSettings>): string {
  return alignedRows(
    Object.entries(settings).flatMap(([name, { value, from }]) =>
      value === undefined ? [] : [[name, typeof value === 'string' ? value : JSON.stringify(value), from]],
    ),
  );
}
