import { randomUUID } from 'node:crypto';
import { close, closeSync, constants, fsync, open, rename, writev } from 'node:fs';
import { type FileHandle, open as openHandle, readdir, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

/** A temporary file that was not changed for this time is left over from a crash, ms. */
const LEFT_OVER_MS = 600_000;
/** Node's permission model forbids fsync(). Under it, each write waits for the disk, and a rename is not flushed. */
const MAY_SYNC = !('permission' in process);
/** O_EXCL fails if the path exists, so it does not follow a symbolic link that somebody else has put there. */
const FLAGS = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | (MAY_SYNC ? 0 : constants.O_SYNC);

/**
 * Writes a file completely or not at all, and resolves with its length. Only the file's owner may read it.
 *
 * The data goes to a temporary file, which replaces the old file once everything is on disk. So nobody finds half a
 * file, even when the disk is full, the machine fails, or another process writes the same file.
 */
export async function writeAtomically(file: string, chunks: Iterable<Uint8Array>): Promise<number> {
  await removeLeftOvers(file);
  return replace(file, oneByOne(chunks));
}

/**
 * Returns a writeAtomically() for a file that is written often. It looks for left-overs only now and then, and passes
 * all chunks to the system in one call.
 */
export function atomicWriter(file: string): (chunks: readonly Uint8Array[]) => Promise<number> {
  let lookedMs = Number.NEGATIVE_INFINITY;
  return async (chunks) => {
    if (performance.now() - lookedMs >= LEFT_OVER_MS) {
      lookedMs = performance.now();
      await removeLeftOvers(file);
    }
    return replace(file, [chunks]);
  };
}

function* oneByOne(chunks: Iterable<Uint8Array>): Generator<readonly Uint8Array[]> {
  for (const chunk of chunks) yield [chunk];
}

/** Awaits a function of node:fs, which takes less CPU time than a method of FileHandle. */
function call<T = void>(start: (done: (error: Error | null, result?: T) => void) => void): Promise<T> {
  return new Promise((resolve, reject) => start((error, result) => (error ? reject(error) : resolve(result as T))));
}

async function replace(file: string, writes: Iterable<readonly Uint8Array[]>): Promise<number> {
  const temporary = `${file}.${randomUUID().replaceAll('-', '').slice(-16)}.tmp`;
  try {
    const fd = await call<number>((done) => open(temporary, FLAGS, 0o600, done));
    let length = 0;
    try {
      for (const chunks of writes) length += await writeAll(fd, chunks);
      if (MAY_SYNC) await call((done) => fsync(fd, done));
    } finally {
      await call((done) => close(fd, done));
    }
    await call((done) => rename(temporary, file, done));
    if (MAY_SYNC) await syncDirectory(dirname(file));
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
    if ((await stat(file)).isFile()) handle = await openHandle(file, 'r');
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
async function writeAll(fd: number, chunks: readonly Uint8Array[]): Promise<number> {
  const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  for (let at = 0; at < length; ) {
    const rest = at === 0 ? chunks : [Buffer.concat(chunks).subarray(at)];
    at += await call<number>((done) => writev(fd, rest, done));
  }
  return length;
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
  const fd = await call<number>((done) => open(path, 'r', done));
  try {
    await call((done) => fsync(fd, done));
  } finally {
    closeSync(fd);
  }
}
