import { expect, it } from 'vitest';
import { STATUS } from '../../../../src/core/wire/constants.ts';
import { type MemberLike, type Peer, PeerTracker } from '../../../../src/features/maps/replication/peers/peers.ts';

const PLAIN = {
  name: 'b',
  status: STATUS.alive,
  replicates: false,
  meta: new Uint8Array(0),
  startedMs: 1,
};

it('the table is read for a member without maps only when it is a peer or about to be one', () => {
  let reads = 0;
  const member = (): MemberLike => {
    reads++;
    return PLAIN;
  };
  const known = new Map<string, Peer>();
  const tracker = new PeerTracker({ node: 'a', members: () => [], member }, known);
  tracker.note(PLAIN);
  expect([tracker.take(0), reads]).toEqual([[], 0]);
  tracker.note({ ...PLAIN, replicates: true });
  tracker.note(PLAIN);
  expect([tracker.take(0), reads]).toEqual([[], 1]);
  known.set('b', { name: 'b', isLive: true, goneSinceMs: 0 });
  tracker.note(PLAIN);
  expect(tracker.take(0)).toMatchObject([{ name: 'b', isAbsent: true }]);
});
