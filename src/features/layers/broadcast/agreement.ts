import type { LayerView, MemberDigest } from '../../../core/protocol/layer.ts';
import { bytesOf, textOf } from '../../../core/util/bytes.ts';
import type { Agreement } from '../reports/reports.ts';
import { answersOf, membersOf, type Tally } from './combine.ts';

/** How outdated view.digest() can be, ms. The digest of the member list is cached for this long. */
const DIGEST_AGE_MS = 1000;

/**
 * A member's answer to "which members do you see?". Equal member lists give equal texts, and " new" is appended when
 * the list has changed recently.
 */
export function ownList(nowMs: number, view: LayerView): Uint8Array {
  const isNew = nowMs - view.membersChangedMs < view.newsMs + DIGEST_AGE_MS;
  return bytesOf(`${keyOf(view.digest())}${isNew ? ' new' : ''}`);
}

/** Compares the member lists that all members have reported with our own. */
export function agreementOf(nowMs: number, view: LayerView, tally: Tally): Agreement {
  const lately = view.digestsSince(nowMs - view.newsMs - DIGEST_AGE_MS)?.map(keyOf);
  const present = keyOf(view.digest());
  let same = 0;
  let differ = 0;
  const behind: string[] = [];
  for (const { members, names, data } of answersOf(tally.answer)) {
    const text = textOf(data);
    const list = text.replace(' new', '');
    if (list === present) same += members;
    else if (text === list && lately?.includes(list) === false) {
      differ += members;
      behind.push(...names);
    }
  }
  // The tally includes this member itself. Subtract 1 so that the counts cover only the other members.
  return {
    asked: membersOf(tally) - 1,
    answered: tally.delivered - 1,
    same: same - 1,
    differ,
    behind,
    newsMs: view.newsMs,
  };
}

function keyOf({ count, sums }: MemberDigest): string {
  return `${count} ${sums.join(' ')}`;
}
