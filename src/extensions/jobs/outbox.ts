import { assert } from '../../core/util/assert.ts';
import { Fifo } from '../../core/util/fifo.ts';
import { BATCH_BYTES, type Encoded } from './wire.ts';

interface Entry {
  readonly serial: number;
  readonly isResult: boolean;
  news: Encoded;
}

/** The results and progress values that wait for the reports to one sender, in their order. */
export class Outbox {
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
