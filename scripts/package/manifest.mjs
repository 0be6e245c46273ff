// node scripts/package/manifest.mjs --strip | --restore     before and after packing
//
// An installation from git needs the script `prepare`, which builds the package. A tarball is already built, and npm
// warns about every dependency that has the script. So package.json lacks it while npm packs.
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, statSync, utimesSync, writeFileSync } from 'node:fs';

const manifest = new URL('../../package.json', import.meta.url);
const original = new URL('../../out/package.json.original', import.meta.url);
const stripped = new URL('../../out/package.json.stripped', import.meta.url);

if (process.argv.includes('--restore')) {
  if (existsSync(original)) renameSync(original, manifest);
} else {
  const { scripts, ...rest } = JSON.parse(readFileSync(manifest, 'utf8'));
  const { prepare, ...others } = scripts;
  // Without the script, an interrupted run has left the original in out/, and --restore puts it back.
  if (prepare !== undefined) {
    mkdirSync(new URL('.', original), { recursive: true });
    // Both keep the modification time, so that the build does not look outdated.
    cpSync(manifest, original, { preserveTimestamps: true });
    writeFileSync(stripped, `${JSON.stringify({ ...rest, scripts: others }, null, 2)}\n`);
    const { atime, mtime } = statSync(manifest);
    utimesSync(stripped, atime, mtime);
    renameSync(stripped, manifest);
  }
}
