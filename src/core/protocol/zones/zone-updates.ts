import { MESSAGE } from '../../wire/constants.ts';
import { TIMER } from '../base/timers.ts';
import type { Outbox } from '../packets/outbox.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';
import type { Zones } from './zones.ts';

/** Pause between two packets to the same relay, ms. Updates in the meantime are sent together. */
const PAUSE_MS = 20;
/**
 * The token buckets of a relay: messages per second, and the burst size. The limit keeps a flood in one zone from
 * reaching the other zones. They learn of the dropped updates with the next state exchange.
 */
const MESSAGES_PER_SECOND = 1000;
const MESSAGES_AT_ONCE = 2000;
/** Each update goes to this many relays in every other zone. A different relay of our zone sends each copy. */
const COPIES = 2;
/** A relay's failure is normally known within this time, ms. */
const DETECTION_MS = 1000;

/** The tokens left in a bucket, and when they were counted. */
interface Bucket {
  left: number;
  leftMs: number;
}

/** The updates of one tick by receiver, and our zone's relays at that time. */
interface Sent {
  readonly batches: Map<number, UpdateBatch>;
  readonly atMs: number;
  readonly relays: readonly number[];
}

/**
 * Forwards our zone's updates to the other zones. The relays share the work: a hash of the name of the update's subject
 * selects which of our relays send the update, and which remote relays receive it. A receiving relay spreads the update
 * in its zone as if it had originated there.
 */
export class ZoneUpdates {
  readonly #context: Context;
  readonly #outbox: Outbox;
  readonly #zones: Zones;
  /** Waiting updates by the slot of their receiver. */
  readonly #waiting = new Map<number, UpdateBatch>();
  /** What we have sent lately, the newest first. */
  #sent: Sent[] = [];
  #isPaused = false;
  /** Deaths have a bucket of their own, so that frequent changes of offers never delay them. */
  readonly #alive: Bucket = { left: MESSAGES_AT_ONCE, leftMs: 0 };
  readonly #dead: Bucket = { left: MESSAGES_AT_ONCE, leftMs: 0 };

  constructor(context: Context, outbox: Outbox, zones: Zones) {
    this.#context = context;
    this.#outbox = outbox;
    this.#zones = zones;
  }

  /**
   * Forwards an update about the member in `slot` to the other zones, if we are one of the relays responsible for that
   * member. The encoded update is bytes[start, end).
   */
  pass(slot: number, bytes: Uint8Array, start: number, end: number): void {
    const { members, timers } = this.#context;
    const isDeath = bytes[start] === MESSAGE.dead;
    if (isDeath) this.#redirectIfReceiver(timers.nowMs, slot);
    // Do not forward a suspicion, which matters only in the suspect's own zone. Do not forward an update about a member
    // of another zone either, because that zone's own relays do so.
    if (bytes[start] === MESSAGE.suspect || !this.#zones.has(slot)) return;
    const ours = this.#zones.relays(this.#zones.own);
    const rank = ours.indexOf(members.selfSlot);
    if (rank < 0 || !this.#mayPass(timers.nowMs, isDeath ? this.#dead : this.#alive)) return;
    if (isDeath) this.#repeatIfRelay(timers.nowMs, slot);
    const first = members.ringPosition(slot);
    for (const theirs of this.#zones.others().values()) {
      for (let copy = 0; copy < Math.min(COPIES, Math.max(ours.length, theirs.length)); copy++) {
        if ((first + copy) % ours.length !== rank) continue;
        batchOf(this.#waiting, theirs[(first + copy) % theirs.length] as number).add(bytes, start, end);
      }
    }
    this.#sendSoon(timers.nowMs);
  }

  #sendSoon(nowMs: number): void {
    if (this.#waiting.size === 0 || this.#isPaused) return;
    this.#isPaused = true;
    this.#context.timers.schedule(nowMs, TIMER.zoneUpdates, 0);
  }

  /** A receiver that is gone may not have spread our last updates, so another relay of its zone gets them. */
  #redirectIfReceiver(nowMs: number, goneSlot: number): void {
    for (const batches of [this.#waiting, ...this.#recent(nowMs).map((sent) => sent.batches)]) {
      const batch = batches.get(goneSlot);
      if (batch === undefined) continue;
      batches.delete(goneSlot);
      const other = this.#zones.relays(this.#zones.zoneAt(goneSlot)).find((relay) => relay !== goneSlot);
      if (other !== undefined) batchOf(this.#waiting, other).prepend(batch);
    }
    this.#sendSoon(nowMs);
  }

  /** A relay that had already failed did not send its copy of our last updates, so we send a second one. */
  #repeatIfRelay(nowMs: number, deadSlot: number): void {
    for (const { batches, relays } of this.#recent(nowMs)) {
      if (!relays.includes(deadSlot)) continue;
      for (const [to, batch] of batches) batchOf(this.#waiting, to).prepend(batch);
      batches.clear();
    }
  }

  #recent(nowMs: number): Sent[] {
    return this.#sent.filter(({ atMs }) => nowMs - atMs <= DETECTION_MS);
  }

  #mayPass(nowMs: number, bucket: Bucket): boolean {
    const earned = ((nowMs - bucket.leftMs) / 1000) * MESSAGES_PER_SECOND;
    bucket.left = Math.min(MESSAGES_AT_ONCE, bucket.left + earned);
    bucket.leftMs = nowMs;
    if (bucket.left < 1) {
      this.#context.stats.zoneNewsHeld++;
      return false;
    }
    bucket.left--;
    return true;
  }

  /** Sends the queued updates and starts a pause of PAUSE_MS. If none are queued, the next update is sent at once. */
  tick(nowMs: number): void {
    this.#isPaused = this.#waiting.size > 0;
    if (!this.#isPaused) return;
    const sent: Sent = { batches: new Map(), atMs: nowMs, relays: [...this.#zones.relays(this.#zones.own)] };
    this.#sent = [sent, ...this.#recent(nowMs)];
    for (const [slot, batch] of this.#waiting) {
      // Repeating several packets would double a flood.
      if (batch.bytes <= this.#outbox.updateCapacity) batchOf(sent.batches, slot).prepend(batch);
      batch.send(this.#outbox, [slot]);
    }
    this.#waiting.clear();
    this.#context.timers.schedule(nowMs + PAUSE_MS, TIMER.zoneUpdates, 0);
  }
}

function batchOf(batches: Map<number, UpdateBatch>, slot: number): UpdateBatch {
  const batch = batches.get(slot) ?? new UpdateBatch();
  batches.set(slot, batch);
  return batch;
}
