import type { LayerKind } from '../protocol/layer.ts';
import type { Address } from '../util/address.ts';
import { MESSAGING_BIT } from '../wire/constants.ts';
import { type AnyCommand, type Command, refuseCommand } from './command.ts';

export interface LinksCommands {
  find: { args: string; answer: Address | undefined };
}

/**
 * Announces that a member accepts links (src/driver/links). It has no messages. Its command `find` answers
 * with the address of a living member that has this layer, or with undefined.
 */
export const links: LayerKind<undefined> = {
  id: 8,
  name: 'links',
  abilities: MESSAGING_BIT,
  limits: { bodyBytes: 0, perSecond: 1, answers: 0 },
  create: (port) => ({
    command(_: number, ...call: AnyCommand): void {
      const [name, args, answer] = call as Command<LinksCommands>;
      const member = typeof args === 'string' ? port.find(args) : undefined;
      if (name === 'find') answer(member && port.has(member) ? member.address : undefined);
      else refuseCommand(name, answer);
    },
  }),
};
