// One run of a method. It works on a parsed copy of the state, so a failure changes nothing.
import { Buffer } from 'node:buffer';
import { isThenable, runInScope, type Scope } from './chain.ts';
import type { Deadline } from './deadline.ts';
import type { Definition, Method } from './definition.ts';
import { toJson } from './json.ts';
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
  readonly scope: Scope;
}

/** Throws or rejects with the program's exception, or a Refusal. */
export function invoke(invocation: Invocation, stored: StoredState | undefined): Effect | Promise<Effect> {
  const { definition, deadline, key, request, scope } = invocation;
  const { version } = definition;
  const method = definition.methods.get(request.method) as Method;
  const before = currentJson(definition, key, stored);
  const state: unknown = JSON.parse(before);
  let isDeleted = false;
  const context: ActorContext = {
    key,
    delete() {
      isDeleted = true;
    },
  };
  const finish = (result: unknown): Effect => {
    const answer = bounded('result', encodeResult(result));
    if (isDeleted) return { answer, state: undefined };
    const json = bounded('state', toJson(state, 'state'));
    return { answer, state: json === before ? stored : { version, json } };
  };
  const result = runInScope(scope, method, () => method.call(context, state, ...request.args));
  return isThenable(result) ? deadline.within(`${request.method}()`, result).then(finish) : finish(result);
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
