import { Console } from 'node:console';
import { inspect } from 'node:util';
import type { WarningCode } from '../../core/util/errors.ts';

/**
 * The part of a pino logger that hearsay uses. An object like `console` with these methods also works. It may lack
 * levels: `log` then stands in for `info`, as in NestJS, and warnings with a code become warnings of the process.
 *
 *   info   the cluster started (address, backend, packets, encrypted, label) or stopped; a member joined,
 *          left, failed, stalled or runs again
 *   debug  a member is suspected, a suspicion was refuted, metadata changed
 *   warn   a zone cannot be reached, two nodes claim one name, no seed answered, a clock is wrong, or packets
 *          are dropped for a reason that an operator can fix
 *   error  the same as an 'error' event
 */
export interface Logger {
  /** Logs suspicions and changes of metadata. */
  debug(fields: object, message: string): void;
  /** Logs the start, the stop and changes of the membership. */
  info(fields: object, message: string): void;
  /** Logs problems that an operator can fix (docs/warnings.md). */
  warn(fields: object, message: string): void;
  /** Logs errors, such as the one that ends the cluster. */
  error(fields: object, message: string): void;
}

/** A {@link Logger} that lacks some levels, or has only `log`. */
export type PartialLogger = Partial<Logger> | { log(fields: object, message: string): void };

export type LogLevel = keyof Logger;

export const LOG_LEVELS: readonly LogLevel[] = ['debug', 'info', 'warn', 'error'];

const nothing = (): void => {};

/** The default logger, which does nothing. */
export const silentLogger: Logger = { debug: nothing, info: nothing, warn: nothing, error: nothing };

/**
 * Reports something that the operator must know. Without a logger it becomes a warning of the process (on
 * standard error, unless the application listens for warnings).
 */
export function warn(logger: Logger, code: WarningCode, fields: object, message: string): void {
  if (logger === silentLogger) warnProcess({ code }, message);
  else logger.warn({ code, ...fields }, message);
}

function warnProcess({ code }: { readonly code?: WarningCode }, message: string): void {
  if (code) process.emitWarning(message, { type: 'HearsayWarning', code });
}

function withAllLevels(logger: PartialLogger): Logger {
  if (LOG_LEVELS.every((level) => Reflect.get(logger, level))) return logger as Logger;
  // Each call looks its method up, because a logger may replace them when its level changes.
  const to =
    (name: string, fallback: Logger[LogLevel] = nothing): Logger[LogLevel] =>
    (fields, message) => {
      const method: unknown = Reflect.get(logger, name);
      (typeof method === 'function' ? method : fallback).call(logger, fields, message);
    };
  return { debug: to('debug'), info: to('info', to('log')), warn: to('warn', warnProcess), error: to('error') };
}

/**
 * Returns the logger to use. A `console` is wrapped so that it gets one line of text per entry. Otherwise it would
 * print the fields on many lines, and the message last.
 */
export function readableLogger(logger: PartialLogger | undefined): Logger {
  if (logger === undefined) return silentLogger;
  if (!(logger instanceof Console)) return withAllLevels(logger);
  const line = (level: LogLevel) => (fields: object, message: string) =>
    logger[level](`hearsay: ${message} ${inspect(fields, { breakLength: Number.POSITIVE_INFINITY })}`);
  return { debug: line('debug'), info: line('info'), warn: line('warn'), error: line('error') };
}

/** Warns the operators of this node about something that only they can correct. */
export type Warn = (code: WarningCode, fields: object, message: string) => void;
