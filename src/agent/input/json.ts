import { type Node, type ParseError, parseTree, printParseErrorCode, visit } from 'jsonc-parser';
import { DEPTH_MAX, numeral, type Syntax, SyntaxFault } from './syntax.ts';

/** What jsonc-parser finds wrong, in words. */
const ERRORS: Readonly<Record<string, string>> = {
  CommaExpected: 'a comma is missing before this',
  CloseBraceExpected: 'a } is missing',
  CloseBracketExpected: 'a ] is missing',
  ColonExpected: 'a colon is missing before this',
  PropertyNameExpected: 'expected a name in double quotes',
  ValueExpected: 'expected a value',
  InvalidSymbol: 'expected a value; strings need double quotes',
  InvalidEscapeCharacter: 'a backslash in a string must be escaped',
  UnexpectedEndOfString: 'unterminated string',
  UnexpectedEndOfComment: 'unterminated comment',
};

/** Parses JSON with comments and trailing commas. Throws a SyntaxFault. */
export function parseJson(text: string): Syntax {
  assertShallow(text);
  const errors: ParseError[] = [];
  const root = parseTree(text, errors, { allowTrailingComma: true });
  const [error] = errors;
  if (error) throw new SyntaxFault(error.offset, ERRORS[printParseErrorCode(error.error)] ?? 'this is no JSON');
  return toSyntax(root as Node, text);
}

function assertShallow(text: string): void {
  let depth = 0;
  const enter = (offset: number): void => {
    if (++depth > DEPTH_MAX) throw new SyntaxFault(offset, `this is nested more than ${DEPTH_MAX} levels deep`);
  };
  const leave = (): void => void depth--;
  visit(text, { onObjectBegin: enter, onArrayBegin: enter, onObjectEnd: leave, onArrayEnd: leave });
}

function toSyntax({ type, offset, length, value, children = [] }: Node, text: string): Syntax {
  if (type === 'number') return numeral(offset, text.slice(offset, offset + length));
  if (type === 'array') return { type: 'list', offset, items: children.map((item) => toSyntax(item, text)) };
  if (type !== 'object') return { type: 'scalar', offset, value: value as string | boolean | null };
  const members = children.map((property) => {
    const [key, one] = property.children as [Node, Node];
    return { key: key.value as string, offset: key.offset, value: toSyntax(one, text), appends: false };
  });
  return { type, offset, members };
}
