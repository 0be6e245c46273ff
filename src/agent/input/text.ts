import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';

/** Decoded input. */
export interface Text {
  /** What messages call it: its path, or "standard input". */
  readonly name: string;
  readonly text: string;
  /** Some bytes were not valid in its encoding. U+FFFD stands in their place. */
  readonly isDamaged: boolean;
}

/** Hears of input that is accepted, but probably not what its author meant. */
export type Warn = (message: string) => void;

/** Input that cannot be used. The message repeats none of it, because it may hold secrets. */
export class InputError extends Error {
  /** Of the command that got it. */
  readonly exitCode = 2;
}

export const NOT_UTF8 = 'this is not UTF-8; save the file as UTF-8';

/** Decodes UTF-8 or UTF-16, with or without a byte order mark. Line ends become `\n`. */
export function decodeText(name: string, bytes: Uint8Array): Text {
  const [first, second] = bytes;
  // Without a mark, the zero byte of the first ASCII character gives UTF-16 away.
  const isLittle = (first === 0xff && second === 0xfe) || (first !== 0 && second === 0);
  const isBig = (first === 0xfe && second === 0xff) || (first === 0 && second !== 0 && second !== undefined);
  if (!isLittle && !isBig) return { name, text: tidy(Buffer.from(bytes).toString()), isDamaged: !isUtf8(bytes) };
  const units = Buffer.from(bytes.subarray(0, bytes.length & ~1));
  const text = (isBig ? units.swap16() : units).toString('utf16le');
  return { name, text: tidy(text) + (bytes.length % 2 === 0 ? '' : '\ufffd'), isDamaged: bytes.length % 2 !== 0 };
}

function tidy(text: string): string {
  return text.replace(/^\ufeff/, '').replace(/\r\n?/g, '\n');
}

/** Reads a text file. Throws an InputError, whose cause is the error of the file system. */
export function readText(path: string): Text {
  try {
    return decodeText(path, readFileSync(path));
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    throw new InputError(code === 'EISDIR' ? `${path} is a folder` : message, { cause });
  }
}

/** Waits for all of standard input, whether it is a file, a slow pipe or a terminal. */
export async function readStandardInput(): Promise<Buffer> {
  const pieces: Buffer[] = [];
  for await (const piece of process.stdin) pieces.push(piece as Buffer);
  return Buffer.concat(pieces);
}

/** Reads a text file, or standard input when the path is "-". */
export async function readTextOrInput(path: string): Promise<Text> {
  return path === '-' ? decodeText('standard input', await readStandardInput()) : readText(path);
}

/** A flag or variable without the byte order mark and line ends that come with a value from a file. */
export function withoutLineEnds(text: string): string {
  return text.replace(/^[\ufeff\r\n]+|[\r\n]+$/g, '');
}

/** The value of an environment variable. An empty one is unset: that is how a container says it has none. */
export function variable(name: string, env: NodeJS.ProcessEnv = process.env): string | undefined {
  const text = env[name] ?? '';
  return text.trim() === '' ? undefined : withoutLineEnds(text);
}

/** A mistake at a line of the input. */
export function mistake({ name }: Pick<Text, 'name'>, line: number, why: string): InputError {
  return new InputError(`${name}:${line}: ${why}`);
}

/** Variables that are no settings: those of the commands, and that of the library. */
export const COMMAND_VARIABLES = [
  'HEARSAY_AGENT',
  'HEARSAY_HTTP_ADDR',
  'HEARSAY_HTTP_TOKEN',
  'HEARSAY_CONFIG',
  'HEARSAY_BACKEND',
];
