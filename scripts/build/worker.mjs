// The source of dist/cjs/worker.cjs, the file from which all threads of hearsay start. It imports only Node's
// own modules, so that it can be copied next to an application that was bundled into one file.
import { workerData } from 'node:worker_threads';
// With import() esbuild would turn all constants of the engine into variables (scripts/build/constants.mjs).
import { runEngineThread } from '../../src/cluster/runtime/worker.ts';
import { providePiscina } from '../../src/core/pool/piscina.ts';
import { runInPool } from '../../src/core/pool/worker.ts';

/** Most members never need the pool, so its code runs at the first use. */
export const loadPiscina = () => require('piscina').Piscina;
/** Piscina calls it. */
export const work = (input) => runInPool(input, loadPiscina());

providePiscina(loadPiscina);
// A program can also load this file only for piscina. Then neither thread is meant.
if (workerData?.hearsay === 'engine') runEngineThread();
else if (workerData?.hearsay === 'pool') void import('../../node_modules/piscina/dist/worker.js');
