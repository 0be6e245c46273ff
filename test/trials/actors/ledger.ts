import type { ActorStore, actors, CallRefused } from '../../../src/extensions/actors/index.ts';
import type { HostEvent, ProgramPort } from '../shards/hosts.ts';

/**
 * The number of wallet and shop pairs. Each wallet pays only its own shop, so a fault either affects a pair or leaves
 * it alone.
 */
export const PAIRS = 8;
/**
 * The opening balance of each account. It is large enough that wallets do not run empty in most runs, because calls to
 * an empty wallet write nothing and so would not test the store.
 */
export const OPENING_CENTS = 200;

export const walletKey = (pair: number): string => `wallet-${pair}`;
export const shopKey = (pair: number): string => `shop-${pair}`;

/** The state of a wallet or a shop. */
export interface Account {
  cents: number;
  /**
   * The ids of transfers, each of one cent. A wallet lists those it has yet to deliver, and a shop those it has
   * received.
   */
  transfers: string[];
}

/** An alarm that was set. Times are ms since 1970. */
export interface Reminder {
  readonly id: string;
  readonly setAt: number;
  readonly at: number;
  /** The number of times that this alarm's handler throws before it succeeds. */
  readonly failures: number;
  /** The time of each run of the alarm's handler whose state change was committed. */
  readonly runs: number[];
  isCancelled?: true;
}

/** The events of a run, in order. They are recorded by its processes, and by the ActorRun that drives them. */
export type ActorEntry =
  | HostEvent
  | { readonly type: 'began'; readonly id: string }
  /** A call that reserves or delivers money has ended. `code` is its error code, if it failed. */
  | {
      readonly type: 'ended';
      readonly id: string;
      readonly host: string;
      readonly pair: number;
      readonly isReservation: boolean;
      readonly code?: string;
      readonly message?: string;
    }
  /** Faults begin. From now on, calls for the wallet and shop `pairs` may fail, as may all calls made by `hosts`. */
  | { readonly type: 'faults'; readonly pairs: readonly number[]; readonly hosts: readonly string[] }
  /** The faults are over. A call that was sent during them may still end at its timeout. */
  | { readonly type: 'over' }
  /** The shards have settled after the faults, so no call that begins from now on may fail. */
  | { readonly type: 'settled' }
  /**
   * The faults ended HEALING_MS ago. From now on, no call that began after their end may fail. `at` is ms since 1970.
   */
  | { readonly type: 'healed'; readonly at: number }
  /** A call that sets an alarm has ended. `code` is its error code, if it failed. */
  | { readonly type: 'alarmSet'; readonly id: string; readonly code?: string }
  /** The final audit of all alarms that were ever set. They were read no earlier than `now`. */
  | { readonly type: 'alarmAudit'; readonly now: number; readonly reminders: readonly Reminder[] }
  /** The final audit of all accounts, read after all pending transfers were delivered. */
  | { readonly type: 'audit'; readonly wallets: readonly Account[]; readonly shops: readonly Account[] };

/** What all hosts of a run have in common. */
export interface ActorSetup {
  /** Absent options have their defaults. */
  readonly options: { readonly count?: number; readonly quorum?: number; readonly idleMs?: number };
  /** Pause between the payments of each host, ms. */
  readonly payMs: number;
}

/** What the program needs from its process. Real processes pass the exports of the installed package. */
export interface ActorProgramPort extends ProgramPort<ActorEntry> {
  readonly store: ActorStore;
  readonly actors: typeof actors;
  readonly CallRefused: typeof CallRefused;
}
