// One run of a method. It works on a parsed copy of the state, so a failure changes nothing.
import { Buffer } from 'node:buffer';
import { isThenable, runInScope } from './chain.ts';
import type { Deadline } from './deadline.ts';
import type { Definition, Method } from './definition.ts';
import { toJson } from './json.ts';
import type { Run } from './run.ts';
import type { StoredState } from './store.ts';
import type { ActorContext } from './types.ts';
import { ACTOR_BYTES_MAX, encodeResult, Refusal, type Request } from './wire.ts';

export interface Effect {
  /** The encoded result. */
  readonly answer: string;
  /** The same object as before the run when nothing has changed. */
  readonly state: StoredState | undefined;
}

export interface Invocation {
  readonly definition: Definition;
  readonly deadline: Deadline;
  readonly key: string;
  readonly request: Request;
  readonly run: Run;
}

/** Throws or rejects with the program's exception, or a Refusal. */
export function invoke(invocation: Invocation, stored: StoredState | undefined): Effect | Promise<Effect> {
  const { definition, deadline, key, request, run } = invocation;
  const { version } = definition;
  const method = definition.methods.get(request.method) as Method;
  const before = currentJson(definition, key, stored);
  const state: unknown = JSON.parse(before);
  const context = new MethodContext(key, run);
  const finish = (result: unknown): Effect => {
    const answer = bounded('result', encodeResult(result));
    if (run.deletes) return { answer, state: undefined };
    const json = bounded('state', toJson(state, 'state'));
    return { answer, state: json === before ? stored : { version, json } };
  };
  const result = runInScope(run, method, () => method.call(context, state, ...request.args));
  if (!isThenable(result)) return finish(result);
  return deadline.within(`${request.method}()`, result, (overdue) => run.abort(overdue)).then(finish);
}

/** A class, because an object literal with a getter is slow to create. */
class MethodContext implements ActorContext {
  readonly key: string;
  readonly #run: Run;

  constructor(key: string, run: Run) {
    this.key = key;
    this.#run = run;
  }

  get signal(): AbortSignal {
    return this.#run.signal;
  }

  readonly delete = (): void => {
    this.#run.deletes = true;
  };

  readonly confirmed = (): Promise<void> => this.#run.confirmed() ?? Promise.resolve();
}

/** The state in the format of this host. */
function currentJson({ init, migrate, version }: Definition, key: string, stored: StoredState | undefined): string {
  if (!stored) return objectJson(init(key), 'init()');
  if (stored.version === version) return stored.json;
  if (stored.version < version && migrate)
    return objectJson(migrate(JSON.parse(stored.json), stored.version), 'migrate()');
  const lack = stored.version < version ? ' and no `migrate`' : '';
  const problem = `its state has version ${stored.version}, and the owner has version ${version}${lack}`;
  throw new Refusal('ERR_STATE_VERSION', `the call did not run: ${problem}`);
}

/** A method changes its state in place, which it could not do with a number or a string. */
function objectJson(state: unknown, root: string): string {
  if (typeof state === 'object' && state !== null) return toJson(state, root);
  throw new TypeError(`${root}: expected an object or an array, got ${state === null ? 'null' : typeof state}`);
}

function bounded(what: string, json: string): string {
  // UTF-8 takes at most three bytes for each unit of a string.
  if (3 * json.length <= ACTOR_BYTES_MAX || Buffer.byteLength(json) <= ACTOR_BYTES_MAX) return json;
  throw new RangeError(`${what}: expected at most ${ACTOR_BYTES_MAX} bytes as JSON, got ${Buffer.byteLength(json)}`);
}
