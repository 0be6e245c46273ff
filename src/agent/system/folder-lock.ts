// Node has no file locks, so the lock is a unix socket: it answers exactly as long as its process lives, also in another
// container. It lies in the folder `lock`. A process prepares a folder with its socket under another name, and renames
// it to `lock`, which the system allows only while `lock` is missing or empty.
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmod, mkdir, readdir, realpath, rename, rm, rmdir, stat, symlink } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { answers, fitsSocket, PIPE } from './places.ts';

const LOCK = 'lock';

export type Unlock = () => Promise<void>;

/**
 * Locks a folder against the other processes of this machine. Resolves with undefined when one of them has locked it.
 * Rejects when the folder cannot hold a lock, as on a read-only file system.
 */
export async function lockFolder(folder: string): Promise<Unlock | undefined> {
  const server = createServer((socket) => socket.destroy()).unref();
  const id = randomBytes(4).toString('hex');
  let isLocked = false;
  try {
    isLocked = await (process.platform === 'win32' ? takePipe(folder, server) : takeSocket(folder, id, server));
  } finally {
    if (!isLocked) server.close();
  }
  if (!isLocked) return undefined;
  return async () => {
    server.close();
    // The next agent removes what is left.
    await rm(join(folder, LOCK, id))
      .then(() => rmdir(join(folder, LOCK)))
      .catch(() => undefined);
  };
}

async function takeSocket(folder: string, id: string, server: Server): Promise<boolean> {
  const draft = `${LOCK}.${id}`;
  const link = fitsSocket(resolve(folder, draft, id)) ? undefined : join(tmpdir(), `hearsay-${id}`);
  try {
    if (link) await symlink(resolve(folder), link);
    // Ask first, because on a full disk the next steps fail.
    if (await isHeld(link ?? folder)) return false;
    await mkdir(join(folder, draft));
    // Whoever may write to the folder may test the lock, and remove it after a crash.
    await chmod(join(folder, draft), (await stat(folder)).mode);
    await once(server.listen({ path: resolve(link ?? folder, draft, id), writableAll: true }), 'listening');
    while (!(await moveIn(join(folder, draft), join(folder, LOCK)))) if (await isHeld(link ?? folder)) return false;
    return true;
  } finally {
    await rm(join(folder, draft), { recursive: true, force: true });
    if (link) await rm(link, { force: true });
  }
}

/** Removes the socket of a process that has ended. */
async function isHeld(folder: string): Promise<boolean> {
  for (const other of await readdir(join(folder, LOCK)).catch(noneIfMissing)) {
    if (await answers(resolve(folder, LOCK, other))) return true;
    // No name is used twice, so this cannot remove the socket of a process that has moved in meanwhile.
    await rm(join(folder, LOCK, other), { force: true });
  }
  return false;
}

function moveIn(draft: string, lock: string): Promise<boolean> {
  return rename(draft, lock).then(
    () => true,
    (error: NodeJS.ErrnoException) =>
      ['ENOTEMPTY', 'EEXIST'].includes(error.code ?? '') ? false : Promise.reject(error),
  );
}

function noneIfMissing(error: NodeJS.ErrnoException): string[] {
  if (error.code === 'ENOENT') return [];
  throw error;
}

/** On Windows, only one process can serve a named pipe, and it ends with that process. */
async function takePipe(folder: string, server: Server): Promise<boolean> {
  const hash = createHash('sha256').update(await realpath(folder));
  return once(server.listen(`${PIPE}lock-${hash.digest('hex')}`), 'listening').then(
    () => true,
    (error: NodeJS.ErrnoException) => (error.code === 'EADDRINUSE' ? false : Promise.reject(error)),
  );
}
