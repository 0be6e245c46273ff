// Start of `make bench NAME=papers`. bench/papers/run.ts has the options.
import { fileURLToPath } from 'node:url';
import { bundle } from '../bundle.mjs';

process.chdir(fileURLToPath(new URL('../..', import.meta.url)));
await bundle('papers/worker.ts', 'papers-worker');
await import(await bundle('papers/run.ts', 'papers'));
