import fc from 'fast-check';
import { expect, test } from 'vitest';
import { readDocument } from '../../../src/agent/input/document.ts';
import { InputError } from '../../../src/agent/input/text.ts';
import { readText } from '../../helpers/files.ts';
import { LONG_SWEEP } from '../../helpers/long.ts';
import { sweep } from '../../helpers/sweep.ts';

const read = (text: string): unknown => readDocument({ name: 'a.hcl', text, isDamaged: false }, () => undefined);
const SAMPLE = readText('test/agent/input/files/web.hcl');
/** `RUNS=1000000` fuzzes for longer, with another seed each time. */
const RUNS = process.env['RUNS'] ? { numRuns: Number(process.env['RUNS']) } : { numRuns: sweep(150, 3000), seed: 1 };

test('blocks of one name form a list, and labels are nested blocks', () => {
  expect(read('a { b { n = 1 } b { n = 2 } c "x" y { on = true } }')).toEqual({
    a: { b: [{ n: 1 }, { n: 2 }], c: { x: { y: { on: true } } } },
  });
});

test("strings have Go's escapes, and heredocs lose their indentation only with a dash", () => {
  expect(read(String.raw`a = "\t\"\\\u00e4\xc3\xa4\U0001F600\101"`)).toEqual({ a: '\t"\\ää😀A' });
  expect(read('a = <<X\n  one\nX\nb = <<-X\n    one\n\n      two\n    X')).toEqual({
    a: '  one\n',
    b: 'one\n\n  two\n',
  });
  expect(read('a = "$\u007bf("{}")}"')).toEqual({ a: '$\u007bf("{}")}' });
});

test('a number whose spelling would be lost stays text', () => {
  expect(read('a = [8080, -1.5, 0x10, 1.10, 0660]')).toEqual({ a: [8080, -1.5, 16, '1.10', '0660'] });
});

test.each([
  ['a = web', '1: expected a value; strings need double quotes'],
  ['a = 1\nb = 10s', '2: expected a value; strings need double quotes'],
  ['\na {\n b = 1', '2: the } of this { is missing'],
  ['a = [1\n 2]', '2: a comma is missing before this'],
  ['a = "x\nb = "y"', '1: unterminated string'],
  ['a = "C:\\dir"', '1: a backslash in a string must be escaped'],
  ['a = <<X\nnever', '1: the word that ends this heredoc is missing'],
  ['a = 1 }', '1: this } closes nothing'],
  ['a\nb = 1', '2: expected = or { before this name'],
  [`a = ${'['.repeat(100_000)}`, '1: this is nested more than 32 levels deep'],
  [`{"a": ${'['.repeat(100_000)}`, '1: this is nested more than 32 levels deep'],
  [`${'a '.repeat(100_000)}{}`, '1: this is nested more than 32 levels deep'],
])('mistake %# is named with its line', (text, message) => {
  expect(() => read(text)).toThrow(`a.hcl:${message}`);
});

test('whatever is printed as HCL is read back', LONG_SWEEP, () => {
  const { object } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 4 },
      fc.string({ unit: 'binary' }),
      fc.integer(),
      fc.boolean(),
      fc.array(tie('value'), { maxLength: 3 }),
      tie('object'),
    ),
    object: fc.dictionary(fc.string(), tie('value'), { maxKeys: 4, noNullPrototype: true }),
  }));
  const space = fc.constantFrom(' ', '\n', '\t', ' # a "comment"\n', ' // }\n', ' /* [\n */ ');
  fc.assert(
    fc.property(object, fc.infiniteStream(space), fc.infiniteStream(fc.boolean()), (value, spaces, coins) => {
      const gap = (): string => spaces.next().value;
      const quoted = (text: string): string => JSON.stringify(text).replaceAll('$', '\\x24');
      const members = (all: object): string =>
        Object.entries(all)
          .map(([key, one]) => {
            const isBlock = typeof one === 'object' && !Array.isArray(one) && coins.next().value;
            const name = /^[a-z_]\w*$/i.test(key) ? key : quoted(key);
            return `${name}${gap()}${isBlock ? '' : '='}${gap()}${print(one)}${coins.next().value ? ',' : ''}${gap()}`;
          })
          .join('');
      const print = (one: unknown): string => {
        if (Array.isArray(one)) return `[${gap()}${one.map(print).join(`,${gap()}`)}]`;
        if (typeof one === 'object') return `{${gap()}${members(one as object)}}`;
        return typeof one === 'string' ? quoted(one) : String(one);
      };
      expect(JSON.stringify(read(`top {${members(value)}}`))).toBe(JSON.stringify({ top: value }));
    }),
    RUNS,
  );
});

test('a damaged file is read, or refused with a line that it has', LONG_SWEEP, () => {
  const piece = fc.oneof(
    fc.constantFrom(...'{ } [ ] = , " \\ \n # // /* */ << <<- EOT $\u007b \\u \\x \\U 0x 1e - . true'.split(' ')),
    fc.string({ unit: 'binary', maxLength: 3 }),
  );
  const edit = fc.tuple(fc.nat(SAMPLE.length), fc.nat(40), piece);
  fc.assert(
    fc.property(fc.array(edit, { minLength: 1, maxLength: 6 }), (edits) => {
      const text = edits.reduce((before, [at, cut, put]) => before.slice(0, at) + put + before.slice(at + cut), SAMPLE);
      try {
        expect(read(text)).toBeDefined();
      } catch (error) {
        expect(error).toBeInstanceOf(InputError);
        const line = Number(/^a\.hcl:(\d+): \w/.exec((error as Error).message)?.[1]);
        expect(line).toBeLessThanOrEqual(text.split('\n').length);
      }
    }),
    RUNS,
  );
});
