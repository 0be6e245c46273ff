import { Console } from 'node:console';
import { inspect } from 'node:util';
import type { WarningCode } from '../../util/errors.ts';
import type { zoneEventOf } from '../features/zones.ts';
import type { ClusterSettings } from '../link/attachment.ts';
import type { HostHello } from '../link/link.ts';
import type { Member } from '../members/member.ts';
import type { ClusterEvent, Conflict } from './events.ts';

/**
 * The part of a pino logger that hearsay uses. An object like `console` with these methods also works.
 *
 *   info   the cluster started (address, backend, packets, encrypted, label) or stopped; a member joined,
 *          left, failed, stalled or runs again
 *   debug  a member is suspected, a suspicion was refuted, metadata changed
 *   warn   a zone cannot be reached, two nodes claim one name, no seed answered, a clock is wrong, or packets
 *          are dropped for a reason that an operator can mend
 *   error  the same as an 'error' event
 */
export interface Logger {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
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
 * Returns the logger to use. A console would print an object on many lines and the message last, so it gets
 * one line of text instead.
 */
export function readableLogger(logger: Logger | undefined): Logger {
  if (logger === undefined) return silentLogger;
  if (!(logger instanceof Console)) return logger;
  const line = (level: LogLevel) => (fields: object, message: string) =>
    logger[level](`hearsay: ${message} ${inspect(fields, { breakLength: Number.POSITIVE_INFINITY })}`);
  return { debug: line('debug'), info: line('info'), warn: line('warn'), error: line('error') };
}

type MemberEventName = Extract<ClusterEvent, { member: Member }>['type'];

const MEMBER_LINES: Record<MemberEventName, readonly [level: LogLevel, message: string]> = {
  join: ['info', 'member joined'],
  leave: ['info', 'member left'],
  dead: ['info', 'member failed'],
  stall: ['info', 'member stalled: its process answers, its application does not run'],
  resume: ['info', 'member runs again'],
  suspect: ['debug', 'member suspected'],
  alive: ['debug', 'suspicion refuted'],
  update: ['debug', 'member updated'],
};

/** Logs an event about a member. */
export function logMember(logger: Logger, cluster: string, event: MemberEventName, member: Member): void {
  const [level, message] = MEMBER_LINES[event];
  logger[level]({ cluster, event, member: member.name, address: member.address }, message);
}

/** Another process claims the name of a member. When it is our own name, the host has warned already. */
export function logConflict(logger: Logger, cluster: string, { member, other }: Conflict): void {
  if (!member.isSelf) logger.warn({ cluster, member: member.name, other }, 'name conflict');
}

/** A zone can no longer be reached, or can be reached again. */
export function logZone(logger: Logger, cluster: string, { type, zone }: ReturnType<typeof zoneEventOf>): void {
  if (type === 'zoneReachable') logger.info({ cluster, zone }, 'zone can be reached again');
  else logger.warn({ cluster, zone }, 'zone cannot be reached; its members keep their last status');
}

/** Logs the address and the settings of a cluster that has started. */
export function logStart(
  logger: Logger,
  { keys, label }: ClusterSettings,
  { name, backend, packets }: HostHello,
  address: string,
): void {
  const { name: kernels, reason } = backend;
  logger.info(
    { cluster: name, address, backend: kernels, reason, packets, encrypted: keys.length > 0, label },
    'cluster started',
  );
}
