// One run of a method. It works on a parsed copy of the state, so a failure changes nothing.
import { Buffer } from 'node:buffer';
import { isThenable, runInScope } from './chain.ts';
import type { Deadline } from './deadline.ts';
import type { Definition, Method } from './definition.ts';
import { toJson } from './json.ts';
import { MethodContext, type MethodHost } from './method-context.ts';
import type { Run } from './run.ts';
import type { StoredActor } from './store.ts';
import { ACTOR_BYTES_MAX, ALARM, encodeResult, Refusal, type Request } from './wire.ts';

/** A failed alarm runs again after RETRY_MIN_MS. The pause doubles with each failure, up to RETRY_MAX_MS. */
const RETRY_MIN_MS = 1000;
const RETRY_MAX_MS = 300_000;
const NO_RESULT = encodeResult(undefined);

export interface Effect {
  /** The encoded result. */
  readonly answer: string;
  /** The state after the run. It is the same object as before the run when nothing has changed. */
  readonly state: StoredActor | undefined;
  /** The exception of an alarm's handler. */
  readonly failure?: { readonly error: unknown };
}

export interface Invocation {
  readonly host: MethodHost & { readonly deadline: Deadline };
  readonly key: string;
  readonly request: Request;
  readonly run: Run;
}

/** Runs the requested method on an actor's state. Throws or rejects with the method's exception, or with a Refusal. */
export function invoke(invocation: Invocation, stored: StoredActor | undefined): Effect | Promise<Effect> {
  const { host, request, run } = invocation;
  run.alarm = stored?.alarm;
  return apply(invocation, host.definition.methods.get(request.method) as Method, request.args, stored);
}

/** Runs the handler if the alarm is due. If the handler fails, the returned Effect postpones the alarm for a retry. */
export async function invokeAlarm(invocation: Invocation, stored: StoredActor | undefined): Promise<Effect> {
  const { host } = invocation;
  if (!stored?.alarm || stored.alarm.dueAt > host.wallMs()) return { answer: NO_RESULT, state: stored };
  const { at, failures } = stored.alarm;
  try {
    return await apply(invocation, host.definition.alarm as Method, [{ at, attempt: failures + 1 }], stored);
  } catch (error) {
    const dueAt = host.wallMs() + Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** failures);
    return {
      answer: NO_RESULT,
      state: { ...stored, alarm: { at, failures: failures + 1, dueAt } },
      failure: { error },
    };
  }
}

function apply(
  { host, key, request, run }: Invocation,
  method: Method,
  args: readonly unknown[],
  stored: StoredActor | undefined,
): Effect | Promise<Effect> {
  const { definition, deadline } = host;
  const before = currentJson(definition, key, stored);
  const state: unknown = JSON.parse(before);
  const isAlarm = request === ALARM;
  const context = new MethodContext(key, run, host);
  const finish = (result: unknown): Effect => {
    // Nobody gets the result of an alarm, so the result need not be valid JSON.
    const answer = isAlarm ? NO_RESULT : bounded('result', encodeResult(result));
    if (run.deletes) return { answer, state: undefined };
    const json = bounded('state', toJson(state, 'state'));
    const { alarm } = run;
    if (json === before && alarm === stored?.alarm) return { answer, state: stored };
    const { version } = definition;
    return { answer, state: alarm ? { version, json, alarm } : { version, json } };
  };
  const result = runInScope(run, method, isAlarm, () => method.call(context, state, ...args));
  if (!isThenable(result)) return finish(result);
  return deadline.within(`${request.method}()`, result, (overdue) => run.abort(overdue)).then(finish);
}

/** Returns the actor's state as JSON in this host's `version`. Creates a missing state, and migrates an older one. */
function currentJson({ init, migrate, version }: Definition, key: string, stored: StoredActor | undefined): string {
  if (!stored) return objectJson(init(key), 'init()');
  if (stored.version === version) return stored.json;
  if (stored.version < version && migrate)
    return objectJson(migrate(JSON.parse(stored.json), stored.version), 'migrate()');
  const lack = stored.version < version ? ' and no `migrate`' : '';
  const problem = `its state has version ${stored.version}, and the owner has version ${version}${lack}`;
  throw new Refusal('ERR_STATE_VERSION', `the call did not run: ${problem}`);
}

/**
 * Serializes a state, which must be an object or an array. A method changes its state in place, which it could not do
 * with a number or a string.
 */
function objectJson(state: unknown, root: string): string {
  if (typeof state === 'object' && state !== null) return toJson(state, root);
  throw new TypeError(`${root}: expected an object or an array, got ${state === null ? 'null' : typeof state}`);
}

function bounded(what: string, json: string): string {
  // UTF-8 takes at most three bytes for each unit of a string.
  if (3 * json.length <= ACTOR_BYTES_MAX || Buffer.byteLength(json) <= ACTOR_BYTES_MAX) return json;
  throw new RangeError(`${what}: expected at most ${ACTOR_BYTES_MAX} bytes as JSON, got ${Buffer.byteLength(json)}`);
}
