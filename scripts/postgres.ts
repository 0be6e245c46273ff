// A PostgreSQL server of Debian's on loopback or in a network namespace, with its data in a temporary folder.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, chownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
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

/** A network namespace, in which processes start as root. */
export interface PostgresHost {
  readonly ip: string;
  spawn(command: readonly string[]): Promise<ChildProcess>;
}

export function postgresProgram(name: string): string {
  return join(VERSIONS, String(Math.max(...readdirSync(VERSIONS).map(Number))), 'bin', name);
}

export async function startPostgres(host?: PostgresHost): Promise<PostgresServer> {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-postgres-'));
  // The server refuses to run as root.
  const idOf = (flag: string): number => Number(execFileSync('id', [flag, 'postgres']));
  const user = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : undefined;
  if (user) chownSync(folder, user.uid, user.gid);
  const options = { ...user, cwd: folder, env: { LC_ALL: 'C' } };
  execFileSync(
    postgresProgram('initdb'),
    ['-D', 'data', '-U', 'test', '-A', 'trust', '-E', 'UTF8', '--no-sync'],
    options,
  );
  if (host) appendFileSync(join(folder, 'data/pg_hba.conf'), 'host all all samenet trust\n');
  const [ip, port] = [host?.ip ?? '127.0.0.1', await freePort()];
  const program = postgresProgram('postgres');
  const args = ['-D', 'data', '-h', ip, '-p', `${port}`, '-k', ''];
  const asUser = user
    ? ['setpriv', `--reuid=${user.uid}`, `--regid=${user.gid}`, '--clear-groups']
    : ['unshare', '--user', '--map-user=1', '--map-group=1'];
  let child: ChildProcess | undefined;
  process.once('exit', () => child?.kill('SIGQUIT'));
  const server: PostgresServer = {
    url: `postgres://test@${ip}:${port}/postgres`,
    async start() {
      child = host
        ? await host.spawn(['env', `--chdir=${folder}`, 'LC_ALL=C', ...asUser, program, ...args])
        : spawn(program, args, { ...options, stdio: ['ignore', 'ignore', 'pipe'] });
      await untilReady(child);
    },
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

function untilReady(server: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    let log = '';
    server.once('exit', () => reject(new Error(`PostgreSQL has ended: ${log}`)));
    server.stderr?.on('data', (text) => {
      log = log.slice(-2000) + text;
      if (log.includes('ready to accept connections')) resolve();
    });
  });
}
