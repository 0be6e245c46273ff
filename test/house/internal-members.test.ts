import { expect, test } from 'vitest';
import { withoutInternalMembers } from '../../scripts/build/internal-members.ts';

const classOf = (lines) => `export declare class EventBuffer<T> {\n${lines.map((line) => `    ${line}\n`).join('')}}\n`;

test('the declarations lose their internal members', () => {
  const kept = ['/** Public. */', 'close(): void;'];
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
  expect(withoutInternalMembers(classOf([...internal, ...kept, ...internal]))).toBe(classOf(kept));
});

test('a class whose constructor is internal cannot be constructed', () => {
  const declared = classOf(['/** @internal */', 'constructor(capacity: number);']);
  expect(withoutInternalMembers(declared)).toBe(classOf(['protected constructor();']));
});
