import type { ProgramQueue } from '../../layers/broadcast/receiver.ts';
import { isBatchEvent, isMemberEvent, payloadBytes } from '../../protocol/base/events.ts';
import type { GossipEvent } from '../../protocol/base/types.ts';
import { countEntries } from '../../wire/batch.ts';
import { type Changes, eventsOfRun, RUN_CHANGES, type RuntimeEvent } from './change-log.ts';
import { MergedEvents } from './merge-events.ts';

/** Maximum number of events, and of payload bytes, in one batch. A single event may be larger. */
const EVENTS_PER_BATCH = 256;
const BATCH_BYTES = 1024 * 1024;
/** Maximum number of batches that are on their way to the program. */
const UNTAKEN_MAX = 2;

/** Limits for events that wait because the program is slow. */
export interface EventLimits {
  /** Maximum number of waiting 'message', 'conflict' and 'probe' events. A batch of broadcasts is one event. */
  readonly messages: number;
  /** Maximum total payload size of the waiting messages, bytes. */
  readonly messageBytes: number;
  /**
   * When more than this many events about members are waiting, the events of each member are merged (see MergedEvents).
   */
  readonly memberEvents: number;
}

export const EVENT_LIMITS: EventLimits = {
  messages: 16_384,
  messageBytes: 64 * 1024 * 1024,
  memberEvents: 65_536,
};

/** Counters for events on their way to the program. */
export interface EventStats {
  /** Events that wait, or that were sent to the program's thread but not delivered yet. */
  waiting: number;
  /** Payload bytes of these events. */
  waitingBytes: number;
  /**
   * The number of dropped 'message', 'conflict' and 'probe' events. Such an event is dropped when the program is so
   * slow that 16,384 of these events, or 64 MiB of payload, are already waiting.
   */
  messagesDropped: number;
  /**
   * Events about members that were left out, because later events about the same member supersede them (see
   * MergedEvents).
   */
  memberEventsMerged: number;
}

interface Handed {
  readonly droppable: number;
  readonly bytes: number;
  readonly events: number;
}

/**
 * Holds events back until the program has taken the earlier ones. So even a program that is far behind has to
 * deserialize only a few events per turn of its event loop.
 *
 * The number of waiting events is limited, because the network decides how many arrive. Above the limit, the newest
 * messages are dropped and counted. Events about members are never dropped: when many wait, they are merged, so that
 * only a few per member remain.
 */
export class EventOutbox implements ProgramQueue {
  readonly stats: EventStats = { waiting: 0, waitingBytes: 0, messagesDropped: 0, memberEventsMerged: 0 };
  readonly #send: (events: readonly RuntimeEvent[], taken: () => void) => void;
  readonly #limits: EventLimits;
  readonly #waiting: RuntimeEvent[] = [];
  /** Holds the events that arrived while too many events about members were already waiting. */
  readonly #merged = new MergedEvents();
  /** The number of events that count against the limit `messages`, whether queued here or sent but not yet taken. */
  #droppable = 0;
  /**
   * The payloads for which reserve() has already claimed room under the limits. Their events follow later in this turn.
   */
  readonly #reserved = new Set<Uint8Array>();
  #memberEvents = 0;
  #untaken = 0;

  /** `send` sends a batch, and calls `taken` when all of it was delivered. */
  constructor(send: (events: readonly RuntimeEvent[], taken: () => void) => void, limits: EventLimits = EVENT_LIMITS) {
    this.#send = send;
    this.#limits = limits;
  }

  push(events: readonly RuntimeEvent[]): void {
    for (const event of events) {
      if (event.type === 'changes') this.#addRun(event);
      else this.#add(event);
    }
    this.#hand();
  }

  reserve(payload: Uint8Array): boolean {
    if (!this.#admit(payload.length)) return false;
    this.#reserved.add(payload);
    return true;
  }

  cancel(payload: Uint8Array): void {
    if (!this.#reserved.delete(payload)) return;
    this.#droppable--;
    this.stats.waitingBytes -= payload.length;
  }

  #addRun(run: Changes): void {
    if (this.#memberEvents + run.count <= this.#limits.memberEvents && this.#merged.isEmpty) {
      this.#waiting.push(run);
      this.#memberEvents += run.count;
      this.stats.waiting += run.count;
      return;
    }
    for (const event of eventsOfRun(run)) this.#wait(event);
  }

  #add(event: GossipEvent): void {
    const isReserved = 'payload' in event && this.#reserved.delete(event.payload);
    if (isMemberEvent(event) || isReserved || this.#admit(payloadBytes(event))) this.#wait(event);
    else this.stats.messagesDropped += isBatchEvent(event) ? countEntries(event.payload) : 1;
  }

  /** Counts a droppable event against the limits. Returns false when it does not fit. */
  #admit(bytes: number): boolean {
    const { messages, messageBytes } = this.#limits;
    if (this.#droppable >= messages || (bytes > 0 && this.stats.waitingBytes + bytes > messageBytes)) return false;
    this.#droppable++;
    this.stats.waitingBytes += bytes;
    return true;
  }

  #wait(event: GossipEvent): void {
    let more = 1;
    if (this.#memberEvents < this.#limits.memberEvents && this.#merged.isEmpty) {
      this.#waiting.push(event);
      if (isMemberEvent(event)) this.#memberEvents++;
    } else more = this.#merged.add(event);
    this.stats.waiting += more;
    this.stats.memberEventsMerged += 1 - more;
  }

  #hand(): void {
    while (this.#untaken < UNTAKEN_MAX) {
      const batch = this.#waiting.length > 0 ? this.#nextBatch() : this.#nextMerged();
      if (batch.length === 0) return;
      const handed = { events: 0, droppable: 0, bytes: 0 };
      for (const event of batch) {
        handed.events += event.type === 'changes' ? event.count : 1;
        if (event.type === 'changes' || isMemberEvent(event)) continue;
        handed.droppable++;
        handed.bytes += payloadBytes(event);
      }
      this.#untaken++;
      this.#send(batch, () => this.#taken(handed));
    }
  }

  #nextBatch(): RuntimeEvent[] {
    let end = 0;
    for (let bytes = 0, changes = 0; end < this.#waiting.length && end < EVENTS_PER_BATCH; end++) {
      if (bytes >= BATCH_BYTES || changes >= RUN_CHANGES) break;
      const event = this.#waiting[end] as RuntimeEvent;
      if (event.type === 'changes') {
        changes += event.count;
        this.#memberEvents -= event.count;
      } else if (isMemberEvent(event)) this.#memberEvents--;
      else bytes += payloadBytes(event);
    }
    return this.#waiting.splice(0, end);
  }

  #nextMerged(): GossipEvent[] {
    const batch: GossipEvent[] = [];
    for (let bytes = 0; !this.#merged.isEmpty && batch.length < EVENTS_PER_BATCH && bytes < BATCH_BYTES; ) {
      for (const event of this.#merged.take()) {
        bytes += payloadBytes(event);
        batch.push(event);
      }
    }
    return batch;
  }

  #taken({ events, droppable, bytes }: Handed): void {
    this.#untaken--;
    this.#droppable -= droppable;
    this.stats.waiting -= events;
    this.stats.waitingBytes -= bytes;
    this.#hand();
  }
}
