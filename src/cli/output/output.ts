import { isUtf8 } from 'node:buffer';
import { printable } from '../../core/util/printable.ts';

// Names, keys and messages come from the cluster, and a terminal would execute their control characters. So any text
// that may contain them must be printed by this module, or by alignedRows().

export function printLines(lines: readonly string[]): void {
  process.stdout.write(lines.map((line) => `${printable(line)}\n`).join(''));
}

/** A message on standard error. It may have several lines. */
export function complain(message: string, prefix = 'hearsay: '): void {
  process.stderr.write(`${prefix}${message.split('\n').map(printable).join('\n')}\n`);
}

export function warn(message: string): void {
  complain(message, 'warning: ');
}

export function printJson(value: unknown): void {
  printJsonText(JSON.stringify(value, undefined, 2));
}

/**
 * Prints JSON with DEL, C1 and bidirectional controls escaped, which JSON.stringify() does not do. Escaping does not
 * change the JSON's meaning.
 */
export function printJsonText(json: string): void {
  const escaped = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`;
  process.stdout.write(`${json.replace(/[^\n -~]/g, (char) => (printable(char) === char ? char : escaped(char)))}\n`);
}

/**
 * Prints a stored value. A file or pipe gets the bytes unchanged, except that a newline is appended to a single line of
 * text.
 */
export function printValue(value: Buffer, isRaw: boolean): void {
  const text = value.toString();
  const isLine = isUtf8(value) && value.length > 0 && printable(text) === text;
  if (isRaw || !(isLine || process.stdout.isTTY)) process.stdout.write(value);
  else
    printLines(
      text
        .replace(/\r?\n$/, '')
        .replaceAll('\t', '  ')
        .split(/\r?\n/),
    );
}

/**
 * Formats rows with aligned columns. It returns a single string, so that even ten thousand rows are printed in one
 * write. `paint` colours a cell after its width was measured.
 */
export function alignedRows(
  rows: readonly (readonly string[])[],
  paint: (text: string, column: number, row: number) => string = (text) => text,
): string {
  const cells = rows.map((row) => row.map(printable));
  const widths: number[] = [];
  for (const row of cells) {
    for (const [i, cell] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, cell.length);
  }
  return cells
    .map((row, r) => {
      const last = row.findLastIndex((cell) => cell !== '');
      const line = row.slice(0, last + 1).map((cell, i) => {
        const gap = i === last ? '' : ' '.repeat((widths[i] as number) - cell.length + 2);
        return `${paint(cell, i, r)}${gap}`;
      });
      return `${line.join('')}\n`;
    })
    .join('');
}
