import { HttpError } from '../http/port.ts';

/**
 * The maximum length of a filter. Filters are untrusted, and the parser recurses for each level of brackets, so a long
 * filter could overflow the stack.
 */
const CHARACTERS_MAX = 1000;
/** Texts in quotes, operators and brackets, and words such as `Service.Meta.role` or `Meta["a b"]`. */
const TOKEN = /\s*("(?:[^"\\]|\\.)*"|`[^`]*`|==|!=|[()]|(?:[^\s()=!"`[\]]|\["[^"]*"\])+)/y;
const EXAMPLE = 'Write for example Service.Tags contains "v2" and Service.Meta.role == "db".';
/**
 * Matches the fields that hold free-form objects, such as `Meta`. A filter may name any key inside such an object, so
 * assertFits() does not check those keys.
 */
const FREE = /Meta$|Addresses$|Proxy$|^Definition$/;

type Test = (entry: unknown) => boolean;
type Path = readonly string[];

/**
 * The expressions of Consul's `?filter=`, such as `Service.Tags contains "v2" and not Node.Meta.rack == "3"`:
 * `==`, `!=`, `in`, `contains`, `is empty`, `and`, `or`, `not` and brackets. Throws an HttpError when it does
 * not understand one.
 */
export class Filter {
  readonly #tokens: readonly string[];
  readonly #paths: Path[] = [];
  #at = 0;
  /** Whether an entry of a list is wanted. */
  readonly test: Test;

  constructor(text: string) {
    if (text.length > CHARACTERS_MAX) throw refused(`it may have ${CHARACTERS_MAX} characters at most.`);
    this.#tokens = tokensOf(text);
    this.test = this.#any();
    if (this.#at < this.#tokens.length) throw this.#unexpected('and, or, or the end');
  }

  /**
   * Throws when an expression names a field that this entry lacks. All entries of a list have the same fields, so one
   * entry suffices.
   */
  assertFits(entry: object): void {
    for (const path of this.#paths) {
      let place: unknown = entry;
      for (const [i, name] of path.entries()) {
        if (Array.isArray(place)) [place] = place;
        if (typeof place !== 'object' || place === null || FREE.test(path[i - 1] ?? '')) break;
        if (!Object.hasOwn(place, name))
          throw refused(
            `there is no field ${path.slice(0, i + 1).join('.')}. There is ${Object.keys(place).join(', ')}.`,
          );
        place = (place as Record<string, unknown>)[name];
      }
    }
  }

  /** The entries that match. Throws like assertFits(). */
  select<T extends object>(all: readonly T[]): readonly T[] {
    if (all[0]) this.assertFits(all[0]);
    return all.filter(this.test);
  }

  #any(): Test {
    const tests = [this.#all()];
    while (this.#takes('or')) tests.push(this.#all());
    return (entry) => tests.some((test) => test(entry));
  }

  #all(): Test {
    const tests = [this.#one()];
    while (this.#takes('and')) tests.push(this.#one());
    return (entry) => tests.every((test) => test(entry));
  }

  #one(): Test {
    if (this.#takes('not')) return negated(this.#one());
    if (!this.#takes('(')) return this.#match();
    const inner = this.#any();
    if (!this.#takes(')')) throw this.#unexpected('a closing bracket');
    return inner;
  }

  #match(): Test {
    const first = this.#next('a field');
    if (this.#takes('==')) return this.#on(first, equals(this.#value()));
    if (this.#takes('!=')) return this.#on(first, negated(equals(this.#value())));
    if (this.#takes('is')) {
      const isNot = this.#takes('not');
      if (!this.#takes('empty')) throw this.#unexpected('empty');
      return this.#on(first, isNot ? negated(isEmpty) : isEmpty);
    }
    const isNot = this.#takes('not');
    const wanted = (test: Test): Test => (isNot ? negated(test) : test);
    if (this.#takes('contains')) return wanted(this.#on(first, contains(this.#value())));
    if (this.#takes('in')) return wanted(this.#on(this.#next('a field'), contains(textOf(first))));
    throw this.#unexpected('==, !=, contains, in or is empty');
  }

  /**
   * Applies a test to a field. If the field has several values, as with the checks of a service, one match is enough.
   */
  #on(field: string, test: Test): Test {
    const path = field.split(/\.|\["|"\]\.?/).filter(Boolean);
    this.#paths.push(path);
    return (entry) => valuesAt(entry, path).some(test);
  }

  #takes(token: string): boolean {
    if (this.#tokens[this.#at] !== token) return false;
    this.#at++;
    return true;
  }

  #next(expected: string): string {
    const token = this.#tokens[this.#at];
    if (token === undefined || /^(==|!=|[()])$/.test(token)) throw this.#unexpected(expected);
    this.#at++;
    return token;
  }

  #value(): string {
    return textOf(this.#next('a value'));
  }

  #unexpected(expected: string): HttpError {
    return refused(`expected ${expected}, got ${this.#tokens[this.#at] ?? 'the end'}. ${EXAMPLE}`);
  }
}

/** Parses `?filter=`. Returns undefined when there is none, so that all entries are wanted. */
export function filterOf(query: URLSearchParams): Filter | undefined {
  const text = query.get('filter');
  return text ? new Filter(text) : undefined;
}

/** The entries that match `?filter=`. */
export function filtered<T extends object>(all: readonly T[], query: URLSearchParams): readonly T[] {
  return filterOf(query)?.select(all) ?? all;
}

function refused(why: string): HttpError {
  return new HttpError(400, `filter: ${why}`);
}

function tokensOf(text: string): string[] {
  const tokens: string[] = [];
  const end = text.trimEnd().length;
  for (TOKEN.lastIndex = 0; TOKEN.lastIndex < end; ) {
    const at = TOKEN.lastIndex;
    const token = TOKEN.exec(text)?.[1];
    if (token === undefined) throw refused(`${text.slice(at, at + 20).trim()} cannot be read. ${EXAMPLE}`);
    tokens.push(token);
  }
  return tokens;
}

/** Returns the text of a value token, which may be quoted. */
function textOf(token: string): string {
  if (token.startsWith('`')) return token.slice(1, -1);
  return token.startsWith('"') ? token.slice(1, -1).replace(/\\(.)/g, '$1') : token;
}

function valuesAt(place: unknown, [name, ...rest]: Path): unknown[] {
  if (name === undefined) return [place];
  if (Array.isArray(place)) return place.flatMap((one) => valuesAt(one, [name, ...rest]));
  const isThere = typeof place === 'object' && place !== null && Object.hasOwn(place, name);
  return valuesAt(isThere ? (place as Record<string, unknown>)[name] : undefined, rest);
}

function negated(test: Test): Test {
  return (entry) => !test(entry);
}

function equals(text: string): Test {
  return (value) => value !== undefined && String(value) === text;
}

/** Matches a list with this element, a string with this substring, or metadata with this key. */
function contains(text: string): Test {
  return (value) => {
    if (Array.isArray(value) || typeof value === 'string') return value.includes(text);
    return typeof value === 'object' && value !== null && Object.hasOwn(value, text);
  };
}

function isEmpty(value: unknown): boolean {
  if (Array.isArray(value) || typeof value === 'string') return value.length === 0;
  return typeof value !== 'object' || value === null || Object.keys(value).length === 0;
}
