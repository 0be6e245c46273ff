import type { Backend } from '../../../core/kernels/backend.ts';
import { type Interner, MERGE_FLAG, type MemberTable, type PacketCodec } from '../../../core/kernels/contract.ts';
import { CODEC } from '../../../core/kernels/layout.ts';
import { bytesOf } from '../../../core/util/bytes.ts';
import { STATUS } from '../../../core/wire/constants.ts';
import { encodeNodeState } from '../../../core/wire/messages.ts';
import { memberName, VSN } from './packet-codec.ts';

/** The most bytes of a node state here. */
export const STATE_BYTES = 160;

/** An empty member table, and a codec that has decoded the node states of `members` members for it. */
export class TableSubject {
  readonly names: Interner;
  readonly profiles: Interner;
  readonly table: MemberTable;
  readonly codec: PacketCodec;
  readonly members: number;

  /** The first `newer` members have a higher incarnation. */
  constructor(backend: Backend, members: number, newer = 0) {
    const capacity = members + 1;
    const names = backend.createInterner({ capacity, heapBytes: capacity * 16, hashSeed: 1 });
    const profiles = backend.createInterner({ capacity, heapBytes: capacity * 64, hashSeed: 2 });
    const sizes = { capacity, nameCapacity: capacity, outCapacity: capacity, rngSeed: 3 };
    const inboxBytes = capacity * STATE_BYTES;
    const codec = backend.createPacketCodec({
      packetCapacity: 1,
      recordCapacity: capacity,
      inboxBytes,
      scratchBytes: 64,
    });
    const inbox = codec.u8.subarray(codec.inboxOffset, codec.inboxOffset + codec.inboxBytes);
    let at = 0;
    for (let i = 0; i < members; i++) {
      at = encodeNodeState(inbox, at, {
        name: bytesOf(memberName(i)),
        addr: Uint8Array.of(10, 0, i >> 8, i & 255),
        port: 7946,
        meta: new Uint8Array(24).fill(i & 127),
        incarnation: i < newer ? 100 : 1 + (i & 63),
        state: STATUS.alive,
        vsn: VSN,
      });
    }
    codec.u32[CODEC.inboxTop >>> 2] = at;
    if (codec.indexState(0, members) !== at) throw new Error('the bench wrote node states that the codec refuses');
    this.names = names;
    this.profiles = profiles;
    this.table = backend.createMemberTable(sizes, names, profiles);
    this.codec = codec;
    this.members = members;
  }

  /** Makes the first member the table's own. */
  start(): void {
    this.table.merge(0, this.codec, 0, 1, MERGE_FLAG.bootstrap);
  }

  mergeAll(): number {
    return this.table.merge(0, this.codec, 0, this.members, 0);
  }

  arenas(): Uint8Array[] {
    return [this.table.u8, this.names.u8, this.profiles.u8];
  }
}

/**
 * A table of `members` members with names of 10 bytes and metadata of 24 bytes. The first `newer` of them
 * have a later incarnation.
 */
export function filledTable(backend: Backend, members: number, newer = 0): TableSubject {
  const subject = new TableSubject(backend, members, newer);
  if (subject.mergeAll() !== members) throw new Error('the bench wrote node states that the table refuses');
  return subject;
}
