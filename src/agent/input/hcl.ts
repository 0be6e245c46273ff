import { DEPTH_MAX, numeral, type Syntax, SyntaxFault, type SyntaxMember } from './syntax.ts';

// HCL version 1, the dialect of Consul's files: attributes, blocks, lists, objects and heredocs, without expressions.
// The maintained parsers on npm are Go programs compiled to 1.5 to 4 MB, so hearsay has its own parser.

const SPACE = /\s+|(?:#|\/\/).*/y;
const WORD = /[\p{L}_][\p{L}\p{N}_.-]*/uy;
const NUMBER = /-?(?:0x[\da-f]+|(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?)(?![\w.])/iy;
const HEREDOC = /<<(-?)([\p{L}\p{N}_]+)[ \t]*\n/uy;
const ESCAPE = /\\(?:([abfnrtv\\"])|u([\da-fA-F]{4})|U(00(?:0[\da-fA-F]|10)[\da-fA-F]{4}))/y;
/** Matches a run of byte escapes. Go writes a non-ASCII character as one escape for each byte of its UTF-8. */
const BYTE_ESCAPES = /(?:\\(?:x[\da-fA-F]{2}|[0-3][0-7]{2}))+/y;
const ESCAPED: Readonly<Record<string, string>> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' };

/** Parses a file whose line ends are `\n`. Throws a SyntaxFault. */
export function parseHcl(text: string): Syntax {
  return new HclParser(text).file();
}

class HclParser {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  file(): Syntax {
    const members = this.#members(1);
    if (this.#at < this.#text.length) throw this.#fault('this } closes nothing');
    return { type: 'object', offset: 0, members };
  }

  /** Parses members up to a closing brace or the end of the text. */
  #members(depth: number): SyntaxMember[] {
    const members: SyntaxMember[] = [];
    while (this.#peek() !== '}' && this.#peek() !== '') {
      members.push(this.#member(depth, false));
      this.#takes(',');
    }
    return members;
  }

  /** `key = value`, `key { ... }`, or `key "label" { ... }`, which is short for `key { label { ... } }`. */
  #member(depth: number, isLabel: boolean): SyntaxMember {
    this.#assertShallow(depth);
    const offset = this.#at;
    const key = this.#peek() === '"' ? this.#string() : this.#match(WORD)?.[0];
    if (key === undefined) throw this.#fault(isLabel ? 'expected = or { after the name' : 'expected a name');
    if (!isLabel && this.#takes('=')) {
      const value = this.#value(depth + 1);
      return { key, offset, value, appends: value.type !== 'scalar' };
    }
    if (this.#peek() === '{') return { key, offset, value: this.#value(depth + 1), appends: true };
    if (isLabel && this.#peek() === '=') throw new SyntaxFault(offset, 'expected = or { before this name');
    const members = [this.#member(depth + 1, true)];
    return { key, offset, value: { type: 'object', offset, members }, appends: true };
  }

  #value(depth: number): Syntax {
    const first = this.#peek();
    const offset = this.#at;
    if (first === '"') return { type: 'scalar', offset, value: this.#string() };
    if (first === '<') return { type: 'scalar', offset, value: this.#heredoc() };
    if (first === '[' || first === '{') this.#assertShallow(depth);
    if (this.#takes('[')) return { type: 'list', offset, items: this.#items(depth, offset) };
    if (this.#takes('{')) {
      const members = this.#members(depth);
      if (!this.#takes('}')) throw new SyntaxFault(offset, 'the } of this { is missing');
      return { type: 'object', offset, members };
    }
    const number = this.#match(NUMBER)?.[0];
    if (number !== undefined) return numeral(offset, /^0x/i.test(number) ? String(Number(number)) : number);
    const word = this.#match(WORD)?.[0];
    if (word === 'true' || word === 'false') return { type: 'scalar', offset, value: word === 'true' };
    throw new SyntaxFault(offset, 'expected a value; strings need double quotes');
  }

  #items(depth: number, offset: number): Syntax[] {
    const items: Syntax[] = [];
    while (!this.#takes(']')) {
      if (this.#peek() === '') throw new SyntaxFault(offset, 'the ] of this [ is missing');
      items.push(this.#value(depth + 1));
      if (!this.#takes(',') && !['', ']'].includes(this.#peek())) throw this.#fault('a comma is missing before this');
    }
    return items;
  }

  /** Parses a string. Within `${...}` everything is kept as written, including quotes and line ends. */
  #string(): string {
    const offset = this.#at++;
    let value = '';
    let from = this.#at;
    let braces = 0;
    for (;;) {
      const char = this.#text[this.#at];
      if (char === undefined || (char === '\n' && braces === 0)) throw new SyntaxFault(offset, 'unterminated string');
      if (braces === 0 && char === '\\') {
        value += this.#text.slice(from, this.#at) + this.#escape();
        from = this.#at;
        continue;
      }
      this.#at++;
      if (braces === 0 && char === '"') return value + this.#text.slice(from, this.#at - 1);
      if (char === '{' && (braces > 0 || this.#text[this.#at - 2] === '$')) braces++;
      if (char === '}' && braces > 0) braces--;
    }
  }

  #escape(): string {
    const codes = this.#match(BYTE_ESCAPES)?.[0].split('\\').slice(1);
    if (codes) return Buffer.from(codes.map((code) => Number(code[0] === 'x' ? `0${code}` : `0o${code}`))).toString();
    const [whole, letter, short, long] = this.#match(ESCAPE) ?? [];
    if (whole === undefined) throw this.#fault('a backslash in a string must be escaped');
    if (letter !== undefined) return ESCAPED[letter] ?? letter;
    return String.fromCodePoint(Number.parseInt(short ?? (long as string), 16));
  }

  /**
   * Parses a heredoc. With `<<-`, the smallest indentation among its non-blank lines and its closing marker is removed
   * from every line.
   */
  #heredoc(): string {
    const offset = this.#at;
    const [, dash, word] = this.#match(HEREDOC) ?? [];
    if (word === undefined) throw this.#fault('expected a word and a line end after <<');
    const lines: string[] = [];
    while (this.#at < this.#text.length) {
      const end = this.#text.indexOf('\n', this.#at);
      const line = this.#text.slice(this.#at, end < 0 ? undefined : end);
      this.#at = Math.min(this.#text.length, this.#at + line.length + 1);
      if (line.trim() !== word) {
        lines.push(line);
        continue;
      }
      const indents = [line, ...lines].filter((one) => one.trim() !== '').map((one) => one.search(/\S/));
      const indent = dash === '' ? 0 : indents.reduce((a, b) => Math.min(a, b));
      return lines.map((one) => `${one.slice(indent)}\n`).join('');
    }
    throw new SyntaxFault(offset, 'the word that ends this heredoc is missing');
  }

  /** Skips white space and comments. Returns the next character, or '' at the end. */
  #peek(): string {
    for (;;) {
      if (this.#match(SPACE)) continue;
      if (!this.#text.startsWith('/*', this.#at)) return this.#text[this.#at] ?? '';
      const end = this.#text.indexOf('*/', this.#at + 2);
      if (end < 0) throw this.#fault('unterminated comment');
      this.#at = end + 2;
    }
  }

  #takes(char: string): boolean {
    if (this.#peek() !== char) return false;
    this.#at++;
    return true;
  }

  #match(pattern: RegExp): RegExpExecArray | undefined {
    pattern.lastIndex = this.#at;
    const match = pattern.exec(this.#text) ?? undefined;
    if (match) this.#at = pattern.lastIndex;
    return match;
  }

  #assertShallow(depth: number): void {
    if (depth > DEPTH_MAX) throw this.#fault(`this is nested more than ${DEPTH_MAX} levels deep`);
  }

  #fault(message: string): SyntaxFault {
    return new SyntaxFault(this.#at, message);
  }
}
