// Packs a large message while the pool's thread cannot start, and prints the pool's counters.
import { closeSync, copyFileSync, openSync, writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { preparePiscina } from '../../../src/core/pool/piscina.ts';
import { JobPool } from '../../../src/core/pool/pool.ts';
import { WORKER_FILE } from '../../../src/core/pool/worker-file.ts';

const [cause, file] = process.argv.slice(2);
const { stdout } = process;
copyFileSync(new URL(WORKER_FILE), file);
preparePiscina(pathToFileURL(file).href);
const pool = new JobPool();
pool.acquire(pathToFileURL(file).href);
if (cause === 'a broken file') writeFileSync(file, 'throw new Error("broken")');
else {
  const held = [];
  try {
    for (;;) held.push(openSync('/dev/null'));
  } catch {
    for (const descriptor of held.slice(-2)) closeSync(descriptor);
  }
}
await pool.pack('js', { kind: 'pack', message: new Uint8Array(2 ** 21) });
await pool.release();
stdout.write(JSON.stringify(pool.stats));
