import { expect, test } from 'vitest';
import { withoutInternalMembers } from '../../scripts/build/internal-members.ts';

test('the declarations lose their internal members, except those that a release has published', () => {
  const kept = ['/** Public. */', 'close(): void;', '/** @internal Released. */', 'push(item: T): void;'];
  const internal = [
    '/**',
    ' * @internal',
    ' */',
    'take(): {',
    '    size: number;',
    '};',
    '/** @internal */',
    'readonly a: 1;',
  ];
  const classOf = (lines) =>
    `export declare class EventBuffer<T> {\n${lines.map((line) => `    ${line}\n`).join('')}}\n`;
  expect(withoutInternalMembers(classOf([...internal, ...kept, ...internal]))).toBe(classOf(kept));
});
