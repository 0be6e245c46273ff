// The smallest possible cost of joining: a member that has just joined and knows nobody merges one message
// with the states of all members, and nobody listens to joins.
import { chooseBackend } from '../../modules/kernels/backend.js';
import { PROFILES } from '../../modules/protocol/base/config.js';
import { GossipEngine } from '../../modules/protocol/engine.js';
import { addressOf, nameOf } from '../../modules/loadtest/addresses.js';
import { introduction } from '../../modules/loadtest/introduction.js';

const PORTS = [7946];
/** Number of measured engines. The same number runs before, without measurement. */
const ROUNDS = 100;

/** As in a shard of the load test, the engines of a thread share everything that is the same for all. */
let shared;

function engineOf(index, members) {
  const kernels = chooseBackend(undefined).createEngineKernels({ rngSeed: index, compact: true, maxMembers: members, ...shared });
  shared ??= kernels;
  const config = PROFILES.fast({ compression: false, nonces: () => {}, name: nameOf(index), address: addressOf(index, PORTS), memberEvents: [], rngSeed: index });
  const engine = new GossipEngine(config, kernels);
  engine.start(0);
  return engine;
}

/** Average processor time per member that a node learns from another node's state, us. */
export function mergeFloorUs(members) {
  const { self } = engineOf(0, members);
  const message = introduction(members, PORTS, { vsn: Uint8Array.from(self.vsn), ext: self.ext });
  let spentMs = 0;
  for (let round = 0; round < 2 * ROUNDS; round++) {
    const engine = engineOf(round + 1, members);
    const began = performance.now();
    engine.join(0, [addressOf(0, PORTS)]);
    const request = engine.pollStream();
    engine.handleStreamReply(1, request.id, message);
    // A large state is merged in several turns.
    for (let now = 2; engine.memberCount < members; now++) {
      if (now > 10_000) throw new Error(`only ${engine.memberCount} of ${members} members were merged`);
      engine.handleTimeout(now);
    }
    while (engine.pollEvent()) {
      // Nobody needs to hear that it knows all others.
    }
    if (round >= ROUNDS) spentMs += performance.now() - began;
  }
  return (1000 * spentMs) / (ROUNDS * members);
}
