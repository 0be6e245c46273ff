import type { Registration } from '../../../registry/registration.ts';
import type { Clock } from '../../../util/clock.ts';
import { HearsayError } from '../../../util/errors.ts';
import { AS_IS, BOOLEAN, MS, type Resolved } from '../../../util/options.ts';
import type { LeaveOptions } from '../../bridge/abort.ts';
import { booleanArgument, msArgument, optionsArgument } from '../../input/arguments.ts';
import { hasMethods } from '../../input/checks.ts';
import { invalidValue } from '../../input/describe.ts';

/** Default time for `close`, ms. Keep-alive connections can delay a server's close() by 5 s. */
const CLOSE_TIMEOUT_MS = 10_000;

/**
 * Something to close: a function, which is awaited, or a server. A server's close() either calls back or returns a
 * promise, as those of node:http, Fastify and Socket.IO do.
 */
export type Closable = (() => unknown) | { close(done: (error?: Error) => void): unknown };

/** Options of `cluster.shutdown()`. */
export interface ShutdownOptions extends Pick<LeaveOptions, 'rejectOnLoss'> {
  /** The servers or functions to close after the node has drained. They are closed in the given order. */
  readonly close?: Closable | readonly Closable[] | undefined;
  /**
   * The time limit for closing everything in `close`, ms; 0 = no limit. Default 10000. The node leaves the cluster even
   * if the limit is exceeded.
   */
  readonly timeoutMs?: number | undefined;
}

/** What a shutdown needs from its node. */
export interface ShutdownPort {
  readonly instances: readonly Registration[];
  drainShards(): Promise<unknown>;
  leave(options: LeaveOptions): Promise<void>;
}

interface ShutdownPlan {
  readonly closables: readonly Closable[];
  readonly timeoutMs: number;
  readonly rejectOnLoss: boolean;
}

/** Validates the options of shutdown() and fills in the defaults. Throws ERR_ARGUMENT_INVALID. */
export function shutdownArguments(options: ShutdownOptions): ShutdownPlan {
  const {
    close = [],
    timeoutMs,
    rejectOnLoss,
  } = optionsArgument(options, { close: AS_IS, timeoutMs: MS, rejectOnLoss: BOOLEAN });
  const closables: unknown[] = [close].flat();
  for (const one of closables) {
    if (typeof one !== 'function' && !hasMethods(one, ['close']))
      throw new HearsayError('ERR_ARGUMENT_INVALID', invalidValue('close', one, 'a function or a server with close()'));
  }
  return {
    closables: closables as Closable[],
    timeoutMs: msArgument('timeoutMs', timeoutMs, CLOSE_TIMEOUT_MS),
    rejectOnLoss: booleanArgument('rejectOnLoss', rejectOnLoss, false),
  };
}

/** Validates the options of leave() and fills in the defaults. Throws ERR_ARGUMENT_INVALID. */
export function leaveArguments(options: LeaveOptions, defaultTimeoutMs: number): Resolved<LeaveOptions> {
  const given = optionsArgument(options, { timeoutMs: MS, lingerMs: MS, rejectOnLoss: BOOLEAN });
  return {
    timeoutMs: msArgument('timeoutMs', given.timeoutMs, defaultTimeoutMs),
    lingerMs: msArgument('lingerMs', given.lingerMs, 0),
    rejectOnLoss: booleanArgument('rejectOnLoss', given.rejectOnLoss, false),
  };
}

/** Drains, closes and leaves. A step that fails does not stop the later ones; its error is thrown last. */
export async function shutDown(plan: ShutdownPlan, clock: Clock, port: ShutdownPort): Promise<void> {
  const errors: unknown[] = [];
  const note = (error: unknown): void => void errors.push(error);
  // Drain only this program's own service instances, which have the key `name:port`. The other instances belong to
  // attached leaves: this member only announces them, and their processes keep running.
  const own = port.instances.filter(({ key, name, port }) => key === `${name}:${port}`);
  await Promise.all([port.drainShards(), ...own.map((instance) => instance.drain())].map((step) => step.catch(note)));
  await closeAll(clock, plan, note);
  await port.leave({ rejectOnLoss: plan.rejectOnLoss }).catch(note);
  if (errors.length > 1) throw new AggregateError(errors, `shutdown: ${errors.map(String).join('; ')}`);
  if (errors.length > 0) throw errors[0];
}

async function closeAll(clock: Clock, { closables, timeoutMs }: ShutdownPlan, note: (error: unknown) => void) {
  let cancel: (() => void) | undefined;
  const timeout = new Promise<'late'>((resolve) => {
    if (timeoutMs > 0) cancel = clock.after(timeoutMs, () => resolve('late'));
  });
  let isLate = false;
  for (const [i, closable] of closables.entries()) {
    // Even after the timeout, closing is still started for the remaining entries.
    const closed = close(closable).catch(note);
    if (isLate || (await clock.during(Promise.race([closed, timeout]))) !== 'late') continue;
    isLate = true;
    note(new HearsayError('ERR_TIMEOUT', `shutdown: close[${i}] has not finished within ${timeoutMs} ms`));
  }
  cancel?.();
}

async function close(closable: Closable): Promise<void> {
  if (typeof closable === 'function') await closable();
  else {
    await new Promise<void>((resolve, reject) => {
      // Accept a server that is already closed: Socket.IO closes its HTTP server too, and a program may list both.
      const done = (error?: NodeJS.ErrnoException): void =>
        error && error.code !== 'ERR_SERVER_NOT_RUNNING' ? reject(error) : resolve();
      const result = closable.close(done);
      if (result instanceof Promise) result.then(() => resolve(), reject);
    });
  }
}
