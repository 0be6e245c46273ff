import { rethrow } from '../../../core/util/error-helpers.ts';
import { Loops } from './loops.ts';

/** The name of the function that awaits each call. Unlike an identifier, it survives a bundler. */
const WATCHER = 'hearsay: running call';
const STACK_FRAMES = 100;

interface Call {
  readonly serial: number;
  /** What a warning calls it, such as 'listener'. */
  readonly kind: string;
  readonly topic: string;
}

type OnError = (error: unknown, topic: string) => void;

interface Wait {
  /** It waits for the calls up to this one, of which `count` still run. */
  readonly serial: number;
  count: number;
  readonly resolve: () => void;
}

const watchers = {
  async [WATCHER]<T>(
    result: T,
    call: Call,
    onError: OnError,
    onEnd: (call: Call) => void,
  ): Promise<Awaited<T> | undefined> {
    try {
      return await result;
    } catch (error) {
      return void onError(error, call.topic);
    } finally {
      onEnd(call);
    }
  },
};

/** The asynchronous work of a program's listeners, handlers and loops, for which the end of its node waits. */
export class RunningCalls {
  readonly loops = new Loops();
  readonly #calls = new Set<Call>();
  readonly #waits = new Set<Wait>();
  #serial = 0;
  /** The number of calls that themselves await the end of the node. */
  #awaitingEnd = 0;

  get isIdle(): boolean {
    return this.#calls.size <= this.#awaitingEnd;
  }

  /** The number of calls that have begun, which is the serial of the latest. */
  get begun(): number {
    return this.#serial;
  }

  /** Resolves like `result`, and rejects only with what `onError` throws. */
  watch<T>(result: T, kind: Call['kind'], topic: string, onError: OnError): Promise<Awaited<T> | undefined> {
    const call = { serial: ++this.#serial, kind, topic };
    this.#calls.add(call);
    return watchers[WATCHER](result, call, onError, this.#onEnd);
  }

  /**
   * Resolves like `end`. A call that awaits the result cannot finish before that end, so nothing waits for it. V8's
   * async stack trace reveals such a call. Without it, the wait runs into its deadline.
   */
  async awaitEnd(end: Promise<void>): Promise<void> {
    end.catch(() => undefined);
    // A promise that a then() callback returns is linked to its chain only in a later microtask.
    await Promise.resolve().then();
    if (!this.isIdle && asyncStack().includes(WATCHER)) this.#awaitingEnd++;
    this.loops.exemptCallers();
    this.#check();
    await end;
  }

  /** Counts what each loop has still to do as one call. */
  addLoops(): void {
    for (const [source, caughtUp] of this.loops.busy()) void this.watch(caughtUp, `loop over ${source}`, '', rethrow);
  }

  /** Resolves when the calls that run now have finished. */
  finished(): Promise<void> {
    return new Promise((resolve) => {
      this.#waits.add({ serial: this.#serial, count: this.#calls.size, resolve });
      this.#check();
    });
  }

  /** Waits no longer for the calls up to the serial `last`. Returns their names, with the number of calls for each. */
  giveUp(last: number): string[] {
    if (this.isIdle) return [];
    const counts = new Map<string, number>();
    for (const call of this.#calls) {
      const { serial, kind, topic } = call;
      if (serial > last) break;
      this.#calls.delete(call);
      const name = topic === '' ? `the ${kind}` : `the ${kind} of ${JSON.stringify(topic)}`;
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    this.#awaitingEnd = 0;
    return [...counts].map(([name, count]) => (count > 1 ? `${name} (${count} calls)` : name));
  }

  readonly #onEnd = (call: Call): void => {
    if (!this.#calls.delete(call) || this.#waits.size === 0) return;
    for (const wait of this.#waits) if (call.serial <= wait.serial) wait.count--;
    this.#check();
  };

  #check(): void {
    for (const wait of this.#waits) if (wait.count <= this.#awaitingEnd && this.#waits.delete(wait)) wait.resolve();
  }
}

function asyncStack(): string {
  const { stackTraceLimit } = Error;
  // With --frozen-intrinsics, an assignment would throw.
  Reflect.set(Error, 'stackTraceLimit', STACK_FRAMES);
  const error = new Error();
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  return String(error.stack);
}
