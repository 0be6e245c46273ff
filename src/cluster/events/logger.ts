import { Console } from 'node:console';
import { inspect } from 'node:util';
import type { WarningCode } from '../../util/errors.ts';

/**
 * The part of a pino logger that hearsay uses. An object like `console` with these methods also works.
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

export type LogLevel = keyof Logger;

const nothing = (): void => {};

/** The default logger, which does nothing. */
export const silentLogger: Logger = { debug: nothing, info: nothing, warn: nothing, error: nothing };

/**
 * Reports something that the operator must know. Without a logger it becomes a warning of the process (on
 * standard error, unless the application listens for warnings).
 */
export function warn(logger: Logger, code: WarningCode, fields: object, message: string): void {
  if (logger === silentLogger) process.emitWarning(message, { type: 'HearsayWarning', code });
  else logger.warn({ code, ...fields }, message);
}

/**
 * Returns the logger to use. A `console` is wrapped so that it gets one line of text per entry. Otherwise it would
 * print the fields on many lines, and the message last.
 */
export function readableLogger(logger: Logger | undefined): Logger {
  if (logger === undefined) return silentLogger;
  if (!(logger instanceof Console)) return logger;
  const line = (level: LogLevel) => (fields: object, message: string) =>
    logger[level](`hearsay: ${message} ${inspect(fields, { breakLength: Number.POSITIVE_INFINITY })}`);
  return { debug: line('debug'), info: line('info'), warn: line('warn'), error: line('error') };
}
