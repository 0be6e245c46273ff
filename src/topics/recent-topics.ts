import type { Loss } from './wire.ts';

/** Between this many topics and twice as many are remembered. */
const GENERATION = 1024;

/** The messages that a publisher passes to its outlets together. */
export interface Batch {
  /** Counts from 1. */
  readonly serial: number;
  /** When they were passed on. */
  atMs: number;
}

/** The last batch of each topic. The topic '' stands for all that were forgotten. */
export type LastBatches = ReadonlyMap<string, Batch>;

/** Remembers when each topic was last published, so that a gap can name the topics that it concerns. */
export class RecentTopics {
  #young = new Map<string, Batch>();
  #old = new Map<string, Batch>();
  #oldEnd: Batch | undefined;
  #lastTopic = '';
  #lastBatch: Batch | undefined;
  #snapshot: LastBatches | undefined;

  note(topic: string, batch: Batch): void {
    if (batch === this.#lastBatch && topic === this.#lastTopic) return;
    this.#lastTopic = topic;
    this.#lastBatch = batch;
    this.#snapshot = undefined;
    if (this.#young.set(topic, batch).size < GENERATION) return;
    this.#old = this.#oldEnd ? this.#young.set('', this.#oldEnd) : this.#young;
    this.#oldEnd = batch;
    this.#young = new Map();
  }

  /** A copy that later messages do not change. */
  get snapshot(): LastBatches {
    this.#snapshot ??= new Map([...this.#old, ...this.#young]);
    return this.#snapshot;
  }
}

/** What a member may have lost that lacks the batches from `serial` on. */
export function lossesSince(batches: LastBatches, serial: number, nowMs: number): Loss[] {
  return [...batches].flatMap(([topic, batch]) => (batch.serial < serial ? [] : { topic, ageMs: nowMs - batch.atMs }));
}
