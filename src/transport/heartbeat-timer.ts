import type { Address } from '../util/address.ts';
import type { HeartbeatBoard } from './heartbeat-board.ts';

/** A board, and its owner. */
export interface Heartbeats {
  readonly board: HeartbeatBoard;
  /** The clock of the engines, in whole ms. */
  now(): number;
  /** See HeartbeatBoard.tend(). It is repeated until endSilence() has been called for each overdue row. */
  alarm(): void;
}

const WAIT_MS_MAX = 3_600_000;

/** Tends a board for sockets of node:dgram, as the addon's socket does itself. Returns the function that stops it. */
export function tendByTimer(
  { board, now, alarm }: Heartbeats,
  send: (row: number, to: Address, packet: Uint8Array) => void,
): () => void {
  let timer: NodeJS.Timeout | undefined;
  const tend = (): void => {
    const isAlarm = board.tend(now(), send);
    plan();
    if (isAlarm) alarm();
  };
  const plan = (): void => {
    clearTimeout(timer);
    timer = setTimeout(tend, Math.min(WAIT_MS_MAX, Math.max(0, board.wakeMs - now()))).unref();
  };
  board.onEarlier = plan;
  plan();
  return () => {
    board.onEarlier = () => {};
    clearTimeout(timer);
  };
}
