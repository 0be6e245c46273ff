import type { Logger } from 'hearsay';
import { vi } from 'vitest';
import { TIMEOUT_MS } from './clusters.ts';

interface Line {
  readonly level: keyof Logger;
  readonly fields: Record<string, unknown>;
  readonly message: string;
}

/** A logger that keeps its lines. until() resolves with the first matching line, of() lists those about a member. */
export function recorder() {
  const lines: Line[] = [];
  const note = (level: keyof Logger) => (fields: object, message: string) =>
    void lines.push({ level, fields: fields as Line['fields'], message });
  const logger: Logger = { debug: note('debug'), info: note('info'), warn: note('warn'), error: note('error') };
  const until = (condition: (line: Line) => boolean) => vi.waitUntil(() => lines.find(condition), TIMEOUT_MS);
  const of = (member: string): string[] =>
    lines.filter((line) => line.fields['member'] === member).map((line) => `${line.level} ${line.fields['event']}`);
  return { logger, lines, until, of };
}
