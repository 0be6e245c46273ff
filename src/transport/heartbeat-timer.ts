import type { Address } from '../util/address.ts';
import type { Clock } from '../util/clock.ts';
import type { HeartbeatBoard } from './heartbeat-board.ts';

/** A board, and its owner. */
export interface Heartbeats {
  readonly board: HeartbeatBoard;
  /** The clock of the engines, in whole ms. */
  now(): number;
  /** See HeartbeatBoard.tend(). It is repeated until endSilence() has been called for each overdue row. */
  alarm(): void;
}

const afterUnreferenced: Clock['after'] = (ms, run) => {
  const timer = setTimeout(run, ms).unref();
  return () => clearTimeout(timer);
};

/** Runs a board for sockets of node:dgram, as the addon's socket does itself. Returns the function that stops it. */
export function tendByTimer(
  { board, now, alarm }: Heartbeats,
  send: (row: number, to: Address, packet: Uint8Array) => void,
): () => void {
  return board.run({ now, after: afterUnreferenced }, send, alarm);
}
