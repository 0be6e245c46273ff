// V8's bytecode for a bundle, in a file beside it. Parsing and compiling would take half of a member's start, and a
// quarter of the engine's part in its first join.
import { readFileSync, writeFileSync } from 'node:fs';
import { sep } from 'node:path';
import type { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

const CHECKSUM_BYTES = 4;
const RUNTIME = JSON.stringify([process.versions, process.platform, process.arch, process.config]);

/** V8 checks only its version, its flags and the source's length, and would crash on other differences. */
function checksumOf(source: Buffer | string, bytecode: Buffer): number {
  return crc32(bytecode, crc32(source, crc32(RUNTIME)));
}

/** Node 20 takes the file name for stack traces from the cache, so that name must hold wherever the package lies. */
export function recordedName(file: string): string {
  return `./node_modules/hearsay/${file.split(sep).slice(-3).join('/')}`;
}

/** Writes the cache for this build of Node, with the functions that have run until now. */
export function writeCodeCache(file: string, source: Buffer | string, script: Script): void {
  const bytecode = script.createCachedData();
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32LE(checksumOf(source, bytecode));
  writeFileSync(`${file}.cache`, Buffer.concat([checksum, bytecode]));
}

/** Returns the bytecode if it was recorded from this source, and by this build of Node. */
export function readCodeCache(file: string, source: Buffer | string): Buffer | undefined {
  try {
    const cache = readFileSync(`${file}.cache`);
    const bytecode = cache.subarray(CHECKSUM_BYTES);
    return cache.readUInt32LE(0) === checksumOf(source, bytecode) ? bytecode : undefined;
  } catch {
    // The cache is missing or cut short, and only saves time.
    return undefined;
  }
}
