import { isBatchEvent, payloadBytes } from '../../core/protocol/base/events.ts';
import type { ProgramQueue } from '../../core/protocol/built-in.ts';
import { assert } from '../../core/util/assert.ts';
import { Fifo } from '../../core/util/fifo.ts';
import { countEntries } from '../../core/wire/batch.ts';
import { eventsOfRun, RUN_CHANGES, type RuntimeEvent } from '../bridge/change-log.ts';
import { fenceEvent, gapEvent, LANE, ruleOf, senderOf } from '../bridge/event-rules.ts';
import { MergedEvents } from './merge-events.ts';

/** Maximum number of events, and of payload bytes, in one batch. A single event may be larger. */
const EVENTS_PER_BATCH = 256;
const BATCH_BYTES = 1024 * 1024;
/** Maximum number of batches of one lane that are on their way to the program. */
const UNTAKEN_MAX = 2;

/** Limits for events that wait because the program is slow. */
export interface EventLimits {
  /** Maximum number of waiting events in each of the lanes `control` and `program`. A batch of broadcasts is one event. */
  readonly messages: number;
  /** Maximum total payload size in each of these lanes, bytes. */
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
   * The number of messages, requests and 'probe' events that were dropped or refused, because the program is so slow
   * that 16,384 of them, or 64 MiB of payload, were already waiting.
   */
  messagesDropped: number;
  /**
   * Events about members that were left out, because later events about the same member supersede them (see
   * MergedEvents).
   */
  memberEventsMerged: number;
}

/**
 * A reliable message may exceed the limits by this factor. The engine accepts it a moment before its event is queued,
 * and cannot refuse the messages that arrive on a link between engines.
 */
const ACCEPTED_FACTOR = 2;

class LaneQueue {
  readonly waiting = new Fifo<RuntimeEvent>();
  /** The events and payload bytes that are reserved, wait here, or are on their way to the program. */
  events = 0;
  bytes = 0;
  /** The batches that are on their way to the program. */
  untaken = 0;
}

/**
 * Holds events back until the program has taken the earlier ones. So even a program that is far behind has to
 * deserialize only a few events per turn of its event loop.
 *
 * The number of waiting events is limited, because the network decides how many arrive. event-rules.ts says what happens
 * to each kind at its limit.
 */
export class EventOutbox implements ProgramQueue {
  readonly #send: (events: readonly RuntimeEvent[], taken: () => void) => void;
  readonly #limits: EventLimits;
  readonly #lanes = [new LaneQueue(), new LaneQueue(), new LaneQueue()] as const;
  readonly #state = this.#lanes[LANE.state];
  readonly #program = this.#lanes[LANE.program];
  /** Holds the changes of state that arrived while too many were already waiting. */
  readonly #merged = new MergedEvents();
  /**
   * The payloads for which reserve() has already claimed room under the limits. Their events follow later in this turn.
   */
  readonly #reserved = new Set<Uint8Array>();
  /** The last message of each sender that the program has not taken, unless a `release` follows it already. */
  readonly #lastMessages = new Map<string, RuntimeEvent>();
  #mergedCount = 0;
  /** The number of messages that were dropped or refused. */
  dropped = 0;

  /** `send` sends a batch of one lane, and calls `taken` when all of it was delivered. */
  constructor(send: (events: readonly RuntimeEvent[], taken: () => void) => void, limits: EventLimits = EVENT_LIMITS) {
    this.#send = send;
    this.#limits = limits;
  }

  get stats(): EventStats {
    return {
      waiting: this.#lanes.reduce((sum, { events }) => sum + events, 0),
      waitingBytes: this.#lanes.reduce((sum, { bytes }) => sum + bytes, 0),
      messagesDropped: this.dropped,
      memberEventsMerged: this.#mergedCount,
    };
  }

  push(events: readonly RuntimeEvent[]): void {
    const { waiting } = this.#program;
    for (const event of events) {
      if (event.type === 'hold') this.#addFence(event);
      else this.#add(event);
      if (waiting.size > 0 && waiting.at(waiting.size - 1) === event) this.#lastMessages.set(senderOf(event), event);
    }
    this.#hand();
  }

  reserve(payload: Uint8Array): boolean {
    if (!this.#hasRoom(this.#program, payload.length)) return false;
    this.#reserved.add(payload);
    count(this.#program, 1, payload.length);
    return true;
  }

  cancel(payload: Uint8Array): void {
    if (this.#reserved.delete(payload)) count(this.#program, -1, -payload.length);
  }

  accepts(bytes: number): boolean {
    const hasRoom = this.#hasRoom(this.#program, bytes);
    if (!hasRoom) this.dropped++;
    return hasRoom;
  }

  #add(event: RuntimeEvent): void {
    const { lane: index, overflow } = ruleOf(event);
    const lane = this.#lanes[index];
    if (event.type === 'changes' || overflow === 'merge') this.#addState(event);
    else if ('payload' in event && this.#reserved.delete(event.payload)) lane.waiting.push(event);
    else if (overflow === 'keep') {
      if (!isGap(event) || !isGap(lane.waiting.at(lane.waiting.size - 1))) enqueue(lane, event);
    } else if (this.#hasRoom(lane, payloadBytes(event), overflow === 'refuse' ? ACCEPTED_FACTOR : 1))
      enqueue(lane, event);
    else {
      this.dropped += isBatchEvent(event) ? countEntries(event.payload) : 1;
      if (event.type === 'topic') this.#add(gapEvent('overflow'));
    }
  }

  /** A `hold` is needed only while messages of its member wait. Among merged events it would have no place. */
  #addFence(hold: RuntimeEvent): void {
    if (!this.#merged.isEmpty || !this.#lastMessages.delete(senderOf(hold))) return;
    enqueue(this.#state, hold);
    this.#add(fenceEvent('release', senderOf(hold), LANE.program));
  }

  #forget(taken: readonly RuntimeEvent[]): void {
    for (const event of taken)
      if (this.#lastMessages.get(senderOf(event)) === event) this.#lastMessages.delete(senderOf(event));
  }

  #addState(event: RuntimeEvent): void {
    if (this.#merged.isEmpty && this.#state.events + sizeOf(event) <= this.#limits.memberEvents) {
      enqueue(this.#state, event);
      return;
    }
    for (const one of event.type === 'changes' ? eventsOfRun(event) : [event]) {
      const more = this.#merged.add(one);
      count(this.#state, more, 0);
      this.#mergedCount += 1 - more;
    }
  }

  #hasRoom(lane: LaneQueue, bytes: number, factor = 1): boolean {
    const { messages, messageBytes } = this.#limits;
    return lane.events < factor * messages && (bytes === 0 || lane.bytes + bytes <= factor * messageBytes);
  }

  #hand(): void {
    for (const lane of this.#lanes) {
      while (lane.untaken < UNTAKEN_MAX && this.#hasWaiting(lane)) {
        const { batch, events, bytes } = this.#takeBatch(lane);
        lane.untaken++;
        this.#send(batch, () => {
          assert(lane.untaken-- > 0, 'a batch is taken once');
          count(lane, -events, -bytes);
          if (lane === this.#program) this.#forget(batch);
          this.#hand();
        });
      }
      // A message must not reach the program before the 'join' of its sender.
      if (this.#hasWaiting(this.#state)) return;
    }
  }

  #hasWaiting(lane: LaneQueue): boolean {
    return lane.waiting.size > 0 || (lane === this.#state && !this.#merged.isEmpty);
  }

  #takeBatch(lane: LaneQueue): { batch: RuntimeEvent[]; events: number; bytes: number } {
    const batch: RuntimeEvent[] = [];
    let [events, bytes] = [0, 0];
    while (this.#hasWaiting(lane) && batch.length < EVENTS_PER_BATCH && events < RUN_CHANGES && bytes < BATCH_BYTES) {
      if (lane.waiting.size === 0) for (const event of this.#merged.take()) lane.waiting.push(event);
      const event = lane.waiting.shift() as RuntimeEvent;
      batch.push(event);
      events += sizeOf(event);
      bytes += bytesOf(event);
    }
    return { batch, events, bytes };
  }
}

const sizeOf = (event: RuntimeEvent): number => (event.type === 'changes' ? event.count : 1);
const isGap = (event: RuntimeEvent | undefined): boolean => event?.type === 'gap';
const bytesOf = (event: RuntimeEvent): number => (event.type === 'changes' ? 0 : payloadBytes(event));

function enqueue(lane: LaneQueue, event: RuntimeEvent): void {
  lane.waiting.push(event);
  count(lane, sizeOf(event), bytesOf(event));
}

function count(lane: LaneQueue, events: number, bytes: number): void {
  lane.events += events;
  lane.bytes += bytes;
  assert(lane.events > 0 ? lane.bytes >= 0 : lane.events === 0 && lane.bytes === 0, 'a lane counts each event once');
}
