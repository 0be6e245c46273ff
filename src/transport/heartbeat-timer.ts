import type { Address } from '../util/address.ts';
import type { Clock } from '../util/clock.ts';
import type { HeartbeatBoard } from './heartbeat-board.ts';

/** A board, and its owner. */
export interface Heartbeats {
  readonly board: HeartbeatBoard;
  /** The clock of the engines, in ms. The addon's socket needs whole ones. */
  now(): number;
  /** See HeartbeatBoard.tend(). It is repeated until endSilence() has been called for each overdue row. */
  alarm(): void;
}

const afterUnreferenced: Clock['after'] = (ms, run) => {
  const timer = setTimeout(run, ms).unref();
  return () => clearTimeout(timer);
};

/**
 * Sends a table's heartbeats and checks its deadlines from a timer, as the addon's socket does itself. This serves
 * node:dgram, a program's own transport and the simulator. Returns the function that stops it.
 */
export function tendByTimer(
  { board, now, alarm }: Heartbeats,
  send: (row: number, to: Address, packet: Uint8Array) => void,
  after = afterUnreferenced,
): () => void {
  let cancel: (() => void) | undefined;
  const tend = (): void => {
    cancel = undefined;
    const exactMs = now();
    // A timer may fire a fraction of a ms early.
    const isAlarm = board.tend(exactMs < board.wakeMs ? Math.ceil(exactMs) : Math.floor(exactMs), send);
    plan();
    if (isAlarm) alarm();
  };
  const plan = (): void => {
    cancel?.();
    cancel = Number.isFinite(board.wakeMs) ? after(Math.max(0, board.wakeMs - now()), tend) : undefined;
  };
  board.onEarlier = plan;
  plan();
  return () => {
    board.onEarlier = () => {};
    cancel?.();
  };
}
