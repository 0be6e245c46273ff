import type { LayerKind } from '../protocol/layer.ts';
import { LINKS_LAYER, MESSAGING_BIT } from '../wire/constants.ts';

/** A layer without messages. By running it, a member announces that it accepts links (src/driver/links). */
export const links: LayerKind<undefined> = {
  id: LINKS_LAYER,
  name: 'links',
  abilities: MESSAGING_BIT,
  limits: { bodyBytes: 0, perSecond: 1, answers: 0 },
  create: () => ({}),
};
