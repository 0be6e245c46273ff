// A PostgreSQL server of Debian's on loopback, with its data in a temporary folder.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from './programs.mjs';

/** Where Debian installs the versions of the server. */
const VERSIONS = '/usr/lib/postgresql';

export interface PostgresServer {
  readonly url: string;
  /** Resolves when it accepts connections. */
  start(): Promise<void>;
  /** An immediate shutdown, after which the next start recovers from the log as after a crash. */
  crash(): Promise<void>;
  remove(): Promise<void>;
}

export async function startPostgres(): Promise<PostgresServer> {
  const bin = join(VERSIONS, String(Math.max(...readdirSync(VERSIONS).map(Number))), 'bin');
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-postgres-'));
  // The server refuses to run as root.
  const idOf = (flag: string): number => Number(execFileSync('id', [flag, 'postgres']));
  const user = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : undefined;
  if (user) chownSync(folder, user.uid, user.gid);
  const options = { ...user, cwd: folder, env: { LC_ALL: 'C' } };
  execFileSync(join(bin, 'initdb'), ['-D', 'data', '-U', 'test', '-A', 'trust', '-E', 'UTF8', '--no-sync'], options);
  const port = await freePort();
  let child: ChildProcess | undefined;
  process.once('exit', () => child?.kill('SIGQUIT'));
  const server: PostgresServer = {
    url: `postgres://test@127.0.0.1:${port}/postgres`,
    start: () =>
      new Promise((resolve, reject) => {
        const args = ['-D', 'data', '-h', '127.0.0.1', '-p', `${port}`, '-k', ''];
        let log = '';
        child = spawn(join(bin, 'postgres'), args, { ...options, stdio: ['ignore', 'ignore', 'pipe'] });
        child.once('exit', () => reject(new Error(`PostgreSQL has ended: ${log}`)));
        child.stderr?.on('data', (text) => {
          log = log.slice(-2000) + text;
          if (log.includes('ready to accept connections')) resolve();
        });
      }),
    async crash() {
      if (child?.kill('SIGQUIT')) await once(child, 'exit');
    },
    async remove() {
      await server.crash();
      rmSync(folder, { recursive: true, force: true });
    },
  };
  await server.start();
  return server;
}
