// The source of dist/esm/library-cached.js, which is the module `#library` on Node. The build adds its exports.
import nodeModule from 'node:module';
import { fileURLToPath } from 'node:url';
import { runInThisContext } from 'node:vm';
import { loadWithCodeCache } from './cached-modules.ts';

/** A script would escape from the context of a test runner, with its fake timers and its own class Error. */
const isSandboxed = runInThisContext('Object') !== Object;
/** Node's own cache fits every build of Node, but serves only the modules that Node loads. */
const hasCompileCache = Reflect.get(nodeModule, 'getCompileCacheDir')?.() !== undefined;

const require = nodeModule.createRequire(import.meta.url);

function asScripts(): object | undefined {
  if (hasCompileCache) return undefined;
  try {
    return loadWithCodeCache(fileURLToPath(new URL('./library.js', import.meta.url)));
  } catch (error) {
    // A deployment has minified the modules.
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** Hooks of require(), such as those of Yarn and tsx, may refuse an ES module or turn it into CommonJS. */
function asModules(): object | undefined {
  try {
    const library = require('./library.js');
    return library[Symbol.toStringTag] === 'Module' ? library : undefined;
  } catch {
    return undefined;
  }
}

export default (isSandboxed ? undefined : (asScripts() ?? asModules())) ?? require('../cjs/index.cjs');
