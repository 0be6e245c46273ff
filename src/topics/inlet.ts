import { FRAME, type Frame } from '../calls/frames.ts';
import { assert } from '../util/assert.ts';
import { releaseRecord } from '../util/record-pool.ts';
import type { GapScope, TopicsPort } from './port.ts';
import { TopicLink, type TopicLinkOwner } from './topic-link.ts';
import { countMessages, parseLosses, SIGNAL } from './wire.ts';

/** A publisher gets no credit while this much of its messages waits for the listeners. */
const BEHIND_BYTES = 512 * 1024;
/** How long a publisher has to end a link that is retired, ms. */
const RETIRE_MS = 10_000;

export interface InletHost {
  readonly port: TopicsPort;
  /** Called with the first frame. */
  greet(inlet: Inlet): void;
  onSynced(): void;
  onClosed(inlet: Inlet): void;
}

/** The subscriber's end of the link from one publisher. */
export class Inlet implements TopicLinkOwner {
  readonly link: TopicLink;
  /** The id of the latest SIGNAL.sync that the publisher has answered. */
  syncedId: number;
  /** The latest sync for which subscribed() has stopped waiting. Until its answer, messages can go missing. */
  overdueId = 0;
  /** True once no message follows, so that the end of the link loses nothing. */
  isEnded = false;
  readonly #host: InletHost;
  /** What has arrived while the publisher counts as dead. Listeners get it after its 'join'. The window bounds it. */
  readonly #held: (() => void)[] = [];
  #isGreeted = false;
  #undeliveredBytes = 0;
  #cancelDeadline: (() => void) | undefined;

  constructor(host: InletHost, id: number, member: string, syncedId: number) {
    this.#host = host;
    this.syncedId = syncedId;
    this.link = new TopicLink(host.port.links, id, member, this);
  }

  onFrame({ kind, service, id, body }: Frame): boolean {
    if (!this.#isGreeted) {
      this.#isGreeted = true;
      this.#host.greet(this);
    } else if (kind !== FRAME.message) return false;
    else if (service === SIGNAL.messages) return this.#deliver(body);
    else if (service === SIGNAL.gap)
      this.#gap(body[0] === 1 ? 'overflow' : 'loss', { losses: parseLosses(body.subarray(1), id) });
    else if (service === SIGNAL.synced) this.#onSynced(id);
    else if (service === SIGNAL.end) {
      this.isEnded = true;
      this.#onSynced(Number.POSITIVE_INFINITY);
      this.link.send(SIGNAL.ended);
    } else return false;
    return true;
  }

  /** Asks the publisher to end this link without a loss. It opens another when it has a message. */
  retire(): void {
    if (this.#cancelDeadline) return;
    this.#cancelDeadline = this.#host.port.clock.after(RETIRE_MS, () => this.link.break('it does not end the link'));
    this.link.send(SIGNAL.retire);
  }

  onExpired(): void {
    this.retire();
  }

  onBroken(): void {
    this.close();
    if (!this.isEnded) this.#host.port.gap('loss', { losses: [{ topic: '', ageMs: 0 }] });
  }

  release(): void {
    for (const pass of this.#held.splice(0)) pass();
  }

  close(): void {
    this.release();
    this.#cancelDeadline?.();
    this.link.close();
    this.#host.onClosed(this);
  }

  #onSynced(id: number): void {
    const lateId = Math.min(id, this.overdueId);
    if (this.syncedId < lateId) this.#gap('loss', { syncIds: [this.syncedId, lateId] });
    this.syncedId = Math.max(this.syncedId, id);
    this.#host.onSynced();
  }

  /** No older message may follow a gap. */
  #gap(reason: 'loss' | 'overflow', scope: GapScope): void {
    this.release();
    this.#host.port.gap(reason, scope);
  }

  #deliver(chunk: Uint8Array): boolean {
    const count = countMessages(chunk);
    if (count === 0) return false;
    const { length } = chunk;
    const fillsRecord = this.link.fillsRecord(chunk);
    this.#count(length);
    const taken = (): void => {
      // The listeners have got copies.
      if (fillsRecord) releaseRecord(chunk);
      const wasBehind = this.link.isBehind;
      this.#count(-length);
      if (wasBehind) this.link.flush();
    };
    const { port } = this.#host;
    const { member } = this.link;
    if (port.isAway(member)) this.#held.push(() => port.deliver(member, chunk, count, taken));
    else port.deliver(member, chunk, count, taken);
    return true;
  }

  #count(bytes: number): void {
    this.#undeliveredBytes += bytes;
    assert(this.#undeliveredBytes >= 0, 'a chunk is taken once');
    this.link.isBehind = this.#undeliveredBytes >= BEHIND_BYTES;
  }
}
