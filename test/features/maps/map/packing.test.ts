// Messages of exchanges are packed.
import { describe, expect, it } from 'vitest';
import { ROW } from '../../../../src/core/kernels/layout.ts';
import { bytesOf } from '../../../../src/core/util/bytes.ts';
import { EXT } from '../../../../src/core/wire/constants.ts';
import { packMessage, unpackMessage } from '../../../../src/features/maps/replication/exchange/packing.ts';
import { Replicator } from '../../../../src/features/maps/replicator.ts';
import { mapCluster } from './simulated.ts';

/** One member has 400 records that the other one lacks. Returns how they were sent. */
function exchange(): { bytes: number; isDense: boolean } {
  let nowMs = 1000;
  const sides = ['a', 'b'].map((node) => {
    const clocks = { now: () => nowMs, wallMs: () => 1_700_000_000_000 + nowMs };
    return new Replicator({ node, ...clocks, seed: 1, wake: () => {} });
  }) as [Replicator, Replicator];
  const maps = sides.map((side) => side.open('m', { gossipFanout: 0, antiEntropyIntervalMs: 1000 }));
  for (let i = 0; i < 400; i++) maps[0]?.set(`key/${i}`, `value ${i * 7919}`);
  const peers = ['a', 'b'].map((name) => ({ name, isLive: true, goneSinceMs: 0 }));
  for (const side of sides) side.setPeers(nowMs, peers);
  let bytes = 0;
  let isDense = false;
  while (maps[0]?.digest !== maps[1]?.digest && nowMs < 60_000) {
    nowMs += 100;
    for (const [i, side] of sides.entries()) {
      side.tick(nowMs);
      while (side.work(nowMs)) {}
      for (let message = side.poll(); message; message = side.poll()) {
        if (message.isReliable) bytes += message.bytes.length;
        isDense ||= message.isDense;
        sides[1 - i]?.receive(nowMs, i === 0 ? 'a' : 'b', message.bytes);
        if (message.id !== 0) side.sent(nowMs, message.id, true);
      }
    }
  }
  expect(maps[1]?.size).toBe(400);
  return { bytes, isDense };
}

describe('packed messages', () => {
  it('an exchange takes less than two thirds of the text of its records', () => {
    const texts = Array.from({ length: 400 }, (_, i) => `key/${i}value ${i * 7919}`).join('');
    const { bytes, isDense } = exchange();
    expect(isDense).toBe(true);
    expect(bytes).toBeLessThan((2 / 3) * texts.length);
  });

  it('a member that opens a map announces that it reads packed messages', () => {
    const { simulation } = mapCluster(2);
    const { table } = simulation.node('n0').kernels;
    const row = table.rowsOffset + table.find(bytesOf('n1')) * ROW.stride;
    expect(table.u32[(row + ROW.ext) >>> 2] & EXT.packed).toBe(EXT.packed);
  });

  it('a packed message cannot become longer than a message may be, and damaged ones are refused', () => {
    const message = new Uint8Array(1 << 16).fill(7);
    const packed = packMessage(message);
    expect(packed.length).toBeLessThan(200);
    expect(unpackMessage(packed)).toEqual(message);
    expect(unpackMessage(packMessage(new Uint8Array(3 << 20).fill(7)))).toBeUndefined();
    expect(unpackMessage(packed.subarray(0, packed.length - 2))).toBeUndefined();
    expect(unpackMessage(Uint8Array.of(0, 1, 2, 3))).toBeUndefined();
  });
});
