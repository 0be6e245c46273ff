/**
 * The size of the shared memory, bytes. A run is a batch of member events (change-log.ts), and at most two runs are in
 * flight. This size holds two runs if the members' names and metadata have typical lengths.
 */
export const SHARED_RUNS_BYTES = 256 * 1024;
/** Memory layout: word 0 counts the unread runs (batches of events). The runs follow, each preceded by its length. */
const UNREAD = 0;
const FIRST = 1;

/**
 * Carries runs of member events (see change-log.ts) to the program's thread in shared memory. The message for a run
 * then holds only the run's position, and posting it costs half as much as cloning an array.
 */
export class SharedRuns {
  readonly #words: Int32Array;
  #end = FIRST;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory);
  }

  /** Writes a batch of events, on the engine's thread. Returns its position, or undefined when there is no space. */
  write(run: Int32Array): number | undefined {
    const words = this.#words;
    const at = Atomics.load(words, UNREAD) === 0 ? FIRST : this.#end;
    if (at + 1 + run.length > words.length) return undefined;
    words[at] = run.length;
    words.set(run, at + 1);
    this.#end = at + 1 + run.length;
    Atomics.add(words, UNREAD, 1);
    return at;
  }

  /** Copies out the batch at position `at`, on the program's thread. Call it exactly once for each write(). */
  read(at: number): Int32Array {
    const words = this.#words;
    const run = words.slice(at + 1, at + 1 + (words[at] as number));
    Atomics.sub(words, UNREAD, 1);
    return run;
  }
}
