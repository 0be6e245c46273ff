import nodeModule from 'node:module';
import type { Piscina } from 'piscina';
import { realPathOf } from './worker-file.ts';

type PiscinaOptions = NonNullable<ConstructorParameters<typeof Piscina>[0]>;

let load: (() => typeof Piscina) | undefined;

/** Registers a loader for the Piscina class. The worker file calls this with its bundled copy (scripts/build/worker.mjs). */
export function providePiscina(bundled: () => typeof Piscina): void {
  load = bundled;
}

/**
 * Loads the worker file in advance, so that the first large stream does not have to wait for the load. Returns false
 * when the file cannot be loaded.
 */
export function preparePiscina(workerFile: string): boolean {
  try {
    loaderOf(workerFile);
    return true;
  } catch {
    return false;
  }
}

/** Opens a pool of threads. Throws when the worker file cannot be loaded. */
export function openPiscina(workerFile: string, options: PiscinaOptions): Piscina {
  const Pool = loaderOf(workerFile)();
  return new Pool({ ...options, workerData: { hearsay: 'pool' }, recordTiming: false });
}

function loaderOf(workerFile: string): () => typeof Piscina {
  if (load) return load;
  // `createRequire` is not imported by name, because webpack would then analyse this `require` and warn that it cannot
  // resolve the file.
  const require = nodeModule.createRequire(workerFile);
  load = (require(realPathOf(workerFile)) as { loadPiscina: () => typeof Piscina }).loadPiscina;
  if (!load) throw new Error(`${workerFile} belongs to another version of hearsay`);
  return load;
}
