import { existsSync, readdirSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { describe, expect, test } from 'vitest';
import { ERROR_CODES } from '../src/core/util/errors.ts';
import { ROOT, readText, repoPath } from './helpers/files.ts';
import { folderComplaints, orderComplaints, TOP_FOLDERS, threadComplaints } from './house/order.ts';
import {
  errorDocComplaints,
  importComplaints,
  importsOf,
  lockComplaints,
  withoutComments,
  wordComplaints,
} from './house/rules.ts';

/** All sources that people write, as paths from the root with forward slashes. */
function sources(): string[] {
  const found: string[] = [];
  for (const dir of ['src', 'native', 'test', 'scripts', 'bench', 'examples']) {
    if (!existsSync(repoPath(dir))) continue;
    for (const entry of readdirSync(repoPath(dir), { withFileTypes: true, recursive: true })) {
      if (!entry.isFile() || !/\.(ts|tsx|mts|mjs|cpp|hpp)$/.test(entry.name)) continue;
      found.push(
        relative(ROOT, join(entry.parentPath ?? entry.path, entry.name))
          .split(sep)
          .join('/'),
      );
    }
  }
  return found.sort();
}

const paths = sources();
const src = paths.filter((path) => path.startsWith('src/'));
/** The rules and their samples name what they forbid. */
const namesForbidden = (path: string): boolean => path.startsWith('test/house/') || path === 'test/tidy.test.ts';

describe('the source tree', () => {
  test('every import goes in a direction that the architecture allows', () => {
    expect(src.length).toBeGreaterThan(20);
    expect(src.flatMap((path) => importComplaints(path, readText(path)))).toEqual([]);
  });

  test('src/ has seven folders, of which none imports a later one', () => {
    expect(readdirSync(repoPath('src')).sort()).toEqual([...TOP_FOLDERS, 'index.ts'].sort());
    expect(src.flatMap((path) => folderComplaints(path, readText(path)))).toEqual([]);
    expect(folderComplaints('src/core/wire/x.ts', "import { a } from '../../features/a.ts';")).toHaveLength(1);
  });

  test('SWIM imports nothing of the fast profile or the zones', () => {
    expect(src.flatMap((path) => orderComplaints(path, readText(path)))).toEqual([]);
    expect(orderComplaints('src/core/protocol/probe/x.ts', "import type { A } from '../fast/a.ts';")).toHaveLength(1);
    expect(orderComplaints('src/core/protocol/fast/x.ts', "import { a } from '../probe/a.ts';")).toEqual([]);
  });

  test('the two threads of a cluster import only types from each other', () => {
    expect(src.flatMap((path) => threadComplaints(path, readText(path)))).toEqual([]);
    expect(threadComplaints('src/cluster/runtime/x.ts', "import { a } from '../api/a.ts';")).toHaveLength(1);
    expect(threadComplaints('src/cluster/api/x.ts', "import { a } from '../runtime/a.ts';")).toHaveLength(1);
  });

  test('no file has a word that its room forbids', () => {
    expect(
      paths.filter((path) => !namesForbidden(path)).flatMap((path) => wordComplaints(path, readText(path))),
    ).toEqual([]);
  });

  test('docs/errors.md explains exactly the codes that exist', () => {
    expect(errorDocComplaints(ERROR_CODES, readText('docs/errors.md'))).toEqual([]);
  });

  test('the lock file serves every platform and names no registry', () => {
    expect(lockComplaints(JSON.parse(readText('package-lock.json')))).toEqual([]);
  });
});

describe('the rules for the source tree', () => {
  test('the import rule finds an import that points back up', () => {
    expect(importComplaints('src/core/wire/x.ts', "import { Engine } from '../protocol/engine.ts';")).toHaveLength(1);
    expect(importComplaints('src/core/util/x.ts', "export type { Arena } from '../kernels/contract.ts';")).toHaveLength(
      1,
    );
    expect(importComplaints('src/core/protocol/x.ts', "const k = await import('../kernels/backend.ts');")).toHaveLength(
      1,
    );
    expect(importComplaints('src/core/kernels/js/x.ts', "import {\n  a,\n  b,\n} from '../native.ts';")).toHaveLength(
      1,
    );
    expect(importComplaints('src/core/wire/x.ts', "import { a } from '../util/bytes.ts';")).toEqual([]);
  });

  test('the import rule finds a module that a room must not use, and allows the one exception', () => {
    const text = "import { createCipheriv } from 'node:crypto';";
    expect(importComplaints('src/core/wire/frames.ts', text)).toHaveLength(1);
    expect(importComplaints('src/core/protocol/engine.ts', text)).toHaveLength(1);
    expect(importComplaints('src/core/wire/crypto.ts', text)).toEqual([]);
    expect(importComplaints('src/core/transport/udp.ts', "import 'node:fs';")).toHaveLength(1);
  });

  test('the import rule finds a room that is missing in its table', () => {
    expect(importComplaints('src/attic/x.ts', '')[0]).toContain('attic');
  });

  test('the import rule ignores comments and strings', () => {
    expect(importsOf("// import { a } from './a.ts';\n/* import './b.ts'; */\nconst url = 'http://x';")).toEqual([]);
    expect(importsOf("import type { A } from './a.ts'; // why")).toEqual(['./a.ts']);
  });

  test('the word rule finds clocks, chance and timers in the pure rooms', () => {
    for (const code of [
      'Date.now()',
      'new Date()',
      'performance.now()',
      'Math.random()',
      'setTimeout(f, 1)',
      'process.env',
    ]) {
      expect(wordComplaints('src/core/protocol/x.ts', `const a = ${code};`), code).toHaveLength(1);
      expect(wordComplaints('src/features/layers/x.ts', `const a = ${code};`), code).toHaveLength(1);
      expect(wordComplaints('src/core/kernels/js/x.ts', `const a = ${code};`), code).toHaveLength(1);
      expect(wordComplaints('src/cluster/x.ts', `const a = ${code};`), code).toEqual([]);
    }
    expect(
      wordComplaints('src/core/protocol/x.ts', '/** No Date.now() here. */\nconst a = 1; // nor Math.random()'),
    ).toEqual([]);
  });

  test('the word rule finds muted compiler errors, leftovers and muted tests', () => {
    expect(wordComplaints('src/core/wire/x.ts', '// @ts-ignore\nf();')).toHaveLength(1);
    expect(wordComplaints('src/core/wire/x.ts', '// FIXME later')).toHaveLength(1);
    expect(wordComplaints('src/core/wire/x.ts', "console.log('x')")).toHaveLength(1);
    expect(wordComplaints('src/cli/x.ts', "console.log('x')")).toEqual([]);
    expect(wordComplaints('test/x.test.ts', "test.todo('x')")).toHaveLength(1);
  });

  test('the word rule finds a script that imports a benchmark', () => {
    expect(wordComplaints('scripts/fuzz/x.ts', "import { a } from '../../bench/a.ts';")).toHaveLength(1);
    expect(wordComplaints('bench/x.ts', "import { a } from '../scripts/a.ts';")).toEqual([]);
  });

  test('the word rule finds allocation, clocks, exceptions, JavaScript and statics in C++', () => {
    for (const line of [
      '#include <napi.h>',
      '#include <chrono>',
      'auto* p = new Row();',
      'malloc(4);',
      'throw 1;',
      'static int calls = 0;',
    ]) {
      expect(wordComplaints('native/kernels/x.hpp', line), line).toHaveLength(1);
    }
    expect(
      wordComplaints(
        'native/kernels/x.hpp',
        'Table(const Table&) = delete;\n// a new row\nstatic constexpr int a = 1;',
      ),
    ).toEqual([]);
    expect(wordComplaints('native/io/x.hpp', '#include <napi.h>')).toHaveLength(1);
    expect(wordComplaints('native/binding/x.hpp', '#include <napi.h>')).toEqual([]);
  });

  test('the error rule finds an undocumented error code, and documentation without a code', () => {
    const row = '| `ERR_A` | x | x |\n';
    expect(errorDocComplaints(['ERR_A'], row)).toEqual([]);
    expect(errorDocComplaints(['ERR_A', 'ERR_B'], row)).toEqual(['docs/errors.md lacks ERR_B']);
    expect(errorDocComplaints([], row)).toHaveLength(1);
    expect(errorDocComplaints(['ERR_A'], '| `ERR_A` | | |')).toHaveLength(2);
  });

  test('the lock file rule finds a missing platform', () => {
    const tool = { optionalDependencies: { 'tool-linux': '1.0.0', 'tool-darwin': '1.0.0' } };
    expect(lockComplaints({ packages: { 'node_modules/tool': tool, 'node_modules/tool-linux': {} } })).toHaveLength(1);
    expect(lockComplaints({ packages: { 'node_modules/a': { resolved: 'x' } } })).toHaveLength(1);
  });

  test('withoutComments() removes comments and keeps strings', () => {
    expect(withoutComments("a('//x'); // b\n/* c\n d */ e")).toBe("a('//x'); \n\n e");
    expect(withoutComments('a\n// b\n// c\nd')).toBe('a\n\n\nd');
  });
});
