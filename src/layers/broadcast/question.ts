import { ByteReader, ByteWriter } from '../../wire/binary.ts';
import type { Combination } from './combine.ts';

/**
 * What a question over the tree is about: for the program; which members do you see; have you got all parts
 * of a message? The engine's thread answers the last two.
 */
export const ASKED = { program: 0, members: 1, message: 2 } as const;

/** The data of a message that is a question: kind of combination u8 | limit u16 | about u8 | the question. */
export interface TreeQuestion extends Combination {
  /** Of ASKED. */
  readonly about: number;
  readonly text: Uint8Array;
}

const HEADER_BYTES = 4;

export function encodeQuestion({ kind, limit, about, text }: TreeQuestion): Uint8Array {
  return new ByteWriter(HEADER_BYTES + text.length).u8(kind).u16(limit).u8(about).bytes(text).finish();
}

export function parseQuestion(data: Uint8Array): TreeQuestion | undefined {
  const input = new ByteReader(data);
  const question = { kind: input.u8(), limit: input.u16(), about: input.u8(), text: input.rest() };
  return input.isWhole ? question : undefined;
}
