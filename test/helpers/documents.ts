import { readText } from './files.ts';

/**
 * The programs in a document, by file name. A program is a code block whose first line is a comment with this
 * name.
 */
export function programsOf(document: string): Record<string, string> {
  const text = readText(document);
  const blocks = [...text.matchAll(/```js\n\/\/ ([\w-]+\.mjs)[^\n]*\n([\s\S]*?)```/g)];
  return Object.fromEntries(blocks.map(([, name, code]) => [name, code]));
}
