// The requests and answers of jobs, as the JSON data of ask(). Unknown fields are ignored.

import { Buffer } from 'node:buffer';
import { jsonOrNothing } from '../../core/util/bytes.ts';
import { isIntegerWithin } from '../../core/util/numbers.ts';
import { areHeaders } from '../../features/shards/messages.ts';
import type { CallHeaders, Member } from '../../index.ts';

/** The largest job or result as JSON, bytes. The rest of the 64 KiB of ask() is for the topic and the other fields. */
export const JOB_BYTES_MAX = 63 * 1024;
/** The most that a job, a result or an abort adds to a message beside its JSON value, bytes. */
export const ENTRY_BYTES = 40;
/** The room that even the largest job leaves for its JobExtras, bytes. */
export const EXTRAS_BYTES = 300;
/** The room for the entries of one message, bytes. */
export const BATCH_BYTES = JOB_BYTES_MAX + ENTRY_BYTES;
/** The most slots that one poll asks for or is offered, and the most jobs that it aborts. */
export const BATCH_MAX = 1024;

/** For how long a sender and a worker remember each other after one has fallen silent, ms. */
export const AWAY_MS = 3_600_000;

/** What a report says about a job: its result, the handler's error, a result that cannot be sent, or its progress. */
export const NEWS = { returned: 0, threw: 1, unsendable: 2, progress: 3 } as const;
export type News = (typeof NEWS)[keyof typeof NEWS];

/** Whether a sender wants the whole worker for a last attempt: not, if it is idle, or before it starts another job. */
export const SOLO = { no: 0, ifIdle: 1, drain: 2 } as const;
export type Solo = (typeof SOLO)[keyof typeof SOLO];

/** What a sender could use at a worker. */
export interface Demand {
  /** The number of further slots that the sender could fill. */
  readonly want: number;
  /** Absent from a sender of 0.8.0. */
  readonly solo?: Solo | undefined;
  /** True when the sender wants its report at once. */
  readonly isUrgent?: boolean | undefined;
}

/** What only some jobs carry. */
export interface JobExtras {
  readonly id?: string | undefined;
  readonly hasProgress?: boolean | undefined;
  readonly headers?: CallHeaders | undefined;
}

export type JobEntry = readonly [serial: number, attempt: number, job: unknown, extras?: JobExtras];

/** A sender asks for slots and results. It has at most one poll open at each worker. */
export interface Poll extends Demand {
  readonly type: 'poll';
  /** Identifies the sender's process. */
  readonly boot: string;
  /** A sender begins a new session when it has given a worker up. */
  readonly session: number;
  /** Counts from 1 in a session, and acknowledges the previous report. A poll without a report is asked again. */
  readonly turn: number;
  readonly aborts: readonly number[];
  /** The jobs for the slots that the previous report has offered. */
  readonly jobs: readonly JobEntry[];
  /** True when its one job has to run alone. */
  readonly isSolo?: boolean | undefined;
}

/** Changes the demand of the open poll. */
export interface Nudge extends Demand {
  readonly type: 'nudge';
}

/** With members of 0.8.0, a sender looks for workers with `seek`, and a worker makes itself known with `here`. */
export type Greeting = 'seek' | 'here';

export type Request = Poll | Nudge | LateReport | { readonly type: Greeting };

/** The answer to a poll. */
export interface Report {
  /** This many of the poll's jobs, from the first, have started. The others were refused. */
  readonly taken: number;
  /** The number of slots that are reserved for the next poll. */
  readonly offer: number;
  readonly results: readonly (readonly [serial: number, news: News, value?: unknown])[];
  /** True when the offer is the whole worker. */
  readonly isSolo?: boolean;
  /** True when the shutdown of the worker's member has begun. */
  readonly isEnding?: boolean;
}

/** The answer to a poll that has no news yet. The poll stays open, and its report comes as a LateReport. */
export const LATER = '"later"';

/** A worker's request with the report of an open poll. */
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
  { boot, session, turn, want, solo, isUrgent, isSolo, aborts }: Omit<Poll, 'type' | 'jobs'>,
  jobs: readonly { readonly serial: number; readonly attempt: number; readonly text: string }[],
): string {
  const entries = jobs.map(({ serial, attempt, text }) => `[${serial},${attempt},${text}]`);
  const head = `"type":"poll","boot":"${boot}","session":${session},"turn":${turn},"want":${want},"solo":${solo}`;
  return `{${head}${flag('isUrgent', isUrgent)}${flag('isSolo', isSolo)},"aborts":[${aborts}],"jobs":[${entries}]}`;
}

/**
 * Appends the extras to the JSON of a job. Headers that do not fit are left out, so that an interceptor does not lower
 * the limit for jobs.
 */
export function withExtras(job: string, extras: JobExtras): string {
  const { headers } = extras;
  if (headers && !areHeaders(headers)) throw new TypeError('headers: expected an object of strings');
  const text = [job, JSON.stringify(extras)].join();
  const fits = !headers || Buffer.byteLength(text) <= JOB_BYTES_MAX + EXTRAS_BYTES;
  return fits ? text : withExtras(job, { ...extras, headers: undefined });
}

/** `value` is JSON, or undefined for a handler that has returned nothing. Throws when it is too large. */
export function encodeNews(serial: number, news: News, value: string | undefined): Encoded {
  if (value === undefined) return { text: `[${serial},${news}]`, bytes: ENTRY_BYTES };
  const bytes = Buffer.byteLength(value);
  if (bytes <= JOB_BYTES_MAX) return { text: `[${serial},${news},${value}]`, bytes: bytes + ENTRY_BYTES };
  const what = news === NEWS.progress ? 'value' : 'result';
  throw new RangeError(`${what}: expected at most ${JOB_BYTES_MAX} bytes, got ${bytes}`);
}

export function encodeReport({ taken, offer, isSolo, isEnding }: Omit<Report, 'results'>, results: string[]): string {
  const flags = flag('isSolo', isSolo) + flag('isEnding', isEnding);
  return `{"taken":${taken},"offer":${offer}${flags},"results":[${results}]}`;
}

function flag(name: string, isSet: boolean | undefined): string {
  return isSet ? `,"${name}":true` : '';
}

export function encodeLateReport(boot: string, session: number, turn: number, report: string): string {
  return `{"type":"report","boot":${JSON.stringify(boot)},"session":${session},"turn":${turn},"report":${report}}`;
}

/** Returns undefined for anything but a valid request. */
export function parseRequest(data: Uint8Array): Request | undefined {
  const request = jsonOrNothing(data) as Request | null | undefined;
  if (request?.type === 'seek' || request?.type === 'here') return request;
  if (request?.type === 'nudge') return isDemand(request) ? request : undefined;
  if (request?.type === 'report') return isReport(request.report) ? request : undefined;
  if (request?.type !== 'poll') return undefined;
  const { boot, session, turn, aborts, jobs } = request;
  const isValid =
    typeof boot === 'string' &&
    boot.length <= 16 &&
    isSerial(session) &&
    isSerial(turn) &&
    isDemand(request) &&
    Array.isArray(aborts) &&
    aborts.every(isSerial) &&
    Array.isArray(jobs) &&
    jobs.every(isJobEntry);
  return isValid ? request : undefined;
}

/** Returns undefined for anything but a valid answer to a poll. */
export function parseReport(data: Uint8Array): Report | 'gone' | 'later' | undefined {
  const report = jsonOrNothing(data);
  return report === 'gone' || report === 'later' || isReport(report) ? report : undefined;
}

function isDemand({ want, solo = SOLO.no }: Demand): boolean {
  return isIntegerWithin(want, 0, BATCH_MAX) && isIntegerWithin(solo, SOLO.no, SOLO.drain);
}

function isJobEntry(entry: unknown): boolean {
  if (!Array.isArray(entry) || entry.length < 3 || !isSerial(entry[0]) || !isSerial(entry[1])) return false;
  if (entry.length === 3) return true;
  const { id = '', headers = {} } = Object(entry[3]) as JobExtras;
  return typeof id === 'string' && areHeaders(headers);
}

function isReport(value: unknown): value is Report {
  const { taken, offer, results } = Object(value) as Report;
  return (
    isIntegerWithin(taken, 0, BATCH_MAX) &&
    isIntegerWithin(offer, 0, BATCH_MAX) &&
    Array.isArray(results) &&
    results.every((one) => Array.isArray(one) && isSerial(one[0]) && isIntegerWithin(one[1], 0, NEWS.progress))
  );
}

function isSerial(value: unknown): boolean {
  return isIntegerWithin(value, 1, Number.MAX_SAFE_INTEGER);
}
