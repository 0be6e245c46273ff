// @module-tag long
// Messages of many MiB. No single turn may copy one of them, because that stops the engine.
import { randomBytes } from 'node:crypto';
import { describe, expect, it, vi } from 'vitest';
import { JsDigest } from '../../../src/core/kernels/js/digest.ts';
import { StateDraft } from '../../../src/core/protocol/sync/state-draft.ts';
import { UnverifiedMembers } from '../../../src/core/protocol/table/unverified-members.ts';
import { COPIED_BYTES_MAX, concatBytes } from '../../../src/core/util/bytes.ts';
import { encodeUserHeader } from '../../../src/core/wire/messages.ts';
import { StreamEnvelope } from '../../../src/core/wire/stream.ts';
import { Assembly } from '../../../src/features/layers/broadcast/assembly.ts';
import { idOf } from '../../../src/features/layers/broadcast/message.ts';
import { MESSAGE_BYTES_MAX, PART_BYTES, partCount } from '../../../src/features/layers/broadcast/part.ts';
import { copiedBy } from '../../helpers/copies.ts';
import { Group, single, type TestNode } from '../../helpers/pair.ts';
import { encoded } from '../wire/encode.ts';
import { envelopeOptions } from '../wire/envelope-options.ts';
import { encodePushPull, nodeState } from '../wire/push-pull.ts';

const QUIET = { gossipIntervalMs: 0, probeIntervalMs: 0, pushPullIntervalMs: 0 } as const;
const FROM = { ip: Uint8Array.of(10, 0, 0, 99), port: 40000 };
const KEY = new Uint8Array(16).fill(7);
const NO_BYTES = new Uint8Array(0);
const PAYLOAD = new Uint8Array(randomBytes(16 * 1048576));
const LETTER = concatBytes([encoded((out, at) => encodeUserHeader(out, at, PAYLOAD.length)), PAYLOAD]);
/** A turn copies one piece, and some small things. */
const TURN_BYTES_MAX = 1.1 * COPIED_BYTES_MAX;

const isSame = (a: Uint8Array | undefined, b: Uint8Array): boolean => a !== undefined && Buffer.compare(a, b) === 0;

function read(envelope: StreamEnvelope, wire: Uint8Array): Uint8Array | undefined {
  const result = envelope.reader(true).push(wire);
  return result !== 'more' && result.kind === 'message' ? result.message : undefined;
}

describe('a long message', () => {
  it('is not copied again while its chunks arrive', () => {
    const reader = new StreamEnvelope(envelopeOptions({})).reader(true);
    let result: ReturnType<typeof reader.push> | undefined;
    for (let at = 0; at < LETTER.length; at += 65_536) {
      const copied = copiedBy(() => {
        result = reader.push(LETTER.subarray(at, at + 65_536));
      });
      expect(copied).toBeLessThan(TURN_BYTES_MAX);
    }
    expect(result !== 'more' && result?.kind === 'message' && isSame(result.message, LETTER)).toBe(true);
  });

  it('becomes an event without a copy', () => {
    const { group, a: node } = single(QUIET);
    const copied = copiedBy(() => group.act(node, (engine, now) => engine.handleStream(now, FROM, LETTER)));
    expect(copied).toBeLessThan(TURN_BYTES_MAX);
    expect(node.events.some((event) => event.type === 'message' && isSame(event.payload, PAYLOAD))).toBe(true);
  });

  it.each([
    ['a label', envelopeOptions({ label: 'pool' })],
    ['a key', envelopeOptions({ keys: [KEY] })],
    ['a key and padding', envelopeOptions({ keys: [KEY], protocolVersion: 1 })],
  ])('gets %s in several turns', (_, options) => {
    const envelope = new StreamEnvelope(options);
    const work = envelope.wrapInTurns(LETTER, true);
    let wire: Uint8Array | undefined;
    while (wire === undefined) {
      const copied = copiedBy(() => {
        wire = work.next().value;
      });
      expect(copied).toBeLessThan(TURN_BYTES_MAX);
    }
    expect(isSame(read(envelope, wire), LETTER)).toBe(true);
  });

  it('is put together from the parts of a broadcast while they arrive, in any order', () => {
    const assembly = new Assembly(() => {});
    const count = partCount(MESSAGE_BYTES_MAX);
    let whole: Uint8Array | undefined;
    for (let i = 0; i < count; i++) {
      const index = (i * 37) % count;
      const bytes = PAYLOAD.subarray(index * PART_BYTES, (index + 1) * PART_BYTES);
      const copied = copiedBy(() => {
        whole = assembly.add(i, { first: idOf(1, 0), index, size: MESSAGE_BYTES_MAX, bytes });
      });
      expect(copied).toBeLessThan(TURN_BYTES_MAX);
    }
    expect(isSame(whole, PAYLOAD)).toBe(true);
  });

  it('is read in several turns when it is a list of few, long entries', () => {
    const states = Array.from({ length: 150 }, (_, i) => nodeState(`m${i}`, 'x'.repeat(64_000)));
    const list = encodePushPull(false, states, NO_BYTES);
    const { engine } = new Group().add('a', QUIET);
    expect(copiedBy(() => engine.handleStream(1, FROM, list))).toBeLessThan(TURN_BYTES_MAX);
    for (let nowMs = 2; engine.stats.pushPullsMerged === 0; nowMs++) {
      expect(copiedBy(() => engine.handleTimeout(nowMs))).toBeLessThan(TURN_BYTES_MAX);
      expect(nowMs).toBeLessThan(1000);
    }
  });
});

it('a table with very many members is not copied again while it grows', () => {
  const group = new Group();
  const { engine, kernels } = group.add('a', QUIET);
  const states = Array.from({ length: 70_000 }, (_, i) => nodeState(`m${i}`));
  group.act(group.node('a'), (_, now) => engine.handleStream(now, FROM, encodePushPull(false, states, NO_BYTES)));
  const arenas = (): unknown[] => [kernels.table.arena, kernels.names.arena];
  group.until(() => engine.memberCount > 35_000, 60_000);
  const before = arenas();
  group.until(() => engine.memberCount > 70_000, 60_000);
  expect(arenas().map((arena, i) => arena === before[i])).toEqual([true, true]);
});

describe('a table of members with long, random metadata', () => {
  function fill(group: Group, node: TestNode, members: number, afterTurn = (): void => {}): void {
    const states = Array.from({ length: members }, (_, i) => ({
      ...nodeState(`m${i}`),
      meta: PAYLOAD.subarray(i * 500, (i + 1) * 500),
    }));
    const count = node.engine.memberCount + members;
    group.act(node, (engine, now) => engine.handleStream(now, FROM, encodePushPull(false, states, NO_BYTES)));
    group.until(() => {
      afterTurn();
      return node.engine.memberCount === count;
    }, 60_000);
  }

  it('is not copied again while it grows', () => {
    const { group, a: node } = single(QUIET);
    const arenas = new Set<unknown>();
    fill(group, node, 32_000, () => {
      if (node.engine.memberCount > 10_000) arenas.add(node.kernels.profiles.arena);
    });
    expect(arenas.size).toBe(1);
  });

  it('is not copied again while the lengths of the metadata change', () => {
    const group = new Group();
    const members = 12_000;
    const node = group.add('a', { ...QUIET, membersMax: members + 1, compression: false });
    fill(group, node, members);
    const { arena } = node.kernels.profiles;
    for (const [round, length] of [512, 480, 440, 400, 230, 100, 40, 10, 2].entries()) {
      const incarnation = round + 2;
      const states = Array.from({ length: members }, (_, i) => ({
        ...nodeState(`m${i}`),
        incarnation,
        meta: PAYLOAD.subarray(i * 500, i * 500 + length),
      }));
      group.act(node, (engine, now) => engine.handleStream(now, FROM, encodePushPull(false, states, NO_BYTES)));
      group.until(() => node.engine.member(`m${members - 1}`)?.incarnation === incarnation, 60_000);
      expect(node.kernels.profiles.arena === arena).toBe(true);
    }
  });

  it('gives a state that a member with a key can read, also when compression makes it longer', () => {
    const { group, a: node } = single(QUIET);
    fill(group, node, 32_000);
    const state = new StateDraft(
      node.kernels.table,
      new UnverifiedMembers(node.kernels),
      () => NO_BYTES,
      false,
    ).finish();
    expect(state.length).toBeGreaterThan(10 * 1048576);
    const envelope = new StreamEnvelope(envelopeOptions({ keys: [KEY], compression: true }));
    expect(isSame(read(envelope, envelope.wrap(state, true)), state)).toBe(true);
  });

  it('is hashed for a delta push-pull in short steps', () => {
    const group = new Group({ backend: 'js' });
    const [a] = [group.add('a', QUIET), group.add('b', QUIET)];
    group.joinAll();
    fill(group, a, 4000);
    const hash = vi.spyOn(JsDigest.prototype, 'hashTable');
    group.act(a, (engine, now) => engine.exchange(now, 'b'));
    group.run(1000);
    expect(hash.mock.calls.slice(0, 4).map(([, rows]) => rows)).toEqual([1024, 2048, 3072, 4096]);
  });
});
