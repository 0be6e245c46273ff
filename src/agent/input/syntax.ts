import { isRecord } from '../../cluster/input/checks.ts';

/** A value of a JSON or HCL document. `offset` is where it begins in the text. */
export type Syntax =
  | { readonly type: 'scalar'; readonly offset: number; readonly value: string | number | boolean | null }
  | { readonly type: 'list'; readonly offset: number; readonly items: readonly Syntax[] }
  | { readonly type: 'object'; readonly offset: number; readonly members: readonly SyntaxMember[] };

export interface SyntaxMember {
  readonly key: string;
  readonly offset: number;
  readonly value: Syntax;
  /**
   * Decides what happens when `key` is repeated. If true, the values are collected into a list. If false, the last
   * value wins. It is true when the value is an HCL block, object or list.
   */
  readonly appends: boolean;
}

/** The maximum nesting of lists and objects. Definitions need five levels, and the limit prevents a stack overflow. */
export const DEPTH_MAX = 32;

/**
 * Merges a list of objects into one object. HCL, and JSON that was converted from it, may write an object as a list of
 * its parts.
 */
export function joinedObject(value: unknown): unknown {
  return Array.isArray(value) && value.every(isRecord) ? Object.fromEntries(value.flatMap(Object.entries)) : value;
}

export class SyntaxFault extends Error {
  readonly offset: number;

  constructor(offset: number, message: string) {
    super(message);
    this.offset = offset;
  }
}

/**
 * Makes the node for a number. If converting the number would change its spelling, as with the version `1.10` or the
 * mode `0660`, the value stays a string. Code that expects a number also accepts such a string.
 */
export function numeral(offset: number, spelling: string): Syntax {
  const number = Number(spelling);
  return { type: 'scalar', offset, value: String(number) === spelling ? number : spelling };
}
