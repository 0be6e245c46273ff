import { stripVTControlCharacters } from 'node:util';
import pc from 'picocolors';
import { isStdoutGone } from './delivery.ts';

type Paint = (text: string) => string;

/** The size of the terminal. A terminal whose size was never set reports 0 columns and 0 rows. */
export function screenSize(
  { columns, rows }: Partial<Pick<typeof process.stdout, 'columns' | 'rows'>> = process.stdout,
) {
  return { columns: columns || 80, rows: rows || 24 };
}

/**
 * Prints the output of commands. On a terminal the last line may be live, which means that it is rewritten in
 * place. In files and pipes live lines are left out, and everything else is plain text. Respects NO_COLOR and
 * FORCE_COLOR.
 */
export class Terminal {
  readonly isLive: boolean;
  readonly color = pc.createColors(
    pc.isColorSupported && (process.stdout.isTTY || process.env['FORCE_COLOR'] !== undefined),
  );
  readonly #quiet: boolean;
  #live = '';

  constructor(quiet = false) {
    this.#quiet = quiet;
    this.isLive = process.stdout.isTTY === true && !quiet && process.env['TERM'] !== 'dumb';
  }

  /** True when nobody sees the lines, so that a failure must be reported on standard error. */
  get isUnseen(): boolean {
    return this.#quiet || isStdoutGone();
  }

  /** Number of columns: those of the terminal, at most 80. */
  get width(): number {
    return Math.min(80, screenSize().columns);
  }

  /** Prints a whole line above the live one. */
  line(text = ''): void {
    if (this.#quiet) return;
    this.clearLive();
    process.stdout.write(`${text}\n`);
  }

  /** Replaces the live line. Does nothing when there is no terminal. */
  live(text: string): void {
    if (!this.isLive || text === this.#live) return;
    process.stdout.write(`${this.#live === '' ? '' : '\r\u001b[2K'}${clip(text, this.width - 1)}`);
    this.#live = text;
  }

  clearLive(): void {
    if (this.#live === '') return;
    process.stdout.write('\r\u001b[2K');
    this.#live = '';
  }

  /** A heading for a part of the output. */
  heading(title: string, note = ''): void {
    const { bold, dim, cyan } = this.color;
    this.line();
    this.line(`${cyan('▌')} ${bold(title)}${note === '' ? '' : `  ${dim(note)}`}`);
  }

  /** Prints a line that begins with the seconds since the start of the part. */
  at(ms: number, text: string): void {
    this.line(`  ${this.color.dim(seconds(ms).padStart(9))}  ${text}`);
  }

  bar(ratio: number, cells: number, paint: Paint = this.color.green): string {
    const full = Math.max(0, Math.min(1, ratio)) * cells;
    const whole = Math.floor(full);
    const part = ['', '▏', '▎', '▍', '▌', '▋', '▊', '▉'][Math.floor((full - whole) * 8)] as string;
    return paint(`${'█'.repeat(whole)}${part}`) + ' '.repeat(cells - whole - part.length);
  }
}

/** Formats a duration in seconds: "0.48 s", "12.3 s". */
export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(ms < 9995 ? 2 : 1)} s`;
}

/** "1 member", "2,000 members". */
export function many(count: number, what: string): string {
  return `${count.toLocaleString('en-US')} ${what}${count === 1 ? '' : 's'}`;
}

/** Pads a text with spaces on the right to this many columns. Colour codes do not count towards the width. */
export function pad(text: string, columns: number): string {
  return text + ' '.repeat(Math.max(0, columns - stripVTControlCharacters(text).length));
}

/** Pads a text with spaces on the left to this many columns. Colour codes do not count towards the width. */
export function padLeft(text: string, columns: number): string {
  return ' '.repeat(Math.max(0, columns - stripVTControlCharacters(text).length)) + text;
}

/**
 * Cuts a text to this many columns. A cut text loses its colours, because the code that resets them might be cut off.
 */
export function clip(text: string, columns: number): string {
  const plain = stripVTControlCharacters(text);
  return plain.length <= columns ? text : `${plain.slice(0, columns - 1)}…`;
}
