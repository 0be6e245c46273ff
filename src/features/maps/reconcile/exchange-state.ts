import {
  type ApplyResult,
  type ConversationOptions,
  type ConversationStats,
  type Cover,
  type RangeSum,
  REFUSED,
  type ReconcileStore,
  type Refused,
  type StateEntry,
  type Turn,
  WINDOW_MAX,
} from './port.ts';

export const BUDGET_BYTES_DEFAULT = 65_536;
const BUDGET_BYTES_MIN = 512;
const WINDOW_DEFAULT = 128;
/**
 * Maximum number of records in one message. A receiver handles them in one or two milliseconds, so that no message
 * blocks its event loop for long.
 */
export const ENTRIES_MAX = 384;

/** The result of a turn in which we send nothing, because the other side has more to send first. */
export const LISTEN: Turn = { reply: undefined, isDone: false, refused: undefined };
/** The result of a turn in which we finish the exchange without sending a reply. */
const SILENT: Turn = { reply: undefined, isDone: true, refused: undefined };

/**
 * The bookkeeping of one anti-entropy exchange that is common to all reconciliation strategies: whose turn it is, how
 * much fits into a message, and the statistics.
 */
export class ExchangeState {
  readonly stats: ConversationStats = newStats();
  readonly budgetBytes: number;
  readonly #window: number;
  /** The sequence number of the next message, counting the messages of both sides. */
  step = 0;
  /** Number of consecutive messages from one side. */
  #row = 0;
  /** True when our last message told the peer that we will send another one without waiting for its answer. */
  isStreaming = false;
  isOver = false;

  constructor({ budgetBytes, window }: ConversationOptions) {
    this.budgetBytes = Math.max(BUDGET_BYTES_MIN, budgetBytes ?? BUDGET_BYTES_DEFAULT);
    this.#window = Math.min(WINDOW_MAX, window ?? WINDOW_DEFAULT);
  }

  /** Checks whether a message with this number is allowed now. Returns the problem, or undefined. */
  problemOf(step: number): Refused | undefined {
    const isInTurn = !this.isOver && !this.isStreaming && step === this.step && this.#row < WINDOW_MAX;
    return isInTurn ? undefined : REFUSED.outOfTurn;
  }

  refuse(refused: Refused): Turn {
    this.isOver = true;
    return { reply: undefined, isDone: false, refused };
  }

  end(): Turn {
    this.isOver = true;
    return SILENT;
  }

  /** Counts a valid message of the other side. */
  countReceived(bytes: Uint8Array, isStream: boolean): void {
    this.stats.messagesReceived++;
    this.stats.bytesReceived += bytes.length;
    this.step++;
    this.#row = isStream ? this.#row + 1 : 0;
  }

  /**
   * Call this before sending a message. Returns true if another message will follow it without waiting for an answer,
   * which requires `isWanted` and room in the window.
   */
  stream(isWanted: boolean): boolean {
    this.isStreaming = isWanted && this.#row + 1 < this.#window;
    this.#row = this.isStreaming ? this.#row + 1 : 0;
    return this.isStreaming;
  }

  countSent(message: Uint8Array): Uint8Array {
    this.step++;
    this.stats.messagesSent++;
    this.stats.bytesSent += message.length;
    return message;
  }

  apply(store: ReconcileStore, nowMs: number, entries: readonly StateEntry[], covers: readonly Cover[]): ApplyResult {
    const result = store.apply(nowMs, entries, covers);
    this.stats.entriesApplied += result.applied;
    this.stats.entriesStale += result.stale;
    this.stats.entriesObsolete += result.obsolete.length;
    return result;
  }
}

export function newStats(): ConversationStats {
  return {
    messagesSent: 0,
    messagesReceived: 0,
    bytesSent: 0,
    bytesReceived: 0,
    entriesSent: 0,
    entriesApplied: 0,
    entriesStale: 0,
    entriesObsolete: 0,
  };
}

export function isSame(a: RangeSum, b: RangeSum): boolean {
  return a.count === b.count && a.low === b.low && a.high === b.high;
}

/** Returns the count and the checksum of all records in a store. */
export function rootOf(store: ReconcileStore): RangeSum {
  const root = { count: 0, low: 0, high: 0 };
  store.index.sum(0, 0, root);
  return root;
}
