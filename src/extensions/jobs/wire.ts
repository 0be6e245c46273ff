// The requests and answers of jobs, as the JSON data of ask(). Unknown fields are ignored.
import { Buffer } from 'node:buffer';
import { textOf } from '../../core/util/bytes.ts';
import { isIntegerWithin } from '../../core/util/numbers.ts';
import type { Member } from '../../index.ts';

/** The largest job or result as JSON, bytes. The rest of the 64 KiB of ask() is for the topic and the other fields. */
export const JOB_BYTES_MAX = 63 * 1024;
/** The most that a job, a result or an abort adds to a message beside its JSON value, bytes. */
export const ENTRY_BYTES = 40;
/** The room for the entries of one message, bytes. */
export const BATCH_BYTES = JOB_BYTES_MAX + ENTRY_BYTES;
/** The most slots that one poll asks for or is offered, and the most jobs that it aborts. */
export const BATCH_MAX = 1024;

/** How a job has ended: with a result, with the handler's error, or with a result that cannot be sent. */
export const ENDING = { returned: 0, threw: 1, unsendable: 2 } as const;
export type Ending = (typeof ENDING)[keyof typeof ENDING];

/** A sender asks for slots and results. It has at most one poll open at each worker. */
export interface Poll {
  readonly type: 'poll';
  /** Identifies the sender's process. */
  readonly boot: string;
  /** A sender begins a new session when it has given a worker up. */
  readonly session: number;
  /** Counts from 1 in a session, and acknowledges the previous report. A poll without a report is asked again. */
  readonly turn: number;
  /** The number of further slots that the sender could fill. */
  readonly want: number;
  readonly aborts: readonly number[];
  /** The jobs for the slots that the previous report has offered. */
  readonly jobs: readonly (readonly [serial: number, attempt: number, job: unknown])[];
}

/** Changes the open poll: it now wants these slots, or with `isUrgent` its report at once. It may get lost. */
export interface Nudge {
  readonly type: 'nudge';
  readonly want: number;
  readonly isUrgent: boolean;
}

/** A sender looks for workers with `seek`, and a worker makes itself known with `here`. */
export type Greeting = 'seek' | 'here';

export type Request = Poll | Nudge | LateReport | { readonly type: Greeting };

/** The answer to a poll. */
export interface Report {
  /** This many of the poll's jobs, from the first, have started. The others were refused. */
  readonly taken: number;
  /** The number of slots that are reserved for the next poll. */
  readonly offer: number;
  readonly results: readonly (readonly [serial: number, ending: Ending, value?: unknown])[];
}

/** The answer to a poll that has no news yet. The poll stays open, and its report comes as a LateReport. */
export const LATER = '"later"';

/** A worker's request with the report of an open poll. It may get lost. */
export interface LateReport extends Pick<Poll, 'boot' | 'session' | 'turn'> {
  readonly type: 'report';
  readonly report: Report;
}

/** The answer to a poll when the member has no worker, or none that knows the session. It starts no job. */
export const GONE = '"gone"';

/** An entry of a message as JSON, with the room that it takes. */
export interface Encoded {
  readonly text: string;
  readonly bytes: number;
}

/** The `boot` of a member's process. */
export function bootOf({ startedAt = 0 }: Member): string {
  return startedAt.toString(36);
}

export function encodePoll(
  { boot, session, turn, want, aborts }: Omit<Poll, 'type' | 'jobs'>,
  jobs: readonly { readonly serial: number; readonly attempt: number; readonly text: string }[],
): string {
  const entries = jobs.map(({ serial, attempt, text }) => `[${serial},${attempt},${text}]`);
  const head = `"type":"poll","boot":"${boot}","session":${session},"turn":${turn},"want":${want}`;
  return `{${head},"aborts":[${aborts}],"jobs":[${entries}]}`;
}

/** `value` is JSON, or undefined for a handler that has returned nothing. Throws when it is too large. */
export function encodeResult(serial: number, ending: Ending, value: string | undefined): Encoded {
  if (value === undefined) return { text: `[${serial},${ending}]`, bytes: ENTRY_BYTES };
  const bytes = Buffer.byteLength(value);
  if (bytes > JOB_BYTES_MAX) throw new RangeError(`result: expected at most ${JOB_BYTES_MAX} bytes, got ${bytes}`);
  return { text: `[${serial},${ending},${value}]`, bytes: bytes + ENTRY_BYTES };
}

export function encodeReport(taken: number, offer: number, results: readonly string[]): string {
  return `{"taken":${taken},"offer":${offer},"results":[${results}]}`;
}

export function encodeLateReport(boot: string, session: number, turn: number, report: string): string {
  return `{"type":"report","boot":${JSON.stringify(boot)},"session":${session},"turn":${turn},"report":${report}}`;
}

/** Returns undefined for anything but a valid request. */
export function parseRequest(data: Uint8Array): Request | undefined {
  const request = jsonOf(data) as Request | null | undefined;
  if (request?.type === 'seek' || request?.type === 'here') return request;
  if (request?.type === 'nudge') return isIntegerWithin(request.want, 0, BATCH_MAX) ? request : undefined;
  if (request?.type === 'report') return isReport(request.report) ? request : undefined;
  if (request?.type !== 'poll') return undefined;
  const { boot, session, turn, want, aborts, jobs } = request;
  const isValid =
    typeof boot === 'string' &&
    boot.length <= 16 &&
    isSerial(session) &&
    isSerial(turn) &&
    isIntegerWithin(want, 0, BATCH_MAX) &&
    Array.isArray(aborts) &&
    aborts.every(isSerial) &&
    Array.isArray(jobs) &&
    jobs.every((job) => Array.isArray(job) && job.length >= 3 && isSerial(job[0]) && isSerial(job[1]));
  return isValid ? request : undefined;
}

/** Returns undefined for anything but a valid answer to a poll. */
export function parseReport(data: Uint8Array): Report | 'gone' | 'later' | undefined {
  const report = jsonOf(data);
  return report === 'gone' || report === 'later' || isReport(report) ? report : undefined;
}

function isReport(value: unknown): value is Report {
  const { taken, offer, results } = Object(value) as Report;
  return (
    isIntegerWithin(taken, 0, BATCH_MAX) &&
    isIntegerWithin(offer, 0, BATCH_MAX) &&
    Array.isArray(results) &&
    results.every((one) => Array.isArray(one) && isSerial(one[0]) && isIntegerWithin(one[1], 0, ENDING.unsendable))
  );
}

function isSerial(value: unknown): boolean {
  return isIntegerWithin(value, 1, Number.MAX_SAFE_INTEGER);
}

function jsonOf(data: Uint8Array): unknown {
  try {
    return JSON.parse(textOf(data));
  } catch {
    return undefined;
  }
}
