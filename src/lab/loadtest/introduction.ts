import { abilitiesOf, flagsOf } from '../../core/protocol/base/self.ts';
import type { GossipEngine } from '../../core/protocol/engine.ts';
import { bytesOf } from '../../core/util/bytes.ts';
import { EXT } from '../../core/wire/constants.ts';
import { encodeNodeState, encodePushPullHeader } from '../../core/wire/messages.ts';
import { addressOf, metaOfNode, nameOf } from './addresses.ts';

/** Maximum number of bytes of one node state. */
const STATE_BYTES = 192;

/** A push/pull message that lists all nodes of a load test as alive, exactly as each would announce itself. */
export function introduction(
  nodes: number,
  ports: readonly number[],
  { vsn, ext, layers, startedMs }: ReturnType<typeof stateOf>,
  zones = 0,
): Uint8Array {
  const message = new Uint8Array(64 + nodes * STATE_BYTES);
  let at = encodePushPullHeader(message, 0, { join: false, nodes, userStateLength: 0 });
  for (let index = 0; index < nodes; index++) {
    const { ip, port } = addressOf(index, ports);
    at = encodeNodeState(message, at, {
      addr: ip,
      ext,
      incarnation: 1,
      layers,
      meta: metaOfNode(index, zones) ?? null,
      name: bytesOf(nameOf(index)),
      port,
      startedMs,
      state: 0,
      vsn,
    });
  }
  return message.subarray(0, at);
}

/** The announced fields that are the same for all nodes of a load test. */
export function stateOf(engine: GossipEngine): { vsn: Uint8Array; ext: number; layers: number; startedMs: number } {
  const { self, config } = engine;
  return {
    vsn: Uint8Array.from(self.vsn),
    ext: flagsOf(config) | (1 << EXT.sequenceShift),
    layers: config.layers.reduce((bits, { kind }) => bits | (1 << kind.id), abilitiesOf(config)),
    startedMs: config.startedMs,
  };
}
