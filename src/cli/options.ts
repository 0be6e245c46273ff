import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import type { Kind } from '../agent/settings/kinds.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { warn } from './output/output.ts';

/** A parser for commander: an integer from `min` to `max`. */
export function integer(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (!/^\d+$/.test(text.trim()) || value < min || value > max) {
      throw new InvalidArgumentError(`Expected a whole number from ${min} to ${max}.`);
    }
    return value;
  };
}

/** A parser for commander: a share, written as "5%" or "0.05". */
export function ratio(max: number): (text: string) => number {
  return (text) => {
    const match = /^(\d+(?:\.\d+)?|\.\d+)(%?)$/.exec(text);
    const value = match === null ? Number.NaN : Number(match[1]) / (match[2] === '%' ? 100 : 1);
    if (!(value >= 0 && value <= max)) {
      throw new InvalidArgumentError(`Expected a share from 0 to ${max}, as "0.05" or "5%".`);
    }
    return value;
  };
}

/**
 * A parser for commander: a file to write, or "-". It checks that the file is writable, so that a wrong path fails
 * before a long run instead of after it.
 */
export function outputFile(path: string): string {
  if (path === '-') return path;
  const exists = existsSync(path);
  try {
    if (exists && statSync(path).isDirectory()) throw new Error('it is a directory');
    accessSync(exists ? path : dirname(path), constants.W_OK);
  } catch (error) {
    const why = errorMessage(error);
    throw new InvalidArgumentError(`Expected a file that can be written: ${why}.`);
  }
  return path;
}

/** A parser for commander: a flag that may be given several times. */
export function repeated(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text];
}

/** A parser for commander that accepts the values of this kind of setting. */
export function parsedAs<T>(kind: Kind<T>): (text: string, before?: T) => T {
  return (text, before) => {
    try {
      const value = kind.read(text, { source: 'flag', warn });
      return kind.merge && before !== undefined ? kind.merge(before, value) : value;
    } catch {
      throw new InvalidArgumentError(`Expected ${kind.expected}.`);
    }
  };
}

/** A parser for commander: a regular expression that must match the whole text, as in Serf. */
export function pattern(text: string): RegExp {
  try {
    return new RegExp(`^(?:${text})$`);
  } catch (error) {
    throw new InvalidArgumentError(`${(error as Error).message}.`);
  }
}

/** Lets all flags and arguments with fixed choices take them in any letter case. */
export function acceptAnyCase(command: Command): void {
  for (const one of [...command.options, ...command.registeredArguments]) {
    const { argChoices, parseArg } = one;
    if (!argChoices || !parseArg) continue;
    const known = (text: string): string => argChoices.find((choice) => choice === text.trim().toLowerCase()) ?? text;
    one.parseArg = (text, before) => parseArg.call(one, known(text), before) as typeof before;
  }
  for (const inner of command.commands) acceptAnyCase(inner);
}

/** Accepts long flags with one dash, as Consul and Serf write them: `-config-dir` becomes `--config-dir`. */
export function withDoubleDashes(program: Command, words: readonly string[]): string[] {
  let command = program;
  let isValue = false;
  return words.map((word, i) => {
    if (isValue || words.lastIndexOf('--', i) >= 0) {
      isValue = false;
      return word;
    }
    command = command.commands.find((inner) => inner.name() === word) ?? command;
    const [flag] = word.split('=');
    const option = command.options.find(({ long, short }) => [long, short, long?.slice(1)].includes(flag));
    isValue = option?.required === true && flag === word;
    return option && option.long?.slice(1) === flag ? `-${word}` : word;
  });
}

/** Aborts at the first Ctrl-C (or SIGTERM). The second one ends the process at once. */
export function interruptSignal(controller = new AbortController()): AbortSignal {
  for (const name of ['SIGINT', 'SIGTERM'] as const) {
    process.on(name, () => {
      if (controller.signal.aborted) process.exit(130);
      controller.abort();
    });
  }
  return controller.signal;
}

export const EXIT_FAILED = 1;
/** Exit code for wrong arguments. */
export const EXIT_USAGE = 2;
/** Exit code after Ctrl-C: 128 + SIGINT, as in shells. */
export const EXIT_INTERRUPTED = 130;
