// For the make targets that take NAME=name.
import { spawnSync } from 'node:child_process';

/** By name: what it does, and its command for bash, to which the arguments are appended. */
export type NamedCommands = Readonly<Record<string, readonly [what: string, command: string]>>;

/** Runs the command that the first argument names. Lists the commands if there is none of that name. */
export function runNamed(target: string, commands: NamedCommands): never {
  const [name = '', ...args] = process.argv.slice(2);
  const command = new Map(Object.entries(commands)).get(name)?.[1];
  if (command !== undefined)
    process.exit(spawnSync('bash', ['-ec', `${command} "$@"`, name, ...args], { stdio: 'inherit' }).status ?? 1);
  const isMistake = name !== '' && name !== 'list';
  const lines = Object.entries(commands).map(([each, [what]]) => `  ${each.padEnd(17)}${what}`);
  if (isMistake) console.error(`make ${target}: expected NAME to be one of these, got ${JSON.stringify(name)}`);
  console[isMistake ? 'error' : 'log'](lines.join('\n'));
  process.exit(isMistake ? 2 : 0);
}
