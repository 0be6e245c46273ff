import type { ShardClock } from '../index.ts';
import { errorMessage } from '../util/error-message.ts';
import type { Deadline } from './deadline.ts';
import { StateCache } from './state-cache.ts';
import type { Session, States } from './states.ts';
import type { ActorStore, StoredState } from './store.ts';
import { Refusal } from './wire.ts';

export interface StoredShard {
  readonly store: ActorStore;
  readonly name: string;
  readonly id: number;
  readonly count: number;
  readonly clock: ShardClock;
  readonly idleMs: number;
  readonly deadline: Deadline;
  /** True while a call of this key has no answer, so its state may be uncommitted. */
  isBusy(key: string): boolean;
  /** Another host has the token. */
  abandon(): void;
}

/** The states of a shard in a store. After an error of the store, the next call acquires and loads anew. */
export class StoredStates implements States {
  readonly #shard: StoredShard;
  #current: FencedSession | Promise<FencedSession> | undefined;
  #isClosed = false;

  constructor(shard: StoredShard) {
    this.#shard = shard;
  }

  session(): Session | Promise<Session> {
    if (this.#current instanceof FencedSession && !this.#current.isValid) this.#current = undefined;
    // A closed shard must not take the token back from its new owner.
    if (this.#isClosed) throw new Refusal('ERR_SHARD_UNAVAILABLE', 'the call did not run: its shard has moved');
    this.#current ??= this.acquire().catch((error) => {
      this.#current = undefined;
      throw notRun(error);
    });
    return this.#current;
  }

  /** Rejects with the error of the store. */
  async acquire(): Promise<FencedSession> {
    const { store, name, id, count, deadline } = this.#shard;
    // Not before the promise is stored, or a failure could not remove it.
    await undefined;
    if (deadline.isSaturated) throw new Error('too many of its operations have not ended');
    const session = new FencedSession(this.#shard, await deadline.within('acquire', store.acquire(name, id, count)));
    this.#current = session;
    if (this.#isClosed) session.close();
    return session;
  }

  close(): void {
    this.#isClosed = true;
    if (this.#current instanceof FencedSession) this.#current.close();
  }
}

/** The calls that one commit covers. */
class Batch {
  readonly changes = new Map<string, StoredState | undefined>();
  resolve!: () => void;
  reject!: (refusal: Refusal) => void;
  readonly done = new Promise<void>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });
}

/** What is known under one fencing token. One commit runs at a time, and the calls meanwhile share the next. */
class FencedSession implements Session {
  readonly #shard: StoredShard;
  readonly #token: number;
  readonly #cache: StateCache;
  /** Why nothing that this session has read can be trusted any more. */
  #failure: Refusal | undefined;
  #next: Batch | undefined;
  #isCommitting = false;

  constructor(shard: StoredShard, token: number) {
    this.#shard = shard;
    this.#token = token;
    this.#cache = new StateCache(shard.clock, shard.idleMs, (key) => !shard.isBusy(key));
  }

  get isValid(): boolean {
    return this.#failure === undefined;
  }

  read(key: string): StoredState | undefined | Promise<StoredState | undefined> {
    const entry = this.#cache.get(key);
    return entry ? entry.state : this.#load(key);
  }

  write(key: string, state: StoredState | undefined): void {
    if (this.#failure) throw this.#failure;
    this.#cache.set(key, state);
    this.#next ??= new Batch();
    this.#next.changes.set(key, state);
  }

  confirm(): Promise<void> {
    if (this.#failure) return Promise.reject(this.#failure);
    this.#next ??= new Batch();
    if (!this.#isCommitting) void this.#commitAll();
    return this.#next.done;
  }

  close(): void {
    this.#cache.close();
  }

  async #load(key: string): Promise<StoredState | undefined> {
    const { store, name, deadline } = this.#shard;
    try {
      if (deadline.isSaturated) throw new Error('too many of its operations have not ended');
      const state = await deadline.within('load', store.load(name, key));
      this.#cache.set(key, state);
      return state;
    } catch (error) {
      throw notRun(error);
    }
  }

  async #commitAll(): Promise<void> {
    const { store, name, id, deadline, abandon } = this.#shard;
    this.#isCommitting = true;
    // Calls that have arrived together join the first batch.
    await undefined;
    for (let batch = this.#next; batch; batch = this.#next) {
      this.#next = undefined;
      try {
        if (await deadline.within('commit', store.commit(name, id, this.#token, batch.changes))) batch.resolve();
        else {
          batch.reject(this.#fail('another host has acquired its shard'));
          abandon();
        }
      } catch (error) {
        const why = `the store failed: ${errorMessage(error)}`;
        const unchanged = this.#fail(why);
        const unknown = new Refusal('ERR_OUTCOME_UNKNOWN', `the method ran, and may or may not be committed: ${why}`);
        batch.reject(batch.changes.size > 0 ? unknown : unchanged);
      }
    }
    this.#isCommitting = false;
  }

  /** Ends the session, and with it the calls that were not sent to the store. */
  #fail(why: string): Refusal {
    this.#failure = new Refusal('ERR_STORE_FAILED', `the method ran and changed nothing: ${why}`);
    this.#next?.reject(this.#failure);
    this.#next = undefined;
    this.close();
    return this.#failure;
  }
}

function notRun(error: unknown): Refusal {
  return new Refusal('ERR_STORE_FAILED', `the call did not run: the store failed: ${errorMessage(error)}`);
}
