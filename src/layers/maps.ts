import type { Layer, LayerKind, LayerPort, MemberRef } from '../protocol/layer.ts';
import { MAPS_BIT } from '../wire/constants.ts';
import { lastWord, mapIdAt, NOTE, wordBytes } from '../wire/map-notes.ts';
import type { AnyCommand, Command } from './command.ts';

/** Argument of the command `send`. */
export interface MapUnicast {
  /** The receiver's name. '' means that `data` is a control message for the local maps layer itself. */
  readonly to: string;
  readonly data: Uint8Array;
  readonly isReliable: boolean;
  /** True when the message is already compressed, so that compressing it again would only take time. */
  readonly isDense: boolean;
}

export interface MapsCommands {
  open: { args: undefined; answer: undefined };
  send: { args: MapUnicast; answer: undefined };
}

/**
 * Carries the messages between the replicated maps of the members. The maps themselves are in the application's thread,
 * where they can be read without waiting. Messages are dropped until the command `open` says that there is a map.
 *
 * Members are divided into groups called slices, and each slice has a leader that forwards new records to the rest. A
 * leader does that in this layer, on the engine's thread, so that a blocked program does not delay other members.
 */
export const maps: LayerKind<undefined> = {
  id: 1,
  name: 'maps',
  abilities: MAPS_BIT,
  limits: { bodyBytes: 20 * 1048576, perSecond: 20_000, answers: 0 },
  deprecatedCounters: { received: 'stateMessagesReceived' },
  create: (port) => new Maps(port),
};

class Maps implements Layer {
  readonly #port: LayerPort;
  #isOpen = false;
  /** The ids of the open maps. */
  readonly #ids = new Set<number>();

  constructor(port: LayerPort) {
    this.#port = port;
  }

  receive(_: number, from: MemberRef, body: Uint8Array): void {
    if (body[0] === 0 && body[1] === NOTE.records) {
      if (body[2] === 1) this.#port.sendOnSlices(undefined, withHops(body, 0));
      if (!this.#ids.has(mapIdAt(body, 3))) return;
    }
    if (this.#isOpen) this.#port.emit(body, from);
  }

  checksumDiffers(id: number, member: MemberRef | undefined): void {
    this.#port.emit(Uint8Array.of(0, NOTE.differs, ...wordBytes(id)), member);
  }

  command(_: number, ...call: AnyCommand): void {
    const [name, args, answer] = call as Command<MapsCommands>;
    if (name === 'open') {
      this.#isOpen = true;
      answer(undefined);
      return;
    }
    const { to, data, isReliable, isDense } = args;
    if (to === '') {
      this.#takeNote(data);
      answer(undefined);
      return;
    }
    const member = this.#port.find(to);
    // The member may have left in the meantime. That does no harm, because the next anti-entropy exchange uses another
    // member.
    if (member === undefined) answer(new Error('not a member'));
    else {
      if (!this.#port.has(member)) this.#port.emit(Uint8Array.of(0, NOTE.noLayer), member);
      this.#port.send(member, data, {
        isReliable,
        isDense,
        done: (problem) => answer(problem === undefined ? undefined : new Error(problem)),
      });
    }
  }

  #takeNote(note: Uint8Array): void {
    if (note[1] === NOTE.records) {
      this.#port.sendOnSlices(withHops(note, 1), note);
      return;
    }
    const id = mapIdAt(note, 2);
    const checksum = lastWord(note, 3 + (note[2] ?? 0));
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
