// The text that a member's row carries about its offers (docs/internals/offers.md). Keys and values have no line breaks.

/** Begins a row that has all of its member's offers. Each follows as "\nkey\nvalue". */
const COMPLETE = '=';
/** The row of a member whose offers are in the map. */
export const IN_MAP = '>';
/**
 * The key of a member's handover in the map. That record names the offers that were in its last row and still exist.
 * Its value is the start of the member's process, and then "\nkey" for each.
 */
export const HANDOVER_KEY = '.';

/** Begins the key of a worker of jobs, whose value begins with the start of its process. No service has such a name. */
export const WORKER_PREFIX = '\t';
/** The most workers of jobs at one member. */
export const WORKERS_MAX = 10_000;

export function encodeRow(offers: Iterable<readonly [key: string, value: string]>): string {
  let row = COMPLETE;
  for (const [key, value] of offers) row += `\n${key}\n${value}`;
  return row;
}

export function isComplete(row: string): boolean {
  return row.startsWith(COMPLETE);
}

export function decodeRow(row: string): Map<string, string> {
  const lines = row.split('\n');
  const offers = new Map<string, string>();
  for (let i = 2; i < lines.length; i += 2) offers.set(lines[i - 1] as string, lines[i] as string);
  return offers;
}

export function encodeHandover(startedMs: number, keys: Iterable<string>): string {
  return [startedMs, ...keys].join('\n');
}

/** The keys of a handover; undefined when there is none of the process with this start. */
export function decodeHandover(handover: string | undefined, startedMs: number): string[] | undefined {
  const [start, ...keys] = handover?.split('\n') ?? [];
  return start === String(startedMs) ? keys : undefined;
}
