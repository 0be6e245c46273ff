import { assert } from '../../core/util/assert.ts';
import { Fifo } from '../../core/util/fifo.ts';
import type { Channel } from './channel.ts';
import type { Run } from './run.ts';
import {
  BATCH_BYTES,
  BATCH_MAX,
  type Demand,
  type Encoded,
  encodeLateReport,
  encodeReport,
  type Poll,
  SOLO,
  type Solo,
} from './wire.ts';

interface Entry {
  readonly serial: number;
  readonly isResult: boolean;
  news: Encoded;
}

/** The results and progress values that wait for the reports to one sender, in their order. */
class Outbox {
  results = 0;
  resultBytes = 0;
  #progressBytes = 0;
  readonly #entries = new Fifo<Entry>();
  /** The last waiting progress value of each job, by serial. */
  readonly #lastProgress = new Map<number, Entry>();

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  addResult(serial: number, news: Encoded): void {
    this.#entries.push({ serial, isResult: true, news });
    this.results++;
    this.resultBytes += news.bytes;
  }

  /** While the waiting values fill a report, a new one replaces the last of its job. That bounds a flood. */
  addProgress(serial: number, news: Encoded): void {
    const last = this.#progressBytes > BATCH_BYTES ? this.#lastProgress.get(serial) : undefined;
    this.#progressBytes += news.bytes - (last?.news.bytes ?? 0);
    if (last) last.news = news;
    else {
      const entry = { serial, isResult: false, news };
      this.#entries.push(entry);
      this.#lastProgress.set(serial, entry);
    }
  }

  /** Removes the entries for one report, and returns their JSON. */
  take(): string[] {
    const texts: string[] = [];
    let room = BATCH_BYTES;
    for (let next = this.#entries.first; next && next.news.bytes <= room; next = this.#entries.first) {
      const { text, bytes } = next.news;
      this.#entries.shift();
      texts.push(text);
      room -= bytes;
      if (next.isResult) {
        this.results--;
        this.resultBytes -= bytes;
      } else {
        this.#progressBytes -= bytes;
        if (this.#lastProgress.get(next.serial) === next) this.#lastProgress.delete(next.serial);
      }
    }
    assert(texts.length > 0 || this.isEmpty, 'each entry fits into a report');
    return texts;
  }
}

/** What a worker knows about one sender: its open poll, its running jobs and their results. */
export class Session {
  readonly member: string;
  readonly boot: string;
  readonly id: number;
  /** True when the sender is this member. */
  readonly isOwn: boolean;
  readonly runs = new Map<number, Run>();
  readonly outbox = new Outbox();
  turn = 0;
  want = 0;
  solo: Solo = SOLO.no;
  /** How many jobs of this turn have started. */
  taken = 0;
  /** The slots that are reserved for this sender, and whether they stand for the whole worker. */
  offer = 0;
  isSolo = false;
  /** True once the shutdown of this member has begun. */
  isEnding = false;
  /** Whether the poll gets its report even without a result or an offer. */
  isDue = false;
  /** When the sender's member was declared dead or has left; undefined while it lives. */
  awayMs: number | undefined;
  /** The worker's ticks since the last poll or report. */
  ticks = 0;
  readonly #channel: Channel;
  /** The report of this turn, for a sender that asks again. It is undefined while the poll is open. */
  #report: string | undefined = '';
  #reportedResults = 0;

  constructor(channel: Channel, member: string, { boot, session }: Poll) {
    this.#channel = channel;
    this.member = member;
    this.boot = boot;
    this.id = session;
    this.isOwn = member === channel.cluster.name;
  }

  /** True while the poll is open, and its sender lives. */
  get isPolling(): boolean {
    return this.#report === undefined && this.awayMs === undefined;
  }

  /** True until the sender has acknowledged all results. */
  get hasResults(): boolean {
    return this.outbox.results + this.#reportedResults > 0;
  }

  /**
   * The slots that the open poll can use. A result makes room for one more, since its caller often submits the next
   * job. Results that need several reports get none, which bounds them.
   */
  get demand(): number {
    if (!this.isPolling || this.outbox.resultBytes > BATCH_BYTES) return 0;
    return Math.min(BATCH_MAX, this.want + this.outbox.results);
  }

  /** Begins the next turn, and resolves with its report or with LATER. */
  begin(poll: Poll): Promise<string> {
    if (this.#report === undefined) this.release();
    this.turn = poll.turn;
    this.ticks = 0;
    this.#report = undefined;
    this.#reportedResults = 0;
    this.setDemand(poll);
    return this.#channel.held.hold(this);
  }

  setDemand({ want, solo = SOLO.no, isUrgent }: Demand): void {
    this.want = want;
    this.solo = solo;
    if (isUrgent) this.isDue = true;
  }

  /** Answers a poll that the sender has asked again. That ends it, so the next turn brings both sides up to date. */
  repeat(): string {
    const report = this.#report ?? this.#endPoll();
    this.#channel.held.answer(this, report);
    return report;
  }

  /** Ends the open poll if there is news, or nothing to wait for. */
  reportIfDue(): void {
    if (this.#report !== undefined) return;
    if (!this.isDue && this.offer === 0 && this.outbox.isEmpty && this.want + this.solo + this.runs.size > 0) return;
    if (!this.#channel.held.answer(this, this.#endPoll())) this.sendReport();
  }

  /** Ends the open poll now, or else the next one at once. */
  release(): void {
    this.isDue = true;
    this.reportIfDue();
  }

  /** Sends the report of this turn, if it has one, in a request of its own. */
  sendReport(): void {
    const { member, boot, id, turn } = this;
    const request = this.#report && encodeLateReport(boot, id, turn, this.#report);
    if (request) void this.#channel.deliver([member], () => (this.turn === turn ? request : undefined));
  }

  /** Returns the report. */
  #endPoll(): string {
    const { results } = this.outbox;
    this.#report = encodeReport(this, this.outbox.take());
    this.#reportedResults = results - this.outbox.results;
    this.ticks = 0;
    this.isDue = false;
    return this.#report;
  }
}
