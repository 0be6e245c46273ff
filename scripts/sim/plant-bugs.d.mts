export interface Bug {
  readonly name: string;
  readonly what: string;
  readonly file: string;
  readonly from: string;
  readonly to: string;
  readonly isChaos?: boolean;
}
export const BUGS: readonly Bug[];
export function withBug(text: string, bug: Bug): string;
export function firstSeed(
  bug: Bug | undefined,
  seeds: number,
  likely?: number,
): Promise<{ readonly seed: number; readonly problem: string } | undefined>;
