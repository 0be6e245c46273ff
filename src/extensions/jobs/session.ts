import { assert } from '../../core/util/assert.ts';
import { Fifo } from '../../core/util/fifo.ts';
import type { Run } from './run.ts';
import { BATCH_BYTES, BATCH_MAX, type Encoded, encodeReport, type Poll } from './wire.ts';

/** What a worker knows about one sender: its open poll, its running jobs and their results. */
export class Session {
  readonly member: string;
  readonly boot: string;
  readonly id: number;
  readonly runs = new Map<number, Run>();
  turn = 0;
  want = 0;
  /** How many jobs of this turn have started. */
  taken = 0;
  /** The slots that are reserved for this sender. */
  offer = 0;
  /** Whether the poll is answered even without a result or an offer. */
  isDue = false;
  /** The worker's ticks since the last poll or report. */
  ticks = 0;
  readonly #results = new Fifo<Encoded>();
  #resultBytes = 0;
  /** The report of this turn, for a sender that asks again. */
  #report = '';
  #reportedResults = 0;
  #answer: ((report: string) => void) | undefined;

  constructor(member: string, { boot, session }: Poll) {
    this.member = member;
    this.boot = boot;
    this.id = session;
  }

  get isPolling(): boolean {
    return this.#answer !== undefined;
  }

  /** True until the sender has acknowledged all results. */
  get hasResults(): boolean {
    return this.#results.size + this.#reportedResults > 0;
  }

  /**
   * The slots that the open poll can use. A result makes room for one more, since its caller often submits the next
   * job. Results that need several reports get none, which bounds them.
   */
  get demand(): number {
    if (!this.isPolling || this.#resultBytes > BATCH_BYTES) return 0;
    return Math.min(BATCH_MAX, this.want + this.#results.size);
  }

  /** Begins the next turn, and resolves with its report. */
  begin({ turn, want }: Poll): Promise<string> {
    this.release();
    this.turn = turn;
    this.want = want;
    this.ticks = 0;
    this.#report = '';
    this.#reportedResults = 0;
    return this.#hold();
  }

  /** Answers a poll that the sender has asked again. */
  repeat(): string | Promise<string> {
    return this.isPolling ? this.#hold() : this.#report;
  }

  addResult(serial: number, result: Encoded): void {
    this.runs.delete(serial);
    this.#results.push(result);
    this.#resultBytes += result.bytes;
  }

  /** Answers the open poll if there is news, or nothing to wait for. */
  reportIfDue(): void {
    if (!this.isPolling) return;
    if (!this.isDue && this.offer + this.#results.size === 0 && this.want + this.runs.size > 0) return;
    const texts: string[] = [];
    let bytes = 0;
    for (let next = this.#results.first; next && bytes + next.bytes <= BATCH_BYTES; next = this.#results.first) {
      this.#results.shift();
      bytes += next.bytes;
      texts.push(next.text);
    }
    assert(texts.length > 0 || this.#results.size === 0, 'each result fits into a report');
    this.#resultBytes -= bytes;
    this.#reportedResults = texts.length;
    this.#report = encodeReport(this.taken, this.offer, texts);
    this.ticks = 0;
    this.#answer?.(this.#report);
    this.#answer = undefined;
  }

  /** Answers the open poll now, if there is one. */
  release(): void {
    this.isDue = true;
    this.reportIfDue();
  }

  #hold(): Promise<string> {
    const earlier = this.#answer;
    // The requests of one turn may arrive in any order, and only one is still awaited. So all get the report.
    return new Promise((resolve) => {
      this.#answer = (report) => {
        earlier?.(report);
        resolve(report);
      };
    });
  }
}
