const STACK_FRAMES = 100;

/** One `for await` loop of the program. It is the iterator that the loop reads. */
class Loop<T> implements AsyncIterableIterator<T> {
  readonly source: string;
  /** The function of the program that has the loop. */
  readonly owner: string | undefined;
  /** True when the loop's body awaits the end of the node, which therefore cannot wait for the loop. */
  isExempt = false;
  readonly #iterator: AsyncIterator<T>;
  readonly #backlog: () => number;
  readonly #forget: () => void;
  #hasItem = false;
  #wait: { itemsLeft: number; readonly resolve: () => void } | undefined;

  constructor(
    source: string,
    owner: string | undefined,
    iterator: AsyncIterator<T>,
    backlog: () => number,
    forget: () => void,
  ) {
    this.source = source;
    this.owner = owner;
    this.#iterator = iterator;
    this.#backlog = backlog;
    this.#forget = forget;
  }

  next(): Promise<IteratorResult<T>> {
    this.#hasItem = this.#backlog() > 0;
    if (this.#wait && (--this.#wait.itemsLeft === 0 || !this.#hasItem)) this.release();
    const result = this.#iterator.next();
    result.then(this.#onResult, this.#end);
    return result;
  }

  async return(): Promise<IteratorResult<T>> {
    this.#end();
    return (await this.#iterator.return?.()) ?? { value: undefined, done: true };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Resolves when the loop has finished the items that it has now. Undefined without any, or if it is awaited already. */
  caughtUp(): Promise<void> | undefined {
    if (!this.#hasItem || this.isExempt || this.#wait) return undefined;
    return new Promise((resolve) => {
      this.#wait = { itemsLeft: 1 + this.#backlog(), resolve };
    });
  }

  release(): void {
    this.#wait?.resolve();
    this.#wait = undefined;
  }

  readonly #onResult = ({ done }: IteratorResult<T>): void => {
    if (done) this.#end();
    else this.#hasItem = true;
  };

  readonly #end = (): void => {
    this.release();
    this.#forget();
  };
}

/** The program's loops over events, changes and instances. An iterator that is read with next() alone is no loop. */
export class Loops {
  readonly #loops = new Set<Loop<unknown>>();

  /** Follows the loops over `iterator`. `source` names it in a warning, and `backlog` counts the items that wait. */
  follow<I extends AsyncIterator<unknown>>(iterator: I, source: string, backlog: () => number = () => 0): I {
    const begin = (): Loop<unknown> => {
      const [owner] = callersOf(begin);
      const loop: Loop<unknown> = new Loop(source, owner, iterator, backlog, () => this.#loops.delete(loop));
      this.#loops.add(loop);
      return loop;
    };
    return Object.defineProperty(iterator, Symbol.asyncIterator, { value: begin, configurable: true, writable: true });
  }

  /** The loops that have work, each with its source and the promise of caughtUp(). */
  busy(): [source: string, caughtUp: Promise<void>][] {
    return [...this.#loops].flatMap((loop) => {
      const caughtUp = loop.caughtUp();
      return caughtUp ? [[loop.source, caughtUp]] : [];
    });
  }

  /** Call this in a function that awaits the end of the node. The loops that await that function are exempt. */
  exemptCallers(): void {
    const callers = this.#loops.size > 0 ? callersOf(this.exemptCallers) : [];
    for (const loop of this.#loops) {
      loop.isExempt ||= loop.owner !== undefined && callers.includes(loop.owner);
      if (loop.isExempt) loop.release();
    }
  }
}

/** Identifies the functions that call or await `callee`, the nearest first, by where their source begins. */
function callersOf(callee: () => unknown): string[] {
  const { stackTraceLimit, prepareStackTrace } = Error;
  const holder: { stack?: unknown } = {};
  // With --frozen-intrinsics, an assignment would throw. The stack is then a text.
  Reflect.set(Error, 'stackTraceLimit', STACK_FRAMES);
  Reflect.set(Error, 'prepareStackTrace', (_: Error, sites: NodeJS.CallSite[]) => sites);
  Error.captureStackTrace(holder, callee);
  const { stack } = holder;
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  const sites: NodeJS.CallSite[] = Array.isArray(stack) ? stack : [];
  // Bun has no enclosing positions.
  return sites.flatMap((site) =>
    site.getEnclosingLineNumber
      ? `${site.getFileName()}:${site.getEnclosingLineNumber()}:${site.getEnclosingColumnNumber()}`
      : [],
  );
}
