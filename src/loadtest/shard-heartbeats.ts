import type { HeartbeatKeeper } from '../protocol/base/heartbeat-keeper.ts';
import type { Address } from '../util/address.ts';
import type { RawPacket } from '../util/raw-packet.ts';
import { indexOfWord } from './addresses.ts';
import { HeartbeatBoard, type HeartbeatWork } from './heartbeat-board.ts';
import type { ShardInput } from './types.ts';

/** The heartbeats of all nodes of a shard. The nodes are given by their index in the load test. */
export class ShardHeartbeats {
  readonly #board: HeartbeatBoard;
  readonly #first: number;
  readonly #step: number;
  readonly #work: HeartbeatWork;

  constructor(
    { index, nodes, shards }: ShardInput,
    send: (index: number, to: Address, packet: Uint8Array) => void,
    onSilence: (index: number, dueMs: number) => void,
  ) {
    this.#board = new HeartbeatBoard(Math.ceil((nodes - index) / shards));
    this.#first = index;
    this.#step = shards;
    this.#work = {
      send: (row, to, packet) => send(row * shards + index, to, packet),
      onSilence: (row, dueMs) => onSilence(row * shards + index, dueMs),
    };
  }

  /** The keeper for the next life of a node. */
  keeper(index: number): HeartbeatKeeper {
    return this.#board.keeper(this.#row(index));
  }

  stop(index: number): void {
    this.#board.stop(this.#row(index));
  }

  /** The node sends nothing until then. */
  pause(index: number, untilMs: number): void {
    this.#board.pause(this.#row(index), untilMs);
  }

  take(nowMs: number, packet: RawPacket): boolean {
    const row = this.#row(indexOfWord(packet.localIp));
    return row >= 0 && Number.isInteger(row) && this.#board.take(row, nowMs, packet);
  }

  tend(nowMs: number): void {
    this.#board.tend(nowMs, this.#work);
  }

  #row(index: number): number {
    return (index - this.#first) / this.#step;
  }
}
