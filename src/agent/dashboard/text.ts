/** How the page writes numbers, times and lists. */

export const HOUR = 3_600_000;

const whole = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });

/** Formats a whole number with thousands separators: `9,981`. */
export function num(value: number): string {
  return whole.format(value);
}

/** `1 member`, `12 members`. */
export function many(count: number, one: string, more = `${one}s`): string {
  return `${num(count)} ${count === 1 ? one : more}`;
}

/** Formats a number with one decimal below 10, and none above: `0.4`, `17`. Zero is `0`. */
export function short(value: number): string {
  return value > 0 && value < 9.95 ? value.toFixed(1) : num(value);
}

/** A length of time as it was measured: `620 ms`, `4.2 s`, `72 s`, `14 min`. */
export function span(ms: number): string {
  if (ms < 1000) return `${num(Math.max(0, ms))} ms`;
  return ms < 120_000 ? `${short(ms / 1000)} s` : age(ms);
}

/** How long ago something was, in whole units: `3 s`, `14 min`, `2 h`, `3 days`. */
export function age(ms: number): string {
  const seconds = Math.max(0, ms) / 1000;
  if (seconds < 60) return `${Math.floor(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)} h`;
  return many(Math.floor(seconds / 86_400), 'day');
}

/** The time of day in the user's time zone: `07:40:50`. */
export function clock(at: number): string {
  return new Date(at).toTimeString().slice(0, 8);
}

/** A time of day with its age: `07:40:50, 3 min ago`. */
export function moment(at: number, now: number): string {
  return `${clock(at)}, ${age(now - at)} ago`;
}

const UNITS = ['B', 'KB', 'MB', 'GB'];

/** `512 B`, `1.4 MB`. */
export function size(bytes: number): string {
  let unit = 0;
  let value = bytes;
  while (value >= 1000 && unit < UNITS.length - 1) {
    value /= 1000;
    unit++;
  }
  return `${unit === 0 ? num(value) : short(value)} ${UNITS[unit]}`;
}

/** Cuts the middle out of a name that has more than `max` characters, because names often differ only at one end. */
export function shortened(name: string, max: number): string {
  const letters = [...name];
  const half = Math.max(1, Math.floor((max - 1) / 2));
  return letters.length <= max ? name : `${letters.slice(0, half).join('')}…${letters.slice(-half).join('')}`;
}

export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
