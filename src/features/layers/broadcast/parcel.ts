import { BATCH_ENTRY_BYTES, BATCH_MESSAGES_MAX, SHORT_BATCH_BYTES_MAX, writeEntry } from '../../../core/wire/batch.ts';
import type { Tally } from './combine.ts';

const NO_BYTES = new Uint8Array(0);

/** A broadcast of this member's program, or a batch of them. */
export interface Post {
  readonly data: Uint8Array;
  /** The number of messages when the data is a batch, else 0. */
  readonly batched: number;
  readonly wantsReport: boolean;
  readonly isOrdered: boolean;
  /** Called when the post counts as sent. */
  readonly started: () => void;
  readonly finished: (tally: Tally) => void;
}

/**
 * The posts that travel as one message. While a parcel waits for room in the flow-control window, later posts are added
 * to it.
 */
export class Parcel {
  readonly wantsReport: boolean;
  readonly isOrdered: boolean;
  readonly openedMs: number;
  /** The size up to which the parcel may grow, bytes. */
  bytesMax = SHORT_BATCH_BYTES_MAX;
  isStarted = false;
  readonly #posts: Post[];
  /** The size of all posts, encoded as a batch. */
  #bytes: number;
  #messages: number;

  constructor(post: Post, nowMs: number) {
    this.openedMs = nowMs;
    this.wantsReport = post.wantsReport;
    this.isOrdered = post.isOrdered;
    this.#posts = [post];
    this.#bytes = bytesInBatch(post);
    this.#messages = post.batched || 1;
  }

  get isBatch(): boolean {
    return this.#messages > 1 || this.#first.batched > 0;
  }

  get length(): number {
    return this.isBatch ? this.#bytes : this.#first.data.length;
  }

  hasRoomFor(post: Post): boolean {
    return (
      post.wantsReport === this.wantsReport &&
      this.#bytes + bytesInBatch(post) <= this.bytesMax &&
      this.#messages + (post.batched || 1) <= BATCH_MESSAGES_MAX
    );
  }

  add(post: Post): void {
    this.#posts.push(post);
    this.#bytes += bytesInBatch(post);
    this.#messages += post.batched || 1;
  }

  encode(): Uint8Array {
    if (this.#posts.length === 1) return this.#first.data;
    const batch = new Uint8Array(this.#bytes);
    let at = 0;
    for (const post of this.#posts) {
      if (post.batched > 0) batch.set(post.data, at);
      else writeEntry(batch, at, NO_BYTES, post.data);
      at += bytesInBatch(post);
    }
    return batch;
  }

  /** Reports the parcel's posts as sent. Only the first call has an effect. */
  started(): void {
    if (this.isStarted) return;
    this.isStarted = true;
    for (const post of this.#posts) post.started();
  }

  readonly finished = (tally: Tally): void => {
    this.started();
    for (const post of this.#posts) post.finished(tally);
  };

  get #first(): Post {
    return this.#posts[0] as Post;
  }
}

function bytesInBatch({ data, batched }: Post): number {
  return data.length + (batched > 0 ? 0 : BATCH_ENTRY_BYTES);
}
