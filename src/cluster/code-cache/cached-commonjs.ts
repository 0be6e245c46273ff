// Runs a CommonJS bundle with its code cache.
import { isAscii } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { Script } from 'node:vm';
import { readCodeCache, recordedName, writeCodeCache } from './code-cache.ts';

const HEAD = Buffer.from('(function (exports, require, module, __filename, IMPORT) {');
const TAIL = Buffer.from('\n})');
const IMPORT = 'await import(';

/** A cached script cannot use import(), so it gets ours. Editing the bytes saves several copies of the text. */
function wrapped(source: Buffer): string {
  const bytes = Buffer.concat([HEAD, source, TAIL]);
  for (let at = bytes.indexOf(IMPORT); at >= 0; at = bytes.indexOf(IMPORT, at)) bytes.write('await IMPORT(', at);
  return bytes.toString(isAscii(bytes) ? 'latin1' : 'utf8');
}

function run(file: string, script: Script): void {
  const module = { exports: {} };
  script.runInThisContext()(module.exports, createRequire(file), module, file, (url: string) => import(url));
}

/** Runs the bundle. The result writes its cache. */
export function runAndRecord(file: string): () => void {
  const source = readFileSync(file);
  const script = new Script(wrapped(source), { filename: recordedName(file) });
  run(file, script);
  return () => writeCodeCache(file, source, script);
}

/** Runs the bundle. Returns false when its cache did not fit, so that it was compiled from the source. */
export function runWithCodeCache(file: string): boolean {
  const source = readFileSync(file);
  const cachedData = readCodeCache(file, source);
  const script = cachedData && new Script(wrapped(source), { filename: file, cachedData });
  if (script) run(file, script);
  else createRequire(file)(file);
  return script?.cachedDataRejected === false;
}
