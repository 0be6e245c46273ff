import type { BuiltInKind, BuiltInPort } from '../../core/protocol/built-in.ts';
import type { Layer, MemberRef } from '../../core/protocol/layer.ts';
import { bytesEqual } from '../../core/util/bytes.ts';
import { MAPS_BIT } from '../../core/wire/constants.ts';
import { HOPS, isRecords, mapIdAt, RECORDS_NAME_AT } from '../../core/wire/map-notes.ts';

export interface MapUnicast {
  /** The receiver's name. '' sends a NOTE.records to all members, through the slice leaders. */
  readonly to: string;
  readonly bytes: Uint8Array;
  readonly isReliable: boolean;
  /** True when the message is already compressed, so that compressing it again would only take time. */
  readonly isDense: boolean;
  /** Unless 0, the result is reported under this id. */
  readonly id: number;
}

/** What the maps of a node tell their engine. `open` announces that there is a map. */
export type MapCommand =
  | { readonly kind: 'open'; readonly id: number }
  | ({ readonly kind: 'send' } & MapUnicast)
  /** Sets the checksum that heartbeats carry for a map; undefined when the map has closed. */
  | { readonly kind: 'checksum'; readonly mapId: number; readonly checksum: number | undefined };

const MESSAGE = { type: 'mapMessage' } as const;

/**
 * Carries the messages between the replicated maps of the members. The maps themselves are in the application's thread,
 * where they can be read without waiting. Messages are dropped until the command `open` says that there is a map.
 *
 * Members are divided into groups called slices, and each slice has a leader that forwards new records to the rest. A
 * leader does that in this layer, on the engine's thread, so that a blocked program does not delay other members.
 */
export const maps: BuiltInKind<Maps> = {
  id: 1,
  name: 'maps',
  abilities: MAPS_BIT,
  limits: { bodyBytes: 20 * 1048576, perSecond: 20_000, answers: 0 },
  create: (port) => new Maps(port),
};

export class Maps implements Layer {
  readonly #port: BuiltInPort;
  #isOpen = false;
  #lastForwarded: Uint8Array | undefined;
  /** The ids of the open maps. */
  readonly #ids = new Set<number>();
  /** The number of reliable messages that are under way. */
  #unsent = 0;
  readonly #onSent: (() => void)[] = [];

  constructor(port: BuiltInPort) {
    this.#port = port;
  }

  receive(_: number, from: MemberRef, body: Uint8Array): void {
    if (isRecords(body)) {
      if (body[2] === HOPS.first) this.#forward(withHops(body, HOPS.last));
      if (!this.#ids.has(mapIdAt(body, RECORDS_NAME_AT))) return;
    }
    if (this.#isOpen) this.#port.report(MESSAGE, from.name, body);
  }

  checksumDiffers(id: number, member: MemberRef | undefined): void {
    this.#port.report({ type: 'mapDiffers', id }, member?.name);
  }

  run(command: MapCommand): void {
    if (command.kind === 'open') {
      this.#isOpen = true;
      this.#reportSent(command.id, true);
    } else if (command.kind === 'checksum') this.#setChecksum(command.mapId, command.checksum);
    else if (command.to === '') this.#port.sendOnSlices(withHops(command.bytes, HOPS.first), command.bytes);
    else this.#send(command);
  }

  /** Calls `done` when no reliable message is under way. */
  whenSent(done: () => void): void {
    if (this.#unsent === 0) done();
    else this.#onSent.push(done);
  }

  /** Another zone sends its records to two of our members, and a busy zone spreads both copies. One is enough. */
  #forward(note: Uint8Array): void {
    if (this.#lastForwarded && bytesEqual(note, this.#lastForwarded)) return;
    this.#lastForwarded = note;
    this.#port.sendOnSlices(undefined, note);
  }

  #send({ to, bytes, isReliable, isDense, id }: MapUnicast): void {
    const member = this.#port.find(to);
    // The member may have left in the meantime. That does no harm, because the next anti-entropy exchange uses another
    // member.
    if (member === undefined) this.#reportSent(id, false);
    else {
      if (isReliable) this.#unsent++;
      this.#port.send(member, bytes, {
        isReliable,
        isDense,
        isAwaited: id !== 0 || !isRecords(bytes),
        done: (problem) => {
          this.#reportSent(id, problem === undefined);
          if (isReliable && --this.#unsent === 0) for (const done of this.#onSent.splice(0)) done();
        },
      });
    }
  }

  #reportSent(id: number, isWritten: boolean): void {
    if (id !== 0) this.#port.report({ type: 'mapSent', id, isWritten });
  }

  #setChecksum(id: number, checksum: number | undefined): void {
    if (checksum === undefined) this.#ids.delete(id);
    else this.#ids.add(id);
    this.#port.setChecksum(id, checksum);
  }
}

function withHops(note: Uint8Array, hops: number): Uint8Array {
  const copy = Uint8Array.from(note);
  copy[2] = hops;
  return copy;
}
