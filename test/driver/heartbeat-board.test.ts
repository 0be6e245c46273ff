// Members of the fast profile whose beats are kept by a board: their engines do not run for each beat.
import { describe, expect, it } from 'vitest';
import { HeartbeatBoard } from '../../src/loadtest/heartbeat-board.ts';
import { type EngineConfig, fast } from '../../src/protocol/base/config.ts';
import type { Address } from '../../src/util/address.ts';
import { Keyring } from '../../src/wire/keyring.ts';
import { Group, type TestNode } from '../helpers/pair.ts';

/** A group that looks at its board every ms, as a driver does every few ms. */
class KeptGroup extends Group {
  readonly board: HeartbeatBoard;
  /** Packets that reached engines. */
  handed = 0;
  readonly #rows: TestNode[];

  constructor(count: number, options: Partial<EngineConfig> = {}) {
    super({ preset: fast });
    this.board = new HeartbeatBoard(count);
    this.#rows = Array.from({ length: count }, (_, row) =>
      this.add(`n${row}`, { ...options, beats: this.board.keeper(row) }),
    );
    this.joinAll();
    this.run(5000);
  }

  override inject(from: Address, to: TestNode, bytes: Uint8Array): void {
    const packet = { fromIp: wordOf(from.ip), fromPort: from.port, localIp: 0, bytes, offset: 0, length: bytes.length };
    if (this.board.take(this.#rows.indexOf(to), this.nowMs, packet)) return;
    this.handed++;
    super.inject(from, to, bytes);
  }

  override run(ms: number): void {
    for (let i = 0; i < ms; i++) {
      super.run(1);
      this.board.tend(this.nowMs, {
        send: (row, to, packet) => {
          const target = this.#rows.find(({ address }) => address.port === to.port && `${address.ip}` === `${to.ip}`);
          if (target?.isUp) this.inject((this.#rows[row] as TestNode).address, target, packet);
        },
        onSilence: (row, dueMs) =>
          this.act(this.#rows[row] as TestNode, (engine, nowMs) => engine.handleSilence(nowMs, dueMs)),
      });
    }
  }

  override crash(name: string): void {
    super.crash(name);
    this.board.stop(this.#rows.indexOf(this.node(name)));
  }

  /** ms until all others know that a member is dead. */
  kill(name: string): number {
    this.crash(name);
    const fromMs = this.nowMs;
    const others = this.#rows.filter(({ isUp }) => isUp);
    while (others.some((node) => node.status(name) !== 2) && this.nowMs < fromMs + 5000) this.run(1);
    return this.nowMs - fromMs;
  }

  sum(count: 'ringBeatsSent' | 'ringBeatsReceived' | 'packetsReceived' | 'suspicionsStarted'): number {
    return this.#rows.reduce((sum, { engine }) => sum + engine.stats[count], 0);
  }
}

function wordOf(ip: Uint8Array): number {
  return new DataView(ip.buffer, ip.byteOffset).getInt32(0, true);
}

const NO_PROBES = { probeIntervalMs: 3_600_000, gossipIntervalMs: 0, pushPullIntervalMs: 0 };

describe('a board of beats', () => {
  it('beats are sent, taken and counted, and engines see none of them', () => {
    const group = new KeptGroup(4, NO_PROBES);
    const before = { sent: group.sum('ringBeatsSent'), all: group.sum('packetsReceived') };
    group.handed = 0;
    group.run(20_000);
    expect(group.sum('ringBeatsSent') - before.sent).toBe(4 * 80);
    expect(group.handed).toBe(0);
    expect(group.sum('packetsReceived') - before.all).toBe(4 * 80);
    expect(group.sum('suspicionsStarted')).toBe(0);
  });

  it('a dead member is found as soon as without a board', () => {
    const group = new KeptGroup(8, NO_PROBES);
    expect(group.kill('n3')).toBeLessThan(1000);
    // The ring has closed: the neighbours of the dead member watch each other.
    expect(group.kill('n5')).toBeLessThan(1000);
    group.run(3000);
    expect([...group.nodes.values()].filter(({ isUp }) => isUp).map(({ engine }) => engine.aliveCount)).toEqual(
      new Array(6).fill(6),
    );
  });

  it('a member that stops expecting a beat gets it from its socket as usual', () => {
    const group = new KeptGroup(2, NO_PROBES);
    group.handed = 0;
    group.board.stop(0);
    group.run(1000);
    expect(group.handed).toBeGreaterThan(0);
  });

  it('beats tell the neighbour within a protocol period that their sender has stalled', () => {
    const group = new KeptGroup(2, { gossipIntervalMs: 0, pushPullIntervalMs: 0 });
    group.act(group.node('n1'), (engine, nowMs) => engine.setStalled(nowMs, true));
    group.run(1100);
    expect(group.node('n0').engine.member('n1')?.stalled).toBe(true);
  });

  it('with keys no two packets are equal, so the engines deal with beats', () => {
    const group = new KeptGroup(2, { ...NO_PROBES, keyring: Keyring.create([], new Uint8Array(16)) });
    group.handed = 0;
    group.run(1000);
    expect(group.handed).toBeGreaterThanOrEqual(8);
  });

  it('a member of another profile sends no beats to members of the fast one', () => {
    const group = new KeptGroup(3, NO_PROBES);
    const board = new HeartbeatBoard(1);
    const plain = group.add('plain', { ringIntervalMs: 0, beats: board.keeper(0) });
    group.act(plain, (engine, nowMs) => engine.join(nowMs, [group.node('n0').address]));
    group.run(3000);
    expect(plain.engine.aliveCount).toBe(4);
    let beats = 0;
    board.tend(group.nowMs, { send: () => beats++, onSilence: () => {} });
    expect(beats).toBe(0);
  });
});

it('when a thousand beats are late at once, a board reports the longest silence first and few at a time', () => {
  const board = new HeartbeatBoard(1000);
  const from = { ip: Uint8Array.of(127, 0, 0, 1), port: 1 };
  for (let row = 0; row < 1000; row++) board.keeper(row).listen(Uint8Array.of(1), from, row === 700 ? 0 : 250, 280);
  const silent: number[] = [];
  const tend = (): void => board.tend(1000, { send: () => {}, onSilence: (row) => silent.push(row) });
  tend();
  expect(silent).toEqual([700]);
  tend();
  expect(silent).toHaveLength(9);
  for (let i = 0; i < 200; i++) tend();
  expect(silent).toHaveLength(1000);
});
