// The source of dist/cjs/worker-cached.cjs, from which the engine's thread starts inside the package.
import { join } from 'node:path';
import { runWithCodeCache } from './cached-commonjs.ts';

runWithCodeCache(join(__dirname, 'worker.cjs'));
