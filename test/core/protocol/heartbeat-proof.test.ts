import { expect, it } from 'vitest';
import { HeartbeatProof } from '../../../src/core/protocol/table/heartbeat-proof.ts';

/** An overloaded inline member that has just learned of its cluster. */
function joined(count = 201, isInline = true) {
  const timers = { nowMs: 100_000, calmMs: 0 };
  const members = { count, changeCount: 1 };
  const proof = new HeartbeatProof({ config: { isInline }, timers, members, scope: { memberCount: count } });
  proof.noteChanges();
  const pass = (ms: number, changes = 0): boolean => {
    timers.nowMs += ms;
    members.changeCount += changes;
    proof.noteChanges();
    return proof.isAccepted;
  };
  return { proof, timers, pass };
}

it('holds only at inline members of a cluster of over 200', () => {
  expect([joined(), joined(200), joined(201, false)].map(({ proof }) => proof.isAccepted)).toEqual([true, false, false]);
});

it('under overload, ends a minute after the last burst of changes', () => {
  const { pass } = joined();
  expect([pass(59_000), pass(1000, 15), pass(3000, 16)]).toEqual([true, false, true]);
});

it('without overload, ends ten seconds after it', () => {
  const { pass, timers } = joined();
  timers.calmMs = 20_000;
  expect([pass(9000), pass(1000)]).toEqual([true, false]);
});

it('a mass failure suspends it, although the changes go on', () => {
  const { proof, pass } = joined();
  proof.noteMassFailure();
  expect([pass(10_000, 100), pass(1)]).toEqual([false, true]);
});
