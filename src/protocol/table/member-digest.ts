import { bytesOf } from '../../util/bytes.ts';
import { mixBits } from '../../util/hash.ts';
import { ringPosition } from '../../util/ring.ts';
import { STATUS } from '../../wire/constants.ts';
import type { MemberDigest } from '../layer.ts';
import type { TableView } from './table-view.ts';
import type { UpdateMemory } from './update-memory.ts';

/** It makes the second sum independent of the first. */
const OTHER = 0x9e3779b9;

/** Sums over the names of all living members. Two members with the same list have the same sums. */
export function digestOf(members: TableView): MemberDigest {
  let count = 0;
  let first = 0;
  let second = 0;
  for (let slot = 0; slot < members.slotsEnd; slot++) {
    if (!members.isUsed(slot) || members.status(slot) > STATUS.suspect) continue;
    const position = members.ringPosition(slot);
    count++;
    first = (first + position) >>> 0;
    second = (second + mixBits(position ^ OTHER)) >>> 0;
  }
  return { count, sums: [first, second] };
}

/**
 * The present digest, and the digest before each change since `ms`. Returns undefined when there were too
 * many changes.
 */
export function digestsSince(members: TableView, memory: UpdateMemory, ms: number): MemberDigest[] | undefined {
  const changes = memory.changesSince(ms);
  if (changes === undefined) return undefined;
  let digest = digestOf(members);
  const digests = [digest];
  for (const { subject, more } of changes) {
    if (more === 0) continue;
    const position = ringPosition(bytesOf(subject));
    const [first, second] = digest.sums;
    digest = {
      count: digest.count - more,
      sums: [(first - more * position) >>> 0, (second - more * mixBits(position ^ OTHER)) >>> 0],
    };
    digests.push(digest);
  }
  return digests;
}
