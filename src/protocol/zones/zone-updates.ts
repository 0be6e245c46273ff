import { MESSAGE } from '../../wire/constants.ts';
import { TIMER } from '../base/timers.ts';
import type { Outbox } from '../packets/outbox.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';
import type { Zones } from './zones.ts';

/** Pause between two packets to the same relay, ms. Updates in the meantime are sent together. */
const PAUSE_MS = 20;
/**
 * The token bucket of a relay: messages per second, and the burst size. The limit keeps a flood in one zone from
 * reaching the other zones. They learn of the dropped updates with the next state exchange.
 */
const MESSAGES_PER_SECOND = 200;
const MESSAGES_AT_ONCE = 2000;
/** Each update goes to this many relays in every other zone. A different relay of our zone sends each copy. */
const COPIES = 2;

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
  /**
   * The updates of the last tick, by receiver. If the pause brings no others, they are sent once more: while a relay is
   * dead, only one copy crosses, and the repair of its loss takes a second or longer.
   */
  readonly #repeats = new Map<number, UpdateBatch>();
  #isPaused = false;
  /** The tokens left in the bucket, and when they were counted. */
  #left = MESSAGES_AT_ONCE;
  #leftMs = 0;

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
    // Do not forward a suspicion, which matters only in the suspect's own zone. Do not forward an update about a member
    // of another zone either, because that zone's own relays do so.
    if (bytes[start] === MESSAGE.suspect || !this.#zones.has(slot)) return;
    const ours = this.#zones.relays(this.#zones.own);
    const rank = ours.indexOf(members.selfSlot);
    if (rank < 0 || !this.#mayPass(timers.nowMs)) return;
    const first = members.ringPosition(slot);
    for (const theirs of this.#zones.others().values()) {
      for (let copy = 0; copy < Math.min(COPIES, Math.max(ours.length, theirs.length)); copy++) {
        if ((first + copy) % ours.length !== rank) continue;
        const to = theirs[(first + copy) % theirs.length] as number;
        let batch = this.#waiting.get(to);
        if (batch === undefined) {
          batch = new UpdateBatch();
          this.#waiting.set(to, batch);
        }
        batch.add(bytes, start, end);
      }
    }
    if (this.#waiting.size > 0 && !this.#isPaused) {
      this.#isPaused = true;
      timers.schedule(timers.nowMs, TIMER.zoneUpdates, 0);
    }
  }

  #mayPass(nowMs: number): boolean {
    const earned = ((nowMs - this.#leftMs) / 1000) * MESSAGES_PER_SECOND;
    this.#left = Math.min(MESSAGES_AT_ONCE, this.#left + earned);
    this.#leftMs = nowMs;
    if (this.#left < 1) {
      this.#context.stats.zoneNewsHeld++;
      return false;
    }
    this.#left--;
    return true;
  }

  /** Sends the queued updates and starts a pause of PAUSE_MS. If none are queued, the next update is sent at once. */
  tick(nowMs: number): void {
    this.#isPaused = this.#waiting.size > 0;
    if (!this.#isPaused) for (const [slot, batch] of this.#repeats) batch.send(this.#outbox, [slot]);
    this.#repeats.clear();
    if (!this.#isPaused) return;
    for (const [slot, batch] of this.#waiting) {
      const repeat = new UpdateBatch();
      repeat.prepend(batch);
      // Repeating several packets would double a flood.
      if (batch.send(this.#outbox, [slot]) === 1) this.#repeats.set(slot, repeat);
    }
    this.#waiting.clear();
    this.#context.timers.schedule(nowMs + PAUSE_MS, TIMER.zoneUpdates, 0);
  }
}
