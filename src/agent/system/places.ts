import { createHash } from 'node:crypto';
import { chmodSync, existsSync, lstatSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Where the agents of this machine have their unix sockets. Each user has a folder that nobody else may enter, so the
 * permissions of the folder and of the socket decide who may control an agent.
 */

/** The default port of an agent's HTTP server. Further agents on the same machine try the ports after it. */
export const HTTP_PORT = 7380;
/** Where the socket of a system service is (RuntimeDirectory=hearsay in its systemd unit). */
const SERVICE_FOLDER = '/run/hearsay';
const SUFFIX = '.sock';
/**
 * The prefix of an agent's named pipe on Windows. The agent also creates an empty file where its unix socket would be,
 * so that CLI commands can discover it.
 */
export const PIPE = '\\\\.\\pipe\\hearsay-';
/** Longest path of a unix socket, bytes. The system cuts off a longer one. */
const PATH_BYTES_MAX = process.platform === 'linux' ? 107 : 103;
/**
 * A member name longer than NAME_CHARACTERS is shortened for use as a file name, and gets a hash of HASH_CHARACTERS
 * appended.
 */
const NAME_CHARACTERS = 32;
const HASH_CHARACTERS = 8;
const CONNECT_MS = 1000;

export interface LocalAgent {
  /** The socket's file name without its extension: the agent's name, sanitized for use as a file name. */
  readonly name: string;
  readonly socket: string;
}

/** The folder that holds the sockets of the current user's agents. */
export function runtimeFolder(env: NodeJS.ProcessEnv = process.env): string {
  if (env['RUNTIME_DIRECTORY']) return env['RUNTIME_DIRECTORY'].split(':')[0] as string;
  if (env['XDG_RUNTIME_DIR']) return join(env['XDG_RUNTIME_DIR'], 'hearsay');
  return join(tmpdir(), `hearsay-${process.getuid?.() ?? 'user'}`);
}

/** Path of the socket of the agent with this name. */
export function socketPath(name: string, folder: string = runtimeFolder()): string {
  if (process.platform === 'win32') return PIPE + fileName(name);
  return join(folder, `${fileName(name, nameBytesMaxIn(folder))}${SUFFIX}`);
}

/** The longest socket name, in bytes, for which the full path in `folder` stays within PATH_BYTES_MAX. */
function nameBytesMaxIn(folder: string): number {
  return PATH_BYTES_MAX - Buffer.byteLength(join(folder, SUFFIX));
}

/** A member's name, sanitized and shortened for use as a file name. */
export function fileName(name: string, bytesMax = Number.POSITIVE_INFINITY): string {
  const plain = name.replace(/[^\w.-]/g, '_').slice(0, NAME_CHARACTERS);
  if (plain === name && name.length <= bytesMax) return name;
  const hash = createHash('sha256').update(name).digest('hex').slice(0, HASH_CHARACTERS);
  return `${plain.slice(0, Math.max(0, bytesMax - HASH_CHARACTERS - 1))}-${hash}`;
}

/**
 * Throws when the socket's path is too long. That happens when the folder's path leaves no room even for a shortened
 * file name.
 */
export function checkSocketPath(socket: string): void {
  if (!fitsSocket(socket)) throw new Error(`${socket} has more than ${PATH_BYTES_MAX} bytes`);
}

export function fitsSocket(path: string): boolean {
  return Buffer.byteLength(path) <= PATH_BYTES_MAX;
}

/**
 * Makes the folder for a socket. Throws when it belongs to somebody else, who could then pretend to be the
 * agent.
 */
export function makeRuntimeFolder(folder: string = runtimeFolder()): void {
  if (!existsSync(folder)) mkdirSync(folder, { mode: 0o700 });
  const { uid, mode } = lstatSync(folder);
  const self = process.getuid?.();
  if (self === undefined || uid === self) return;
  if (self === 0 && (mode & 0o022) === 0) return;
  throw new Error(`${folder} belongs to another user`);
}

/** Agents that run on this machine and that this user may reach, the oldest first. */
export async function findAgents(env: NodeJS.ProcessEnv = process.env): Promise<readonly LocalAgent[]> {
  const folders = [...new Set([runtimeFolder(env), SERVICE_FOLDER])];
  const found = folders.flatMap((folder) => socketsIn(folder));
  found.sort((a, b) => a.since - b.since);
  const isAlive = await Promise.all(found.map(({ socket }) => answers(socket)));
  return found.filter((_, i) => isAlive[i]);
}

function socketsIn(folder: string): (LocalAgent & { readonly since: number })[] {
  try {
    return readdirSync(folder)
      .filter((file) => file.endsWith(SUFFIX))
      .map((file) => {
        const [name, path] = [file.slice(0, -SUFFIX.length), join(folder, file)];
        return { name, socket: process.platform === 'win32' ? PIPE + name : path, since: statSync(path).mtimeMs };
      });
  } catch {
    // The folder does not exist, or does not belong to us.
    return [];
  }
}

/** Whether a process listens on the socket. The socket file of a killed agent still exists, but refuses connections. */
export function answers(socket: string): Promise<boolean> {
  return new Promise((resolve) => {
    const connection = connect(socket);
    const finish = (isAlive: boolean): void => {
      connection.destroy();
      resolve(isAlive);
    };
    connection.setTimeout(CONNECT_MS, () => finish(false));
    connection.once('connect', () => finish(true));
    connection.once('error', () => finish(false));
  });
}

/** Removes the socket of an agent that was killed. */
export async function removeStale(socket: string): Promise<void> {
  if (!(await answers(socket))) rmSync(fileOf(socket), { force: true });
}

/** Makes a listening socket discoverable and usable by the users that `mode` allows. */
export function publish(socket: string, mode: number): void {
  if (process.platform === 'win32') writeFileSync(fileOf(socket), '');
  else chmodSync(socket, mode);
}

function fileOf(socket: string): string {
  return socket.startsWith(PIPE) ? join(runtimeFolder(), socket.slice(PIPE.length) + SUFFIX) : socket;
}
