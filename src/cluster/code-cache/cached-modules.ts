// Runs the library's ES modules as scripts, because Node has a code cache only for those. It knows only what esbuild
// writes for them: no cycle, no binding that changes, no top-level await, and one list of exports at the end.
import { readFileSync } from 'node:fs';
import nodeModule from 'node:module';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Script } from 'node:vm';
import { readCodeCache, recordedName, writeCodeCache } from './code-cache.ts';

type Exports = Record<string, unknown>;
type Compile = (file: string, source: string, url: string) => Script;

/** Finds a declaration, or else `import(` and `import.meta` outside of quotes. */
const IMPORTS = /import(?:(?<=^import) (?:([^";]+) from )?("[^"]+");|(?=(?:\(|\.meta)[^"\n]*(?:"[^"\n]*"[^"\n]*)*$))/gm;
const EXPORTS = '\nexport {';

function patternOf(clause = '{}'): string {
  if (clause.startsWith('{')) return clause.replaceAll(' as ', ': ');
  return clause.startsWith('* as ') ? clause.slice('* as '.length) : `{ default: ${clause} }`;
}

/** Each line keeps its number, for stack traces. */
export function asScript(text: string): string {
  const end = text.lastIndexOf(EXPORTS);
  const body = text
    .slice(0, end)
    .replace(IMPORTS, (_, clause?: string, from?: string) =>
      from ? `const ${patternOf(clause)} = LOAD(${from});` : 'IMPORT',
    );
  const names = text.slice(end + EXPORTS.length).replace(/(\S+) as (\w+)/g, '$2: $1');
  return `(function (LOAD, IMPORT) {"use strict";${body}\nreturn {${names}})`;
}

function loadWith(compile: Compile, entry: string): Exports {
  const loaded = new Map<string, Exports>([['node:module', { default: nodeModule }]]);
  const load = (specifier: string): Exports =>
    loaded.get(specifier) ?? run(specifier, join(dirname(entry), specifier.replace(/^#(\w+)$/, '$1.js')));
  const run = (specifier: string, file: string): Exports => {
    const url = pathToFileURL(file).href;
    const defer = (name: string): Promise<Exports> =>
      name.startsWith('./') ? Promise.resolve(name).then(load) : import(name);
    // Reading text bypasses the other functions of node:fs, which a test may have replaced.
    const script = compile(file, readFileSync(file, 'utf8'), url);
    const exports: Exports = script.runInThisContext()(load, Object.assign(defer, { meta: { url } }));
    loaded.set(specifier, exports);
    return exports;
  };
  return run(entry, entry);
}

/** A module whose cache does not fit is compiled from its source. */
export function loadWithCodeCache(entry: string): Exports {
  return loadWith((file, source, filename) => {
    const cachedData = readCodeCache(file, source);
    return new Script(asScript(source), { filename, ...(cachedData && { cachedData }) });
  }, entry);
}

/** `write` writes the caches of the modules that have been loaded until then. */
export function loadAndRecord(entry: string): { exports: Exports; write: () => void } {
  const recorded: Parameters<typeof writeCodeCache>[] = [];
  const exports = loadWith((file, source) => {
    const script = new Script(asScript(source), { filename: recordedName(file) });
    recorded.push([file, source, script]);
    return script;
  }, entry);
  return {
    exports,
    write: () => {
      for (const one of recorded) writeCodeCache(...one);
    },
  };
}
