// The source of dist/esm/library-cached.js, which is the module `#library` on Node. The build adds its exports.
import nodeModule from 'node:module';
import { fileURLToPath } from 'node:url';
import { runInThisContext } from 'node:vm';
import { loadWithCodeCache } from './cached-modules.ts';

/** A script would escape from the context of a test runner, with its fake timers and its own class Error. */
const isSandboxed = runInThisContext('Object') !== Object;

export default isSandboxed
  ? nodeModule.createRequire(import.meta.url)('../cjs/index.cjs')
  : loadWithCodeCache(fileURLToPath(new URL('./library.js', import.meta.url)));
