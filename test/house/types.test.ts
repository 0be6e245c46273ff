// @module-tag slow
import { expect, test } from 'vitest';
import { SWEEP, sweep } from '../helpers/sweep.ts';
import { complaintsOf } from './compile.ts';

const SETTINGS = [
  ['nodenext', 'nodenext', 'es2022', 'mts'],
  ['nodenext', 'nodenext', 'es2015', 'cts'],
  ['node16', 'node16', 'es2020', 'mts'],
  ['node16', 'node16', 'es2020', 'cts'],
  ['esnext', 'bundler', 'es2015', 'ts'],
];

// TypeScript 5 has a test of its own in test/interop, because it takes 10 s of processor time.
test.each(sweep(SETTINGS.slice(0, 2), SETTINGS))(
  'a program compiles with module %s, moduleResolution %s and target %s (.%s)',
  SWEEP,
  (module, moduleResolution, target, extension) => {
    expect(complaintsOf('typescript', { module, moduleResolution, target }, extension)).toBe('');
  },
);
