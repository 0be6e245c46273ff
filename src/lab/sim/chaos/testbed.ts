import type { Operation, ProcessId, Report, View } from './program.ts';

/** Where a member runs. */
export interface Placement {
  readonly name: string;
  /** Names of the members whose addresses this process uses as its seeds. */
  readonly seeds: readonly string[];
  /** True when the member gets a new address instead of that of its previous process. */
  readonly isMoved?: boolean;
  /** If true, others reach the process through a mapped port, and its packets are masqueraded. Real networks only. */
  readonly isBehindNat?: boolean;
  /** The cluster's key, as base64. Default: no encryption. */
  readonly key?: string | undefined;
}

/** The state of the network. */
export interface NetworkFaults {
  /** Returns true when all traffic from the member `from` to the member `to` is dropped. */
  readonly isCut?: ((from: string, to: string) => boolean) | undefined;
  /** Share of lost packets, 0 to 1. */
  readonly loss?: number;
}

/** Returns an `isCut` function that partitions these members from all others. */
export function splitOff(...side: string[]): (from: string, to: string) => boolean {
  return (from, to) => side.includes(from) !== side.includes(to);
}

/**
 * The hosts and the network of a chaos run, either simulated or made of network namespaces. The methods identify
 * members by name.
 */
export interface Testbed {
  readonly nowMs: number;
  wait(ms: number): Promise<void>;
  /** Starts a process with default options that runs a Program. */
  start(placement: Placement, processId: ProcessId, report: (report: Report) => void): Promise<void>;
  /** Resolves when the process has ended and all its reports have arrived. */
  stop(name: string, how: 'leave' | 'kill'): Promise<void>;
  pause(name: string, ms: number): void;
  /** Sets the wall clock of a process this far ahead, until the process ends. */
  setClock(name: string, errorMs: number): void;
  /** How long the threads of a process have waited for a CPU since its start, ms. */
  starvedMs(name: string): number;
  /** Replaces all faults of the network. */
  setNetwork(faults: NetworkFaults): Promise<void>;
  perform(name: string, operation: Operation): void;
  view(name: string): Promise<View>;
}
