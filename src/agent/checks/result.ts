import type { CheckStatus } from '../services/definition.ts';

/** Maximum number of bytes of a check's output that are kept. */
export const OUTPUT_BYTES = 4096;

export interface CheckResult {
  readonly status: CheckStatus;
  readonly output: string;
}
