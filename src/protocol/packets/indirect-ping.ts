import { encodeIndirectPing } from '../../wire/messages.ts';
import type { Context } from '../table/context.ts';
import { UPDATE_BYTES_MAX } from './direct-updates.ts';
import { type Outbox, SEND } from './outbox.ts';

/** Asks the member in the slot `relay` to ping the member of a probe (protocol §5.5). */
export function askToPing(
  { members, self }: Context,
  outbox: Outbox,
  relay: number,
  probe: { readonly slot: number; readonly seqNo: number },
  nack: boolean,
  evidence = 0,
): void {
  const { ip: target, port } = members.address(probe.slot);
  const { ip: sourceAddr, port: sourcePort } = self.address;
  const node = members.nameBytes(probe.slot);
  const ping = {
    seqNo: probe.seqNo,
    target,
    port,
    node,
    nack,
    evidence,
    sourceAddr,
    sourcePort,
    sourceNode: self.name,
  };
  outbox.reserve(UPDATE_BYTES_MAX);
  const end = encodeIndirectPing(outbox.bytes, outbox.top, ping);
  outbox.commit(end, members.address(relay), SEND.piggyback | (outbox.flagsOf(relay) & SEND.extended));
}
