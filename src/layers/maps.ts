import type { Layer, LayerKind, LayerPort, MemberRef } from '../protocol/layer.ts';
import type { AnyCommand, Command } from './command.ts';

/** Tells our maps that a member announces maps in the form of the first version, without this layer. */
const NO_LAYER = Uint8Array.of(0, 0);

/** Argument of the command `send`. */
export interface MapMail {
  readonly to: string;
  readonly data: Uint8Array;
  readonly isReliable: boolean;
  /** True when compressing it again would only take time. */
  readonly isDense: boolean;
}

export interface MapsCommands {
  open: { args: undefined; answer: undefined };
  send: { args: MapMail; answer: undefined };
}

/**
 * Carries the messages between the replicated maps of the members. The maps themselves are in the
 * application's thread, where they can be read without waiting. Messages are dropped until the command `open`
 * says that there is a map.
 */
export const maps: LayerKind<undefined> = {
  id: 1,
  name: 'maps',
  limits: { bodyBytes: 20 * 1048576, perSecond: 20_000, answers: 0 },
  deprecatedCounters: { received: 'stateMessagesReceived' },
  create: (port) => new Maps(port),
};

class Maps implements Layer {
  readonly #port: LayerPort;
  #isOpen = false;

  constructor(port: LayerPort) {
    this.#port = port;
  }

  receive(_: number, from: MemberRef, body: Uint8Array): void {
    if (this.#isOpen) this.#port.emit(body, from);
  }

  command(_: number, ...call: AnyCommand): void {
    const [name, args, answer] = call as Command<MapsCommands>;
    if (name === 'open') {
      this.#isOpen = true;
      answer(undefined);
      return;
    }
    const { to, data, isReliable, isDense } = args;
    const member = this.#port.find(to);
    // It is no error when the member has left in the meantime: the next exchange uses another member.
    if (member === undefined) answer(new Error('not a member'));
    else {
      if (!this.#port.has(member)) this.#port.emit(NO_LAYER, member);
      this.#port.send(member, data, {
        isReliable,
        isDense,
        done: (problem) => answer(problem === undefined ? undefined : new Error(problem)),
      });
    }
  }
}
