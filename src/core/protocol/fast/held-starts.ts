import { EXT, STATUS } from '../../wire/constants.ts';
import { TIMER } from '../base/timers.ts';
import type { Outbox } from '../packets/outbox.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';
import { START_HELD_MS } from '../table/mass-start.ts';
import { PacedRelease, RELEASE_BYTES_MAX } from './paced-release.ts';
import type { SliceLeaders } from './slice-leaders.ts';

/** A batch is complete when it has not grown for this long, ms. */
const QUIET_MS = 400;
/** A batch can outgrow RELEASE_BYTES_MAX while the one before it is being released. Beyond this size, nothing is held. */
const WAITING_BYTES_MAX = 4 * RELEASE_BYTES_MAX;

/** Returns the messages with the records that a layer has held, and forgets them. */
export type TakeRecords = () => Uint8Array[];

interface Batch {
  /** The latest alive message of each new member, by slot. */
  readonly updates: Map<number, Uint8Array>;
  takeRecords: TakeRecords | undefined;
  bytes: number;
  readonly beganMs: number;
  grownMs: number;
  /** Our slice when the batch began. It is halved when the cluster grows, and the other half needs the batch too. */
  readonly followers: readonly number[];
}

interface Released {
  readonly updates: Map<number, Uint8Array>;
  readonly records: readonly Uint8Array[];
  /** The members that have got both. */
  readonly replicas: ReadonlySet<number>;
  readonly keptUntilMs: number;
}

/**
 * Turns a mass start (see MassStart) into a few events for our slice. Each packet to the slice costs every member a
 * turn, and those turns would slow the starts down. So a leader collects the announcements of the new members, and each
 * member handles hundreds of them in one turn. All other updates and records overtake the batch.
 *
 * A new member downloads its maps from a member of any slice, which may still be waiting for its own batch. So it also
 * gets the batch that we have released before it was there.
 */
export class HeldStarts {
  readonly #context: Context;
  readonly #outbox: Outbox;
  readonly #leaders: SliceLeaders;
  readonly #release: PacedRelease;
  #batch: Batch | undefined;
  #last: Released | undefined;
  #token = 0;

  constructor(context: Context, outbox: Outbox, leaders: SliceLeaders) {
    this.#context = context;
    this.#outbox = outbox;
    this.#leaders = leaders;
    this.#release = new PacedRelease(context, outbox);
  }

  /** Holds a copy of the alive message about the member in `slot`. Returns false when there is no room for it. */
  holdUpdate(nowMs: number, slot: number, message: Uint8Array): boolean {
    const batch = this.#grow(nowMs, message.length - (this.#batch?.updates.get(slot)?.length ?? 0));
    batch?.updates.set(slot, message.slice());
    return batch !== undefined;
  }

  /** Makes room for `bytes` more of the records that `take` will return. Returns false when there is none. */
  holdRecords(nowMs: number, bytes: number, take: TakeRecords): boolean {
    const batch = this.#grow(nowMs, bytes);
    if (batch) batch.takeRecords = take;
    return batch !== undefined;
  }

  /** Removes the announcement of a member that our slice may not have yet. A later update must not overtake it. */
  takeUpdate(slot: number): Uint8Array | undefined {
    const isReleasing = this.#release.isRunning;
    const message = this.#batch?.updates.get(slot) ?? (isReleasing ? this.#last?.updates.get(slot) : undefined);
    this.#batch?.updates.delete(slot);
    this.#last?.updates.delete(slot);
    return message;
  }

  /** `lateMs` is how late the timer fired. The next step waits as long, so that the receivers' turns stay short. */
  tick(nowMs: number, lateMs: number): void {
    if (this.#last && nowMs >= this.#last.keptUntilMs && !this.#release.isRunning) this.#last = undefined;
    if (this.#batch && nowMs >= dueMsOf(this.#batch) && !this.#release.isRunning)
      this.#beginRelease(nowMs, this.#batch);
    this.#release.step();
    this.#plan(nowMs + 1 + lateMs);
  }

  #grow(nowMs: number, bytes: number): Batch | undefined {
    const before = this.#batch?.bytes ?? 0;
    if (before + bytes > WAITING_BYTES_MAX) return undefined;
    this.#batch ??= {
      updates: new Map(),
      takeRecords: undefined,
      bytes: 0,
      beganMs: nowMs,
      grownMs: nowMs,
      followers: this.#leaders.followers(),
    };
    const batch = this.#batch;
    batch.bytes += bytes;
    batch.grownMs = nowMs;
    const hasFilled = before < RELEASE_BYTES_MAX && batch.bytes >= RELEASE_BYTES_MAX;
    if ((before === 0 || hasFilled) && !this.#release.isRunning) this.#plan(nowMs);
    return batch;
  }

  #plan(earliestMs: number): void {
    const { timers } = this.#context;
    const dueMs = this.#release.isRunning ? 0 : this.#batch ? dueMsOf(this.#batch) : this.#last?.keptUntilMs;
    timers.cancel(this.#token);
    this.#token = dueMs === undefined ? 0 : timers.schedule(Math.max(earliestMs, dueMs), TIMER.heldStarts, 0);
  }

  #beginRelease(nowMs: number, { updates, takeRecords, followers }: Batch): void {
    const { members } = this.#context;
    const records = takeRecords?.() ?? [];
    const receivers = new Set([...followers, ...this.#leaders.followers()]);
    const replicas = new Set([...receivers].filter((slot) => (members.ext(slot) & EXT.state) !== 0));
    const next = this.#leaders.nextLeader();
    if (next >= 0) receivers.add(next);
    this.#send(updates, records, replicas);
    this.#send(updates, [], without(receivers, replicas));
    if (this.#last) this.#send(this.#last.updates, this.#last.records, without(replicas, this.#last.replicas));
    this.#last = { updates, records, replicas, keptUntilMs: nowMs + 2 * START_HELD_MS };
    this.#batch = undefined;
  }

  /** Leaves out the members that have gone meanwhile. A receiver that does not know them has ignored that news. */
  #send(updates: Batch['updates'], records: readonly Uint8Array[], to: ReadonlySet<number>): void {
    if (to.size === 0) return;
    const { members } = this.#context;
    const living = [...updates].flatMap(([slot, message]) => (members.status(slot) <= STATUS.suspect ? [message] : []));
    this.#release.add(UpdateBatch.encoded(this.#outbox, [...living, ...records]), to);
  }
}

function dueMsOf({ bytes, beganMs, grownMs }: Batch): number {
  return bytes >= RELEASE_BYTES_MAX ? 0 : Math.min(grownMs + QUIET_MS, beganMs + START_HELD_MS);
}

function without(slots: ReadonlySet<number>, others: ReadonlySet<number>): Set<number> {
  return new Set([...slots].filter((slot) => !others.has(slot)));
}
