import { expect, it } from 'vitest';
import { Prng } from '../../../../src/core/util/prng.ts';
import { PeerSet, ReplicaPeers } from '../../../../src/features/maps/replication/peers/replica-peers.ts';

it('each name is drawn once per round, also when names come and go during the round', () => {
  const prng = new Prng(1);
  const set = new PeerSet();
  for (const name of 'abcdefgh') set.add(name);
  const first = set.draw(prng, 4);
  const waiting = [...'abcdefgh'].filter((name) => !first.includes(name));
  set.delete(first[0]);
  set.delete(waiting[0]);
  set.add('new');
  expect(set.draw(prng, 4).toSorted()).toEqual([...waiting.slice(1), 'new']);
  expect(set.draw(prng, 100).toSorted()).toEqual(set.names.toSorted());
});

it('a member counts once when it moves to another zone just as it is tried again', () => {
  const before = { name: 'b', isLive: true, goneSinceMs: 0 };
  const peers = new Map([['b', before]]);
  const sharers = new ReplicaPeers(peers, false, () => undefined);
  sharers.update('b', undefined);
  sharers.noteRefusal(0, 'b');
  expect(sharers.names).toEqual([]);
  peers.set('b', { ...before, zone: 'oslo' });
  sharers.retry(60_000);
  sharers.update('b', before);
  expect([sharers.size, sharers.names, [...sharers.remoteZones.keys()]]).toEqual([1, ['b'], ['oslo']]);
});

it('an announcement decides who has the map, whatever older answer is still on its way', () => {
  const peer = { name: 'b', isLive: true, goneSinceMs: 0 };
  let openedMs = Number.POSITIVE_INFINITY;
  const sharers = new ReplicaPeers(new Map([['b', peer]]), false, () => openedMs);
  const after = (step) => {
    step();
    return sharers.has('b');
  };
  const announce = (ms) => () => {
    openedMs = ms;
    sharers.update('b', peer);
  };
  const [refuse, speak] = [() => sharers.noteRefusal(0, 'b'), () => sharers.noteMessage('b')];
  const steps = [
    announce(Number.POSITIVE_INFINITY),
    speak,
    announce(5),
    refuse,
    announce(Number.POSITIVE_INFINITY),
    speak,
    refuse,
  ];
  expect(steps.map(after)).toEqual([false, true, true, true, false, true, false]);
});

it('a presumed peer that has sent a message stays one when the directory does not list it yet', () => {
  const peer = { name: 'b', isLive: true, goneSinceMs: 0 };
  const directory = new Map();
  const sharers = new ReplicaPeers(new Map([['b', peer]]), false, ({ name }) => directory.get(name));
  sharers.update('b', undefined);
  sharers.noteMessage('b');
  directory.set('b', Number.POSITIVE_INFINITY);
  sharers.update('b', { ...peer });
  expect(sharers.names).toEqual(['b']);
});
