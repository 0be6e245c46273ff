// Fuzzes the layer that carries broadcasts: some members in virtual time get damaged messages of one another,
// and answer them.

import { bytesOf } from '../../src/core/util/bytes.ts';
import { ASKED, COMBINE, combinedOf, encodeRequest } from '../../src/features/layers/broadcast/combine.ts';
import { encodeMessage, encodeReport, encodeShort, idOf, KIND } from '../../src/features/layers/broadcast/message.ts';
import { encodePart } from '../../src/features/layers/broadcast/part.ts';
import { LightCluster } from '../overlay/light.mjs';
import { Counts, REASONS } from './targets.mjs';

const MEMBERS = 12;
/** Ids that messages may have, so that many meet one that is known. */
const IDS = 512;
/** Virtual time between two turns, ms. After 10 s a message is forgotten. */
const STEP_MS = 50;
const MALFORMED = REASONS.indexOf('malformed');

/** No message may throw, and each is either handled or refused once. */
export class BroadcastTarget {
  name = 'broadcast';
  counts = new Counts();
  #cluster;

  constructor(seed) {
    this.#cluster = new LightCluster(MEMBERS, seed);
    this.#cluster.start();
  }

  run(inputs) {
    const cluster = this.#cluster;
    for (let i = 0; i < 16; i++) {
      const body = inputs.below(8) === 0 ? validMessage(inputs) : inputs.damaged(validMessage(inputs));
      const { refused } = cluster;
      cluster.inject(inputs.pick(cluster.members), inputs.pick(cluster.members), body);
      this.counts.add(cluster.refused > refused ? MALFORMED : 0, body);
    }
    cluster.run(STEP_MS);
    // The cluster remembers what its programs have heard. A program would not.
    for (const { seen } of cluster.members) if (seen.size > IDS) seen.clear();
    return 16;
  }
}

function validMessage(inputs) {
  const id = idOf(inputs.below(2), inputs.below(IDS));
  const level = inputs.below(13);
  const request = {
    kind: inputs.below(4),
    limit: 5,
    requestKind: inputs.pick(Object.values(ASKED)),
    text: bytesOf('load?'),
  };
  const answer = combinedOf({ kind: COMBINE.top, limit: 5 }, 'n1', bytesOf('7'));
  const tally = { delivered: inputs.below(9), unconfirmed: 1, silent: inputs.below(3), names: ['n3'], answer };
  const message = {
    id,
    level,
    attempt: inputs.below(5),
    wantsReport: inputs.below(2) === 0,
    isRequest: false,
    isPart: false,
    place: inputs.below(4) === 0 ? { before: inputs.below(IDS), agoMs: inputs.below(9000) } : undefined,
    waitMs: inputs.below(600),
    timeMs: inputs.below(8000),
    avoided: [inputs.below(2 ** 32 - 1)],
    origin: 'n2',
    data: bytesOf('news'),
  };
  switch (inputs.below(7)) {
    case 0:
      return encodeMessage(message);
    case 1:
      return encodeMessage({ ...message, isRequest: true, data: encodeRequest(request) });
    case 2:
      return encodeMessage({ ...message, isPart: true, data: encodePart(new Uint8Array(200), inputs.below(IDS), 0) });
    case 3:
      return encodeReport(id, level, tally, inputs.below(5));
    case 4:
      return encodeMessage({ ...message, isBatch: true, data: Uint8Array.of(1, 0, 65, 0, 0, 2, 0, 66, 67) });
    default:
      return encodeShort(inputs.pick([KIND.ack, KIND.request, KIND.want]), id, level, inputs.below(5));
  }
}
