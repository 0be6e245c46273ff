// The differences from the last release that are intended. A release empties this list.
import type { Observation } from './costs.ts';

export interface Accepted {
  readonly observation: Observation;
  readonly cases: RegExp;
  /** The highest value that the reason explains. */
  readonly atMost: number;
  readonly reason: string;
}

export const ACCEPTED: readonly Accepted[] = [];
