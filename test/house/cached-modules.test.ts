import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { transformSync } from 'esbuild';
import { expect, it } from 'vitest';
import { asScript } from '../../src/cluster/code-cache/cached-modules.ts';
import { suiteFolder } from '../helpers/folders.ts';
import { LONG } from '../helpers/long.ts';

const folder = suiteFolder();
const modules = readdirSync('dist/esm')
  .filter((name) => /^(library|deferred|part-\w+)\.js$/.test(name))
  .map((name) => readFileSync(join('dist/esm', name), 'utf8'));

function run(text, load = () => ({})) {
  const defer = Object.assign((name) => `deferred ${name}`, { meta: { url: 'file:///one.js' } });
  return new Function(`return ${asScript(text)}`)()(load, defer);
}

it('a script imports and exports what its module does', () => {
  const loaded = [];
  const text = `import {\na,\nb as c\n} from "./x.js";\nimport "./y.js";\nimport * as all from "#z";
import first from "node:module";\nvar list = [a, c, all.a, first, import.meta.url, import("./later.js")];
export {\na,\nlist as values\n};\n`;
  const exported = run(text, (name) => loaded.push(name) && { a: 1, b: 2, default: 3 });
  expect(exported).toEqual({ a: 1, values: [1, 2, 1, 3, 'file:///one.js', 'deferred ./later.js'] });
  expect(loaded).toEqual(['./x.js', './y.js', '#z', 'node:module']);
});

it('a script keeps the words of a module in its strings, and is strict', () => {
  const advice = "new URL('./a.js', import.meta.url) or import('./a.js')";
  const text = `var advice = "${advice}", self = (function () { return this; })();\nexport { advice, self };\n`;
  expect(run(text)).toStrictEqual({ advice, self: undefined });
});

it('the scripts of the library have the lines of its modules', () => {
  expect(modules.length).toBeGreaterThan(3);
  for (const text of modules) expect(asScript(text).split('\n').length).toBe(text.split('\n').length);
});

// A script copies what it imports, so it would miss a later assignment.
it('the library exports no binding that changes', LONG, () => {
  for (const text of modules) {
    const end = text.lastIndexOf('\nexport {');
    const names = new Set(Array.from(text.slice(end).matchAll(/([\w$]+)(?: as [\w$]+)?\s*[,}]/g), ([, name]) => name));
    const constant = text.replace(/^(?:var|let) ([\w$]+)/gm, (all, name) => (names.has(name) ? `const ${name}` : all));
    expect(transformSync(constant, { format: 'esm' }).warnings).toEqual([]);
  }
});

const PROGRAM = `
  import { parseAddress } from './dist/esm/index.js';
  try { parseAddress('nonsense'); } catch (error) { console.log(error.stack); }`;

it.runIf(process.features.require_module)('the entry runs a patched module, and one without its cache', LONG, () => {
  for (const part of ['package.json', 'dist/esm']) cpSync(part, join(folder, part), { recursive: true });
  const stack = (...flags) =>
    execFileSync(process.execPath, [...flags, '--input-type=module', '-e', PROGRAM], { cwd: folder, encoding: 'utf8' })
      .split('\n')
      .slice(0, 3)
      .join('\n')
      .replace(`${pathToFileURL(realpathSync(folder))}/dist`, './node_modules/hearsay/dist');
  const asModules = stack('--conditions=module');
  expect(asModules).toMatch(/^HearsayError: .*\n +at .*\(\.\/node_modules\/hearsay\/dist\/esm\/part-\w+\.js:\d+/);
  expect(stack()).toBe(asModules);

  const files = readdirSync(join(folder, 'dist/esm')).map((name) => join(folder, 'dist/esm', name));
  const caches = files.filter((file) => file.endsWith('.cache'));
  expect(caches.length).toBeGreaterThan(3);
  for (const file of caches.map((cache) => cache.replace(/\.cache$/, '')))
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll('"HearsayError"', '"PatchedError"'));
  expect(stack()).toBe(asModules.replace('HearsayError', 'PatchedError'));
  for (const file of caches) rmSync(file);
  expect(stack()).toBe(asModules.replace('HearsayError', 'PatchedError'));
});

function started(cwd, before, between = '') {
  const program = `import fs from 'node:fs'; ${before}; const { Cluster } = await import('./dist/esm/index.js'); ${between};
    const cluster = await Cluster.start({ bind: '127.0.0.1:0', backend: 'js' });
    console.log(cluster.map('m').size); await cluster.stop();`;
  return execFileSync(process.execPath, ['--input-type=module', '-e', program], { cwd, encoding: 'utf8' });
}

// From Node 22 on, its own loader uses the replaced functions.
it.runIf(process.version.startsWith('v20.'))(
  'a member starts in a test that replaces functions of node:fs',
  LONG,
  () => {
    expect(started('.', 'fs.readFileSync = () => "{}"')).toBe('0\n');
    expect(started('.', '', 'fs.openSync = () => 99')).toBe('0\n');
  },
);

it('a member starts from a package whose modules were minified', LONG, () => {
  const copy = join(folder, 'minified');
  for (const part of ['package.json', 'dist/esm', 'dist/cjs']) cpSync(part, join(copy, part), { recursive: true });
  for (const name of readdirSync('dist/esm').filter((one) => /^(index|library|deferred|part-).*js$/.test(one))) {
    const file = join(copy, 'dist/esm', name);
    writeFileSync(file, transformSync(readFileSync(file, 'utf8'), { minify: true }).code);
  }
  expect(started(copy, '')).toBe('0\n');
});
