import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { AS_IS, BOOLEAN, MS, type Resolved } from '../../../core/util/options.ts';
import type { LeaveOptions } from '../../bridge/abort.ts';
import { booleanArgument, msArgument, optionsArgument } from '../../input/arguments.ts';
import { hasMethods } from '../../input/checks.ts';
import { invalidValue } from '../../input/describe.ts';

/** The default `timeoutMs` of leave(). */
export const LEAVE_MS = 5000;

/**
 * Something to close: a function, which is awaited, or a server. A server's close() calls back, returns a
 * promise, or is synchronous and has no parameter.
 */
export type Closable = (() => unknown) | { close(done: (error?: Error) => void): unknown };

/** Options of `cluster.shutdown()`. */
export interface ShutdownOptions extends Pick<LeaveOptions, 'rejectOnLoss'> {
  /**
   * The servers or functions to close, in the given order. The member leaves after the last server, and without one
   * before all entries. List the cluster itself to choose another place, after the entries that use it.
   */
  readonly close?: Closable | readonly (Closable | { leave(): Promise<void> })[] | undefined;
  /**
   * The time limit for all entries of `close` together, ms; 0 = no limit. After it, the remaining entries are started
   * but not awaited. Jobs, listeners and answer() handlers get what the servers have left of it. By default, each entry
   * has 10 s, and so have listeners and handlers. Jobs have no limit.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * How long the servers keep serving after `isReady` has become false, ms. Set it to the time that your load balancer
   * needs to notice. Default 0.
   */
  readonly delayMs?: number | undefined;
}

export interface ShutdownPlan {
  readonly closables: readonly Closable[];
  readonly timeoutMs: number | undefined;
  readonly delayMs: number;
  readonly rejectOnLoss: boolean;
}

/** Validates the options of shutdown() and fills in the defaults. Throws ERR_ARGUMENT_INVALID. */
export function shutdownArguments(options: ShutdownOptions, cluster: object): ShutdownPlan {
  const {
    close = [],
    delayMs,
    timeoutMs,
    rejectOnLoss,
  } = optionsArgument(options, { close: AS_IS, delayMs: MS, timeoutMs: MS, rejectOnLoss: BOOLEAN });
  const closables: unknown[] = [close].flat();
  for (const one of closables) {
    if (typeof one !== 'function' && one !== cluster && !hasMethods(one, ['close']))
      throw invalidArgument(invalidValue('close', one, 'a function, a server with close(), or this cluster'));
  }
  return {
    closables: closables as Closable[],
    timeoutMs: timeoutMs === undefined ? undefined : msArgument('timeoutMs', timeoutMs, 0),
    delayMs: msArgument('delayMs', delayMs, 0),
    rejectOnLoss: booleanArgument('rejectOnLoss', rejectOnLoss, false),
  };
}

/** Validates the options of leave() and fills in the defaults. Throws ERR_ARGUMENT_INVALID. */
export function leaveArguments(options: LeaveOptions): Resolved<LeaveOptions> {
  const given = optionsArgument(options, { timeoutMs: MS, lingerMs: MS, rejectOnLoss: BOOLEAN });
  return {
    timeoutMs: msArgument('timeoutMs', given.timeoutMs, LEAVE_MS),
    lingerMs: msArgument('lingerMs', given.lingerMs, 0),
    rejectOnLoss: booleanArgument('rejectOnLoss', given.rejectOnLoss, false),
  };
}
