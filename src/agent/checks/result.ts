import type { CheckStatus } from '../services/definition.ts';

/** What is kept of the output of a check. */
export const OUTPUT_BYTES = 4096;

export interface CheckResult {
  readonly status: CheckStatus;
  readonly output: string;
}
