// Preloaded into the processes of the tests: it lets Node load the TypeScript sources as they are. Vitest's
// own loader turns each use of an import into a function call, which makes the engine slower by half.
import { register } from 'node:module';

register('./typescript-hooks.mjs', import.meta.url);
