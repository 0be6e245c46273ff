import { BoundedMap } from '../../util/bounded-map.ts';
import { Fifo } from '../../util/fifo.ts';
import { LOADS_MAX } from '../load-queue.ts';

/** Maximum number of due alarms that wait for their start. A later poll finds the others again. */
const WAITING_MAX = 65_536;
/** Maximum number of alarms started per turn of the event loop, so that a burst does not delay calls or the lease. */
const STARTS_PER_TURN = 256;
/** This many alarms of one shard start in a row, so that they share their commits. Then it is the next shard's turn. */
const STARTS_PER_SHARD = 64;
/** While over half of the places are taken, the next starts wait this long for more, so that they share their statements, ms. */
const GATHER_MS = 20;

interface StartPort {
  after(ms: number, run: () => void): () => void;
  soon(run: () => void): void;
  /** The alarm of this key is among the next to start. */
  prefetch(shard: number, key: string): void;
  /** Runs the alarm of a key. `done` is called when the run has committed, failed or was refused. */
  start(key: string, done: () => void): void;
}

/** The alarms of one kind, each with the function that reports its end. */
class Lane {
  readonly waiting = new Map<string, () => void>();
  readonly running = new Map<string, () => void>();
  /** The keys of `waiting` that start next. */
  readonly #next = new Fifo<string>();
  /** Its other keys, the oldest first. The first shard has the turn. */
  readonly #byShard = new Map<number, Fifo<string>>();
  #inRow = 0;

  add(shard: number, key: string, end: () => void): void {
    const keys = this.#byShard.get(shard) ?? new Fifo();
    keys.push(key);
    this.#byShard.set(shard, keys);
    this.waiting.set(key, end);
  }

  /** Moves the next alarm from `waiting` to `running`, and returns its key. */
  start(): string {
    const key = this.#next.shift() ?? this.#choose().key;
    this.running.set(key, this.waiting.get(key) as () => void);
    this.waiting.delete(key);
    return key;
  }

  /** Chooses the next `count` alarms ahead of their start, so that their actors load while others run. */
  lookAhead(count: number, port: StartPort): void {
    while (this.#next.size < count && this.#byShard.size > 0) {
      const { shard, key } = this.#choose();
      this.#next.push(key);
      port.prefetch(shard, key);
    }
  }

  #choose(): { shard: number; key: string } {
    const [shard, keys] = this.#byShard.entries().next().value as [number, Fifo<string>];
    const key = keys.shift() as string;
    if (++this.#inRow === STARTS_PER_SHARD || keys.size === 0) {
      this.#inRow = 0;
      this.#byShard.delete(shard);
      if (keys.size > 0) this.#byShard.set(shard, keys);
    }
    return { shard, key };
  }
}

/**
 * Limits how many alarms of a host run at once, because their handlers share the database and the process with calls.
 * Retries get at most half of the places, so handlers that keep hanging cannot starve the others.
 */
export class StartQueue {
  readonly #max: number;
  readonly #port: StartPort;
  readonly #first = new Lane();
  readonly #retries = new Lane();
  /** The keys whose last attempt on this host has failed. */
  readonly #failed = new BoundedMap<string, true>(WAITING_MAX);
  #isPlanned = false;
  #cancelGathering: (() => void) | undefined;

  constructor(max: number, port: StartPort) {
    this.#max = max;
    this.#port = port;
  }

  /** Resolves when the run has ended, or at once if the key is here already or the queue is full. */
  run(shard: number, key: string): Promise<void> {
    const lanes = [this.#first, this.#retries];
    const isKnown = lanes.some(({ waiting, running }) => waiting.has(key) || running.has(key));
    if (isKnown || this.#first.waiting.size + this.#retries.waiting.size >= WAITING_MAX) return Promise.resolve();
    return new Promise((resolve) => {
      (this.#failed.has(key) ? this.#retries : this.#first).add(shard, key, resolve);
      this.#plan();
    });
  }

  /** Frees the place of a handler that has ended. Its commit needs none. */
  release(key: string, hasFailed: boolean): void {
    if (hasFailed) this.#failed.set(key, true);
    else this.#failed.delete(key);
    this.#first.running.delete(key);
    this.#retries.running.delete(key);
    this.#plan();
  }

  #nextLane(): Lane | undefined {
    const [first, retries] = [this.#first, this.#retries];
    if (first.running.size + retries.running.size >= this.#max) return undefined;
    if (retries.waiting.size > 0 && 2 * retries.running.size < this.#max) return retries;
    return first.waiting.size > 0 ? first : undefined;
  }

  #plan(): void {
    if (this.#isPlanned || !this.#nextLane()) return;
    if (2 * (this.#first.running.size + this.#retries.running.size) <= this.#max) this.#startSoon();
    else this.#cancelGathering ??= this.#port.after(GATHER_MS, () => this.#startSoon());
  }

  #startSoon(): void {
    this.#cancelGathering?.();
    this.#cancelGathering = undefined;
    this.#isPlanned = true;
    this.#port.soon(() => {
      for (let left = STARTS_PER_TURN, lane = this.#nextLane(); lane && left > 0; left--, lane = this.#nextLane())
        this.#start(lane);
      this.#first.lookAhead(Math.min(this.#max, LOADS_MAX), this.#port);
      this.#isPlanned = false;
      this.#plan();
    });
  }

  #start(lane: Lane): void {
    const { running } = lane;
    const key = lane.start();
    const resolve = running.get(key) as () => void;
    this.#port.start(key, () => {
      if (running.get(key) === resolve) running.delete(key);
      this.#plan();
      resolve();
    });
  }
}
