import type { LayerKind } from '../protocol/layer.ts';

/**
 * Announces that a member accepts links (src/driver/links). It has no messages. Its command `find` answers
 * with the address of a living member that has this layer, or with undefined.
 */
export const links: LayerKind<undefined> = {
  id: 8,
  name: 'links',
  limits: { bodyBytes: 0, perSecond: 1, answers: 0 },
  create: (port) => ({
    command(_, command, name, answer): void {
      const member = typeof name === 'string' ? port.find(name) : undefined;
      if (command !== 'find') answer(new Error(`there is no command ${command}`));
      else answer(member && port.has(member) ? member.address : undefined);
    },
  }),
};
