import type { WarningCode } from '../../../core/util/errors.ts';

export const WARNING_CHARACTERS_MAX = 300;

/** The warnings of one code that a member has given since its start. */
export interface WarningStats {
  /** The code, as in docs/warnings.md. */
  readonly code: string;
  /** How often it was given. */
  readonly count: number;
  /** The text of the latest, cut to 300 characters. */
  readonly message: string;
  /** The age of the latest, ms. */
  readonly agoMs: number;
}

/** Keeps the latest warning of each code for operators. */
export class WarningLog {
  readonly #byCode = new Map<WarningCode, { count: number; message: string; atMs: number }>();

  add(code: WarningCode, message: string, atMs: number): void {
    const count = (this.#byCode.get(code)?.count ?? 0) + 1;
    this.#byCode.set(code, { count, message: message.slice(0, WARNING_CHARACTERS_MAX), atMs });
  }

  /** The latest first; undefined when there was none. */
  stats(nowMs: number): WarningStats[] | undefined {
    const all = Array.from(this.#byCode, ([code, { atMs, ...rest }]) => ({ code, ...rest, agoMs: nowMs - atMs }));
    return all.length > 0 ? all.sort((a, b) => a.agoMs - b.agoMs) : undefined;
  }
}
