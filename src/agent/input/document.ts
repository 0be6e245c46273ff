import { parseHcl } from './hcl.ts';
import { parseJson } from './json.ts';
import { type Syntax, SyntaxFault, type SyntaxMember } from './syntax.ts';
import { mistake, NOT_UTF8, type Text, type Warn } from './text.ts';

/** A key at the top of a document. The same key may come several times. */
export interface Entry {
  readonly key: string;
  readonly value: unknown;
  readonly line: number;
}

/** The entries of a JSON or HCL document. Throws an InputError, which names the line. */
export function readEntries(input: Text, warn: Warn): Entry[] {
  const reader = new DocumentReader(input, warn);
  const root = reader.parse();
  if (root.type !== 'object') throw mistake(input, reader.lineOf(root), 'expected an object');
  return root.members.map((one) => ({
    key: reader.keyOf(one),
    value: reader.valueOf(one.value),
    line: reader.lineOf(one),
  }));
}

/** The value of a JSON or HCL document. Throws an InputError, which names the line. */
export function readDocument(input: Text, warn: Warn): unknown {
  const reader = new DocumentReader(input, warn);
  return reader.valueOf(reader.parse());
}

/** Returns the first line that is neither empty nor a comment, without its surrounding whitespace. */
export function firstStatement({ text }: Text): string {
  const lines = text.replace(/\/\*.*?(\*\/|$)/gs, '').split('\n');
  return lines.map((line) => line.trim()).find((line) => !/^(#|\/\/|$)/.test(line)) ?? '';
}

class DocumentReader {
  readonly #input: Text;
  readonly #warn: Warn;
  /** Where the last line lookup ended. Lookups come in order, so counting resumes from there. */
  #counted = { offset: 0, line: 1 };

  constructor(input: Text, warn: Warn) {
    this.#input = input;
    this.#warn = warn;
  }

  /**
   * Parses the text as JSON or HCL. A `.json` or `.jsonc` file is JSON. Otherwise the content decides, because standard
   * input has no name, and `.hcl` files may hold JSON.
   */
  parse(): Syntax {
    const { name, text, isDamaged } = this.#input;
    const first = firstStatement(this.#input);
    if (/^(---|- |[\w-]+:(\s|$))/.test(first))
      throw mistake(this.#input, 1, 'this looks like YAML; only JSON and HCL are read');
    try {
      const root = /\.jsonc?$/i.test(name) || /^([[{]|"[^"]*"\s*(:|$))/.test(first) ? parseJson(text) : parseHcl(text);
      // Invalid UTF-8 only gets a warning here. It is harmless in a comment, and valueOf() rejects it in a value.
      if (isDamaged) this.#warn(`${name}:${this.lineOf({ offset: text.indexOf('\ufffd') })}: ${NOT_UTF8}`);
      return root;
    } catch (error) {
      if (!(error instanceof SyntaxFault)) throw error;
      const isAtDamage = isDamaged && text[error.offset] === '\ufffd';
      throw mistake(this.#input, this.lineOf(error), isAtDamage ? NOT_UTF8 : error.message);
    }
  }

  lineOf({ offset }: { readonly offset: number }): number {
    let { offset: at, line } = offset < this.#counted.offset ? { offset: 0, line: 1 } : this.#counted;
    for (; at < offset; at++) if (this.#input.text[at] === '\n') line++;
    this.#counted = { offset, line };
    return line;
  }

  keyOf(member: SyntaxMember): string {
    return this.#intact(member.key, member);
  }

  valueOf(node: Syntax): unknown {
    if (node.type === 'scalar') return typeof node.value === 'string' ? this.#intact(node.value, node) : node.value;
    if (node.type === 'list') return node.items.map((item) => this.valueOf(item));
    const values = new Map<string, unknown[]>();
    for (const member of node.members) {
      const key = this.keyOf(member);
      const before = values.get(key);
      if (before && !member.appends)
        this.#warn(`${this.#input.name}:${this.lineOf(member)}: ${key} is given twice; the last one counts`);
      if (before && member.appends) before.push(this.valueOf(member.value));
      else values.set(key, [this.valueOf(member.value)]);
    }
    return Object.fromEntries([...values].map(([key, all]) => [key, all.length === 1 ? all[0] : all.flat()]));
  }

  #intact(text: string, place: { readonly offset: number }): string {
    if (this.#input.isDamaged && text.includes('\ufffd')) throw mistake(this.#input, this.lineOf(place), NOT_UTF8);
    return text;
  }
}
