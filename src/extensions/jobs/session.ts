import { assert } from '../../core/util/assert.ts';
import { Fifo } from '../../core/util/fifo.ts';
import type { Channel } from './channel.ts';
import type { Run } from './run.ts';
import { BATCH_BYTES, BATCH_MAX, type Encoded, encodeLateReport, encodeReport, type Poll } from './wire.ts';

/** An open poll gets no slots when its sender has not asked again for this many ticks. */
const STALE_TICKS = 7;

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
  /** Whether the poll gets its report even without a result or an offer. */
  isDue = false;
  /** The worker's ticks since the last poll or report. */
  ticks = 0;
  readonly #channel: Channel;
  readonly #results = new Fifo<Encoded>();
  #resultBytes = 0;
  /** The report of this turn, for a sender that asks again. It is undefined while the poll is open. */
  #report: string | undefined = '';
  #reportedResults = 0;

  constructor(channel: Channel, member: string, { boot, session }: Poll) {
    this.#channel = channel;
    this.member = member;
    this.boot = boot;
    this.id = session;
  }

  /** True while the poll is open, and its sender still asks for the report. */
  get isPolling(): boolean {
    return this.#report === undefined && this.ticks < STALE_TICKS;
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

  /** Begins the next turn, and resolves with its report or with LATER. */
  begin({ turn, want }: Poll): Promise<string> {
    this.release();
    this.turn = turn;
    this.want = want;
    this.ticks = 0;
    this.#report = undefined;
    this.#reportedResults = 0;
    return this.#channel.held.hold(this);
  }

  /** Answers a poll that the sender has asked again. That ends it, so the next turn makes up for a lost nudge. */
  repeat(): string {
    const report = this.#report ?? this.#endPoll();
    this.#channel.held.answer(this, report);
    return report;
  }

  addResult(serial: number, result: Encoded): void {
    this.runs.delete(serial);
    this.#results.push(result);
    this.#resultBytes += result.bytes;
  }

  /** Ends the open poll if there is news, or nothing to wait for. */
  reportIfDue(): void {
    if (this.#report !== undefined) return;
    if (!this.isDue && this.offer + this.#results.size === 0 && this.want + this.runs.size > 0) return;
    const report = this.#endPoll();
    if (!this.#channel.held.answer(this, report))
      void this.#channel.ask([this.member], encodeLateReport(this.boot, this.id, this.turn, report));
  }

  /** Ends the open poll now, if there is one. */
  release(): void {
    this.isDue = true;
    this.reportIfDue();
  }

  /** Returns the report. */
  #endPoll(): string {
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
    return this.#report;
  }
}
