// One run of a method. It works on a parsed copy of the state, so a failure changes nothing.
import { Buffer } from 'node:buffer';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { toJson } from '../../core/util/json-text.ts';
import { withCrashes } from './alarms/due-marks.ts';
import { isThenable, runInScope } from './chain.ts';
import type { Deadline } from './deadline.ts';
import type { Definition, Method } from './definition.ts';
import type { Run } from './run.ts';
import type { StoredActor } from './store.ts';
import type { AlarmContext } from './types.ts';
import { ACTOR_BYTES_MAX, ALARM, encodeResult, Refusal, type Request } from './wire.ts';

export const NO_RESULT = encodeResult(undefined);

export interface Effect {
  /** The encoded result. */
  readonly answer: string;
  /** The state after the run. It is the same object as before the run when nothing has changed. */
  readonly state: StoredActor | undefined;
  /** Why an alarm was postponed. */
  readonly failure?: { readonly error: unknown; readonly attempt: number };
  /** True when an alarm's handler has run to its end. */
  readonly isHandled?: boolean;
  /** The crashes of an alarm that has not run, because it must wait for its turn (see Suspects). */
  readonly suspectedOf?: number;
}

export interface Invocation {
  readonly host: MethodHost & { readonly deadline: Deadline };
  readonly key: string;
  readonly request: Request;
  readonly run: Run;
}

/** The data that all actor method calls on one host share. */
interface MethodHost {
  readonly definition: Definition;
  wallMs(): number;
}

/** The `this` of an actor's method. It is a class because an object literal with a getter is slow to create. */
class MethodContext implements AlarmContext {
  readonly key: string;
  readonly #run: Run;
  readonly #host: MethodHost;

  constructor(key: string, run: Run, host: MethodHost) {
    this.key = key;
    this.#run = run;
    this.#host = host;
  }

  get signal(): AbortSignal {
    return this.#run.signal;
  }

  readonly delete = (): void => {
    this.#run.deletes = true;
  };

  readonly confirmed = (): Promise<void> => this.#run.confirmed() ?? Promise.resolve();

  now(): number {
    return this.#host.wallMs();
  }

  setAlarm(time: number): void {
    this.#requireAlarms('setAlarm');
    if (!Number.isFinite(time)) {
      const found = typeof time === 'number' ? time : time === null ? 'null' : typeof time;
      throw invalidArgument(`setAlarm(): expected a finite number of ms since 1970, got ${found}`);
    }
    // Round up and clamp the time, because stores save it as a 64-bit integer. `|| 0` turns -0 into 0.
    const at = Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, Math.ceil(time))) || 0;
    // An alarm in the past is due now, not earlier. It then queues behind the alarms that are already due, so an actor
    // that keeps setting past alarms starves no other.
    this.#run.alarm = withCrashes({ at, failures: 0, dueAt: Math.max(at, this.now()) }, 0);
  }

  getAlarm(): number | undefined {
    this.#requireAlarms('getAlarm');
    return this.#run.alarm?.at;
  }

  deleteAlarm(): void {
    this.#requireAlarms('deleteAlarm');
    this.#run.alarm = undefined;
  }

  #requireAlarms(caller: string): void {
    const { alarmProblem } = this.#host.definition;
    if (alarmProblem) throw new HearsayError('ERR_CONFIG_INVALID', `${caller}(): ${alarmProblem}`);
  }
}

/** Runs the requested method on an actor's state. Throws or rejects with the method's exception, or with a Refusal. */
export function invoke(invocation: Invocation, stored: StoredActor | undefined): Effect | Promise<Effect> {
  const { host, request, run } = invocation;
  run.alarm = stored?.alarm;
  return apply(invocation, host.definition.methods.get(request.method) as Method, request.args, stored);
}

/** Runs a method, or the handler of an alarm. */
export function apply(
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
function currentJson(definition: Definition, key: string, stored: StoredActor | undefined): string {
  const { init, migrate, version } = definition;
  if (!stored) return objectJson(init(key), 'init()');
  if (stored.version === version) return stored.json;
  const refusal = versionRefusal(definition, stored);
  if (refusal) throw refusal;
  return objectJson(migrate?.(JSON.parse(stored.json), stored.version), 'migrate()');
}

/** The refusal of a state that this host cannot read; undefined when it can. */
export function versionRefusal({ migrate, version }: Definition, stored: StoredActor): Refusal | undefined {
  if (stored.version === version || (stored.version < version && migrate)) return undefined;
  const lack = stored.version < version ? ' and no `migrate`' : '';
  const problem = `its state has version ${stored.version}, and the owner has version ${version}${lack}`;
  return new Refusal('ERR_STATE_VERSION', `the call did not run: ${problem}`);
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
