import { isUtf8 } from 'node:buffer';
import { closeSync, openSync, readSync } from 'node:fs';
import { HTTP_LIMITS } from '../http/limits.ts';

/** Decoded input. */
export interface Text {
  /** The input's name in error messages: its path, or "standard input". */
  readonly name: string;
  readonly text: string;
  /** True when some bytes were not valid in the text's encoding. They have been replaced by U+FFFD. */
  readonly isDamaged: boolean;
}

/** Called for input that is accepted, but is probably not what its author meant. */
export type Warn = (message: string) => void;

/** An error for invalid input. Its message never quotes the input, which may hold secrets. */
export class InputError extends Error {
  /** The exit code of the command that got the input. */
  readonly exitCode = 2;
}

/** Largest file of settings, services, keys or tokens. It is enough for an agent's 10,000 checks. */
export const FILE_BYTES_MAX = 4 * 1024 * 1024;

export const NOT_UTF8 = 'this is not UTF-8; save the file as UTF-8';

/** Decodes UTF-8 or UTF-16, with or without a BOM. Line ends become `\n`. Throws an InputError. */
export function decodeText(name: string, bytes: Uint8Array): Text {
  if (bytes.length > FILE_BYTES_MAX)
    throw new InputError(`${name} is larger than ${FILE_BYTES_MAX / 2 ** 20} MiB; split it into several files`);
  const [first, second] = bytes;
  // Without a byte order mark, UTF-16 is recognized by the zero byte of the first ASCII character.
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
  return decodeText(path, readStart(path));
}

/** Reads a file as it is, such as a certificate. Throws an InputError. */
export function readBytes(path: string): Buffer {
  const bytes = readStart(path);
  if (bytes.length > FILE_BYTES_MAX) throw new InputError(`${path} is larger than ${FILE_BYTES_MAX / 2 ** 20} MiB`);
  return bytes;
}

/**
 * Reads a file up to one byte beyond the size limit. It cannot check the size first, because a pipe or a device does
 * not report one.
 */
function readStart(path: string): Buffer {
  const bytes = Buffer.allocUnsafe(FILE_BYTES_MAX + 1);
  let file: number | undefined;
  try {
    file = openSync(path, 'r');
    for (let length = 0; ; ) {
      const count = readSync(file, bytes, length, bytes.length - length, null);
      if (count === 0) return bytes.subarray(0, length);
      length += count;
    }
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    throw new InputError(code === 'EISDIR' ? `${path} is a folder` : message, { cause });
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

/**
 * Reads standard input, which may be a file, a slow pipe or a terminal. It stops at the end, or once it has more than
 * `bytesMax`.
 */
async function readStandardInput(bytesMax: number): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let length = 0;
  for await (const piece of process.stdin as AsyncIterable<Buffer>) {
    pieces.push(piece);
    length += piece.length;
    if (length > bytesMax) break;
  }
  return Buffer.concat(pieces);
}

/**
 * Returns the request body that a command-line argument gives: the argument itself, or standard input if the argument
 * is "-". Throws an InputError.
 */
export async function readBody(argument: string): Promise<Buffer | string> {
  if (argument !== '-') return argument;
  const bytes = await readStandardInput(HTTP_LIMITS.bodyBytes);
  if (bytes.length <= HTTP_LIMITS.bodyBytes) return bytes;
  throw new InputError(`standard input has more than ${HTTP_LIMITS.bodyBytes} bytes, which is all that an agent takes`);
}

/** Reads a text file, or standard input when the path is "-". */
export async function readTextOrInput(path: string): Promise<Text> {
  return path === '-' ? decodeText('standard input', await readStandardInput(FILE_BYTES_MAX)) : readText(path);
}

/**
 * Removes the byte order mark and line ends from a flag or variable. They appear when its value was read from a file.
 */
export function withoutLineEnds(text: string): string {
  return text.replace(/^[\ufeff\r\n]+|[\r\n]+$/g, '');
}

/**
 * The value of an environment variable. An empty variable counts as unset, because that is how container setups express
 * a missing value.
 */
export function variable(name: string, env: NodeJS.ProcessEnv = process.env): string | undefined {
  const text = env[name] ?? '';
  return text.trim() === '' ? undefined : withoutLineEnds(text);
}

/** Creates the error for a mistake in the input, with the message `name:line: why`. */
export function mistake({ name }: Pick<Text, 'name'>, line: number, why: string): InputError {
  return new InputError(`${name}:${line}: ${why}`);
}

/** The environment variables that are not agent settings, but are read by the commands or by the library. */
export const COMMAND_VARIABLES = [
  'HEARSAY_AGENT',
  'HEARSAY_HTTP_ADDR',
  'HEARSAY_HTTP_TOKEN',
  'HEARSAY_CONFIG',
  'HEARSAY_BACKEND',
];
