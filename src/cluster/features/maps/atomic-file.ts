import { randomBytes } from 'node:crypto';
import { type FileHandle, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

/** A temporary file that was not changed for this time is left over from a crash, ms. */
const LEFT_OVER_MS = 600_000;

/**
 * Writes a file completely or not at all, and resolves with its length. Only the file's owner may read it.
 *
 * The data goes to a temporary file, which replaces the old file once everything is on disk. So nobody finds half a
 * file, even when the disk is full, the machine fails, or another process writes the same file.
 */
export async function writeAtomically(file: string, chunks: Iterable<Uint8Array>): Promise<number> {
  await removeLeftOvers(file);
  return replace(file, chunks);
}

/** Returns a writeAtomically() for a file that is written often. It looks for left-overs only now and then. */
export function atomicWriter(file: string): (chunks: Iterable<Uint8Array>) => Promise<number> {
  let lookedMs = Number.NEGATIVE_INFINITY;
  return (chunks) => {
    if (performance.now() - lookedMs < LEFT_OVER_MS) return replace(file, chunks);
    lookedMs = performance.now();
    return writeAtomically(file, chunks);
  };
}

async function replace(file: string, chunks: Iterable<Uint8Array>): Promise<number> {
  const temporary = `${file}.${randomBytes(8).toString('hex')}.tmp`;
  try {
    // The flag 'wx' fails if the path exists, so it does not follow a symbolic link that somebody else has put there.
    const handle = await open(temporary, 'wx', 0o600);
    let length = 0;
    try {
      for (const chunk of chunks) {
        await writeAll(handle, chunk);
        length += chunk.length;
      }
      await handle.sync();
    } finally {
      await handle.close();
    }
    await rename(temporary, file);
    await syncDirectory(dirname(file));
    return length;
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
}

/** The first bytes of a regular file; none when there is no such file, or it may not be read. */
export async function readStart(file: string, length: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  let handle: FileHandle | undefined;
  try {
    if ((await stat(file)).isFile()) handle = await open(file, 'r');
    return bytes.subarray(0, (await handle?.read(bytes, 0, length, 0))?.bytesRead ?? 0);
  } catch {
    return bytes.subarray(0, 0);
  } finally {
    await handle?.close();
  }
}

/**
 * Writes in a loop, because on a nearly full disk the system may write only a part of the bytes without an error. The
 * next write then reports the error.
 */
async function writeAll(handle: FileHandle, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length; ) at += (await handle.write(bytes, at)).bytesWritten;
}

/** Removes temporary files of this file that crashes have left. */
async function removeLeftOvers(file: string): Promise<void> {
  const directory = dirname(file);
  const prefix = `${basename(file)}.`;
  for (const name of await readdir(directory)) {
    if (!name.startsWith(prefix) || !/^[0-9a-f]{16}\.tmp$/.test(name.slice(prefix.length))) continue;
    const path = join(directory, name);
    const changedMs = await stat(path).then(
      ({ mtimeMs }) => mtimeMs,
      () => Number.POSITIVE_INFINITY,
    );
    if (changedMs < Date.now() - LEFT_OVER_MS) await rm(path, { force: true });
  }
}

/**
 * Flushes a directory to disk, so that a rename in it survives a crash. Windows cannot open directories, and does not
 * need this.
 */
async function syncDirectory(path: string): Promise<void> {
  if (process.platform === 'win32') return;
  const handle = await open(path, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
