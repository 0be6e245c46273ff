import type { PacketCodec } from '../../kernels/contract.ts';
import type { Address } from '../../util/address.ts';
import { BoundedMap } from '../../util/bounded-map.ts';
import { bytesOf, textOf } from '../../util/bytes.ts';
import { EVIDENCE, MESSAGE, STATUS } from '../../wire/constants.ts';
import { encodeDead } from '../../wire/messages.ts';
import { UPDATE_BYTES_MAX } from '../packets/direct-updates.ts';
import type { Outbox } from '../packets/outbox.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';
import { RecordView } from '../table/record-view.ts';

/** The number of ended processes that are remembered. A further one replaces the oldest. */
export const ENDED_MAX = 1024;
/** This many returned members are told of the ends when the sender of a stale row is unknown. They tell the others. */
const TOLD_MAX = 3;

/** Scratch objects that all engines of a thread share. They are valid only during one call. */
const record = new RecordView();
const message = new Uint8Array(UPDATE_BYTES_MAX);

interface Ended {
  readonly startedMs: number;
  readonly incarnation: number;
  readonly hasLeft: boolean;
  readonly isScreened: boolean;
  /** False after a silent failure, which may have been a partition, until the process has ignored our pings. */
  isCertain: boolean;
  /** The last known sender of a stale row. It is told as soon as the end is certain. */
  sender?: Address | number;
}

type Named = readonly [name: Uint8Array, ended: Ended];

/** Holds an update back, and applies it if its member answers a ping. */
type Validate = (nowMs: number, record: RecordView, onSilence: () => void) => void;

/**
 * Remembers ended processes after the table has reaped their rows (protocol §14.3). A member that was cut off or paused
 * still lists them as alive, and its rows would count as joins. Such a row is applied only if the process answers, and
 * its sender is told of the end.
 */
export class EndedProcesses {
  readonly #context: Context;
  readonly #outbox: Outbox;
  readonly #validate: Validate;
  #ended: BoundedMap<string, Ended> | undefined;

  constructor(context: Context, outbox: Outbox, validate: Validate) {
    this.#context = context;
    this.#outbox = outbox;
    this.#validate = validate;
  }

  /** Call this before the table reaps the members that have been gone since `sinceMs`. */
  remember(sinceMs: number): void {
    const { members, scope } = this.#context;
    for (const slot of members.slots()) {
      if (members.status(slot) <= STATUS.suspect || members.statusSinceMs(slot) > sinceMs) continue;
      const [startedMs, evidence] = [members.startedMs(slot), members.evidence(slot)];
      const hasLeft = members.status(slot) === STATUS.left;
      const isCertain = hasLeft || (evidence & EVIDENCE.crashed) !== 0;
      if (startedMs === 0) continue;
      // Without zones, a member that is cut off declares all others dead, so it has no stale rows. Pinging the other side
      // of the partition would only slow its return down.
      const isScreened = isCertain || (scope.isPart && (evidence & EVIDENCE.confirmed) !== 0);
      const incarnation = members.incarnation(slot);
      this.#ended ??= new BoundedMap(ENDED_MAX);
      this.#ended.set(members.name(slot), { startedMs, incarnation, hasLeft, isScreened, isCertain });
    }
  }

  /** Refuses the stale ones among the records [first, first + count). `sender` may be a slot, -1 = unknown. */
  screen(nowMs: number, sender: Address | number, codec: PacketCodec, first: number, count: number): void {
    if (!this.#ended) return;
    const certain: Named[] = [];
    for (let i = first; i < first + count; i++) {
      const ended = this.#revivedBy(record.of(codec, i));
      if (!ended) continue;
      record.refuse();
      if (sender !== -1) ended.sender = sender;
      const node = record.name.slice();
      this.#validate(nowMs, record, () => {
        if (!ended.isCertain) this.#tell(ended.sender ?? sender, [[node, ended]]);
        ended.isCertain = true;
      });
      if (ended.isCertain) certain.push([node, ended]);
    }
    if (certain.length > 0) this.#tell(sender, certain);
  }

  #tell(sender: Address | number, processes: readonly Named[]): void {
    const { members, self } = this.#context;
    const ends = new UpdateBatch();
    for (const [node, { incarnation, hasLeft }] of processes)
      ends.add(message, 0, encodeDead(message, 0, { incarnation, node, from: hasLeft ? node : self.name }));
    const slot = typeof sender === 'number' ? sender : members.slotAt(sender);
    if (slot >= 0 && members.isUsed(slot)) ends.send(this.#outbox, [slot]);
    else if (typeof sender === 'number') ends.send(this.#outbox, this.#returned().slice(-TOLD_MAX));
  }

  /** The slots of the processes that are back after we had reaped them. An accepted exchange does not name its sender. */
  #returned(): number[] {
    const { members } = this.#context;
    return [...(this.#ended ?? [])].flatMap(([name, { startedMs }]) => {
      const slot = members.find(bytesOf(name));
      return slot >= 0 && members.status(slot) === STATUS.alive && members.startedMs(slot) === startedMs ? slot : [];
    });
  }

  #revivedBy({ kind, status, isRefused, startedMs, name, number }: RecordView): Ended | undefined {
    const isAlive = kind === MESSAGE.alive || (kind === MESSAGE.pushPull && status === STATUS.alive);
    if (!isAlive || isRefused || startedMs === 0 || this.#context.members.find(name) >= 0) return undefined;
    const ended = this.#ended?.get(textOf(name));
    if (!ended?.isScreened || ended.startedMs !== startedMs || number > ended.incarnation) return undefined;
    // The member that has started this update has pinged the process already.
    return ended.isCertain || kind === MESSAGE.pushPull ? ended : undefined;
  }
}
