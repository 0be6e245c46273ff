import type { GossipEngine } from '../protocol/engine.ts';
import { bytesOf } from '../util/bytes.ts';
import { encodeSuspect } from '../wire/messages.ts';
import { nameOf } from './addresses.ts';

/** Injects into an engine a false suspicion from the first node, which this engine then has to refute to all others. */
export function suspectFalsely(engine: GossipEngine, nowMs: number): void {
  const accuser = engine.member(nameOf(0));
  if (accuser === undefined) return;
  const { name, incarnation } = engine.self;
  const packet = new Uint8Array(128);
  const end = encodeSuspect(packet, 0, { incarnation, node: bytesOf(name), from: bytesOf(accuser.name) });
  engine.handlePacket(nowMs, accuser.address, packet.subarray(0, end));
}
