import type { HeartbeatBoard } from '../transport/heartbeat-board.ts';

/** Maximum number of silences that one call reports, and by how much their lengths may differ, ms. */
const SILENCES_MAX = 8;
const SAME_AGE_MS = 50;
/** A longer pause between two calls means that the machine is behind. Then a call reports more. */
const USUAL_PAUSE_MS = 10;

/**
 * Paces the reports of overdue heartbeats. When the machine falls behind, thousands are late at once. Probes of all
 * their senders would make more heartbeats late, without an end. So only the longest silences are reported: those
 * of the dead.
 */
export class Silences {
  /** Set it at an alarm of the board. */
  mayHaveSome = false;
  readonly #board: HeartbeatBoard;
  /** When report() was last called, and how far the machine was behind lately. Heartbeats may be as late. */
  #calledMs = Number.POSITIVE_INFINITY;
  #lagMs = 0;

  constructor(board: HeartbeatBoard) {
    this.#board = board;
  }

  /** Call this every few ms, after the packets that have arrived. */
  report(nowMs: number, onSilence: (row: number, dueMs: number) => void): void {
    const pauseMs = Math.max(0, nowMs - this.#calledMs);
    this.#calledMs = nowMs;
    this.#lagMs = Math.max(0, pauseMs - USUAL_PAUSE_MS, this.#lagMs - pauseMs / 2);
    if (!this.mayHaveSome) return;
    const { dueMs } = this.#board;
    let oldestMs = Number.POSITIVE_INFINITY;
    for (let row = 0; row < dueMs.length; row++) oldestMs = Math.min(oldestMs, dueMs[row] as number);
    this.mayHaveSome = oldestMs <= nowMs;
    const untilMs = Math.min(nowMs - this.#lagMs, oldestMs + SAME_AGE_MS);
    if (oldestMs > untilMs) return;
    let left = SILENCES_MAX * Math.max(1, pauseMs / USUAL_PAUSE_MS);
    for (let row = 0; row < dueMs.length && left > 0; row++) {
      const rowDueMs = dueMs[row] as number;
      if (!this.#board.endSilence(row, untilMs)) continue;
      left--;
      onSilence(row, rowDueMs);
    }
  }
}
