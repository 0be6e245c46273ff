import type { LayerKind } from '../protocol/layer.ts';
import { LINKS_LAYER, MESSAGING_BIT } from '../wire/constants.ts';

/** Announces that a member accepts links (src/driver/links). It has no messages. */
export const links: LayerKind<undefined> = {
  id: LINKS_LAYER,
  name: 'links',
  abilities: MESSAGING_BIT,
  limits: { bodyBytes: 0, perSecond: 1, answers: 0 },
  create: () => ({}),
};
