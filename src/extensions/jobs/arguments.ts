import { AsyncResource } from 'node:async_hooks';
import { Buffer } from 'node:buffer';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import { unknownKeys } from '../../core/util/misspelling.ts';
import { isIntegerWithin } from '../../core/util/numbers.ts';
import { AS_IS, converted, type Forms, NUMBER } from '../../core/util/options.ts';
import type { SubmitOptions, WorkOptions } from './types.ts';

/** The name is part of a topic, which has at most 255 bytes. */
const NAME_CHARACTERS = 64;
/** The longest `id` as JSON, without its quotes. */
export const JOB_ID_BYTES_MAX = 255;

export interface SubmitSettings extends SubmitOptions {
  readonly attempts: number;
}

const SUBMIT_DEFAULTS: SubmitSettings = { attempts: 3 };
const SUBMIT_FORMS = { attempts: NUMBER, signal: AS_IS, id: AS_IS, onStart: AS_IS, onProgress: AS_IS };

export function nameArgument(name: unknown): string {
  if (typeof name === 'string' && name !== '' && name.length <= NAME_CHARACTERS) return name;
  throw invalidArgument(`name: expected a text of 1 to ${NAME_CHARACTERS} characters, got ${describe(name)}`);
}

export function workOptions(options: WorkOptions = {}): { readonly concurrency: number } {
  const { concurrency = 1 } = known(options, { concurrency: NUMBER });
  return { concurrency: countArgument('concurrency', concurrency) };
}

export function submitOptions(options: SubmitOptions | undefined): SubmitSettings {
  if (options === undefined) return SUBMIT_DEFAULTS;
  const { attempts = SUBMIT_DEFAULTS.attempts, signal, id, onStart, onProgress } = known(options, SUBMIT_FORMS);
  if (signal !== undefined && typeof signal?.addEventListener !== 'function')
    throw invalidArgument(`signal: expected an AbortSignal, got ${describe(signal)}`);
  const idBytes = typeof id === 'string' ? Buffer.byteLength(JSON.stringify(id)) - 2 : 0;
  if (id !== undefined && !isIntegerWithin(idBytes, 1, JOB_ID_BYTES_MAX))
    throw invalidArgument(`id: expected a text of 1 to ${JOB_ID_BYTES_MAX} bytes, got ${describe(id)}`);
  return {
    attempts: countArgument('attempts', attempts),
    signal,
    id,
    onStart: callbackArgument('onStart', onStart),
    onProgress: callbackArgument('onProgress', onProgress),
  };
}

/** The callback runs in the async context of submit(), although one report calls those of many callers. */
function callbackArgument<T>(field: string, callback?: (value: T) => unknown): ((value: T) => unknown) | undefined {
  if (callback === undefined) return undefined;
  if (typeof callback !== 'function') throw invalidArgument(`${field}: expected a function, got ${describe(callback)}`);
  const context = new AsyncResource('hearsay');
  return (value) => context.runInAsyncScope(callback, undefined, value);
}

function known<T extends object>(options: T, forms: Forms<T>): T {
  if (typeof options !== 'object' || options === null)
    throw invalidArgument(`options: expected an object, got ${describe(options)}`);
  const problems = unknownKeys('', options as Record<string, unknown>, Object.keys(forms));
  if (problems.length > 0) throw invalidArgument(problems.join('; '));
  return converted(options, forms);
}

function countArgument(field: string, value: unknown): number {
  if (isIntegerWithin(value, 1, Number.MAX_SAFE_INTEGER)) return value;
  throw invalidArgument(`${field}: expected a whole number from 1 up, got ${describe(value)}`);
}

function describe(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 2 * NAME_CHARACTERS));
  return typeof value === 'number' || value === null ? String(value) : typeof value;
}
