// What a report says about its origin: the machine, and the command that repeats the run.
import { availableParallelism, cpus } from 'node:os';
import type { Command } from 'commander';
import { chooseBackend } from '../core/kernels/backend.ts';
import { VERSION } from '../core/util/version.ts';
import { containerLimits } from './container.ts';

/** These options choose where the results go, and affect no figure. */
const OUTPUT_OPTIONS = ['json', 'html', 'cases', 'quiet'];

export function cpuModel(): string {
  return cpus()[0]?.model.trim() ?? 'unknown CPU';
}

/** Such as "AMD EPYC 7763, 64 cores, container of 512 MiB". */
export function hardware({ memoryBytes } = containerLimits()): string {
  const container = memoryBytes === undefined ? '' : `, container of ${Math.round(memoryBytes / 2 ** 20)} MiB`;
  return `${cpuModel()}, ${availableParallelism()} cores${container}`;
}

/** What one types before the name of the command. */
export function programOf(command: Command): string {
  return command.parent?.name() ?? 'hearsay';
}

/**
 * The command that repeats a run, for a POSIX shell. It has the options that were given, and those in `resolved`, whose
 * defaults depend on the machine.
 */
export function commandLine(command: Command, resolved: Readonly<Record<string, unknown>> = {}): string {
  const words = command.options.flatMap((option) => {
    const name = option.attributeName();
    const isGiven = command.getOptionValueSource(name) === 'cli' && !OUTPUT_OPTIONS.includes(name);
    const value: unknown = name in resolved ? resolved[name] : isGiven ? command.getOptionValue(name) : undefined;
    if (value === undefined) return [];
    return option.required ? [option.long as string, textOf(value)] : [option.long as string];
  });
  const separator = command.args.some((word) => word.startsWith('-')) ? ['--'] : [];
  const line = [programOf(command), command.name(), ...[...words, ...separator, ...command.args].map(quoted)].join(' ');
  // The variable also selects the sockets, so a flag --backend does not replace it.
  const backend = process.env['HEARSAY_BACKEND'];
  return backend ? `HEARSAY_BACKEND=${quoted(backend)} ${line}` : line;
}

/** The fields that every JSON report of a run has. */
export interface Provenance {
  readonly commandLine: string;
  readonly version: string;
  readonly backend: string;
  readonly where: string;
}

export function provenanceOf(
  command: Command,
  resolved: Readonly<Record<string, unknown>> = {},
  where = `${hardware()}, Node ${process.version}, ${new Date().toISOString().slice(0, 10)}.`,
): Provenance {
  return {
    commandLine: commandLine(command, resolved),
    version: VERSION,
    backend: (command.getOptionValue('backend') as string | undefined) ?? chooseBackend().name,
    where,
  };
}

/** A parsed value, as its flag takes it. */
function textOf(value: unknown): string {
  // The flags take no exponents.
  if (typeof value === 'number')
    return value.toLocaleString('en-US', { useGrouping: false, maximumFractionDigits: 20 });
  if (typeof value !== 'object' || value === null) return String(value);
  return Object.entries(value)
    .map(([name, one]) => `${name}=${one}`)
    .join(',');
}

function quoted(word: string): string {
  return /^[\w%+,./:@-][\w%+,./:=@-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
