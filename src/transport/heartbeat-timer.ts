import type { Address } from '../util/address.ts';
import type { Clock } from '../util/clock.ts';
import type { HeartbeatTable } from './heartbeat-table.ts';

/** A heartbeat table, and its owner. */
export interface Heartbeats {
  readonly board: HeartbeatTable;
  /** The clock of the engines, in whole ms. */
  now(): number;
  /**
   * Called for an alarm of HeartbeatTable.tend(). The call is repeated until endSilence() has been called for each
   * overdue row.
   */
  alarm(): void;
}

const afterUnreferenced: Clock['after'] = (ms, run) => {
  const timer = setTimeout(run, ms).unref();
  return () => clearTimeout(timer);
};

/** Runs a heartbeat table for node:dgram, as the addon's socket does itself. Returns the function that stops it. */
export function pollByTimer(
  { board: heartbeatTable, now, alarm }: Heartbeats,
  send: (row: number, to: Address, packet: Uint8Array) => void,
): () => void {
  return heartbeatTable.run({ now, after: afterUnreferenced }, send, alarm);
}
