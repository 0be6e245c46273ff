// The examples of the reference are in examples.md and not in doc comments, so that a test can run them.
import { readFileSync } from 'node:fs';

export interface Example {
  /** The class or interface, or `functions`. */
  readonly owner: string;
  readonly method: string;
  readonly code: string;
}

export function readExamples(): Example[] {
  const text = readFileSync(new URL('examples.md', import.meta.url), 'utf8');
  return text
    .split(/^## /m)
    .slice(1)
    .flatMap((section) => {
      const owner = section.slice(0, section.indexOf('\n'));
      const blocks = [...section.matchAll(/^### (\w+)\n+```js\n(.*?)```/gms)];
      return blocks.map(([, method = '', code = '']) => ({ owner, method, code }));
    });
}
