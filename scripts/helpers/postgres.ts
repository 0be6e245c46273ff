// A PostgreSQL server of Debian's on loopback or in a network namespace, with its data in a temporary folder.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, chownSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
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
  /** Starts a streaming standby of this server. It is synchronous once `synchronous_standby_names` says so. */
  addStandby(host?: PostgresHost): Promise<PostgresServer>;
  /** Runs one statement with psql, and returns its output. */
  sql(text: string): Promise<string>;
}

/** A network namespace, in which processes start as root. */
export interface PostgresHost {
  readonly ip: string;
  spawn(command: readonly string[]): Promise<ChildProcess>;
}

export function postgresProgram(name: string): string {
  return join(VERSIONS, String(Math.max(...readdirSync(VERSIONS).map(Number))), 'bin', name);
}

/** A temporary folder for a server, and the options with which to spawn it there. */
function makeHome() {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-postgres-'));
  // The server refuses to run as root.
  const idOf = (flag: string): number => Number(execFileSync('id', [flag, 'postgres']));
  const user = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : undefined;
  if (user) chownSync(folder, user.uid, user.gid);
  const options = { ...user, cwd: folder, env: { LC_ALL: 'C' } };
  return { folder, user, options };
}

/** With `primaryUrl`, the server is a standby of that one. */
export async function startPostgres(host?: PostgresHost, primaryUrl?: string): Promise<PostgresServer> {
  const { folder, user, options } = makeHome();
  const [ip, port] = [host?.ip ?? '127.0.0.1', await freePort()];
  const args = ['-D', 'data', '-h', ip, '-p', `${port}`, '-k', ''];
  const asUser = user
    ? ['setpriv', `--reuid=${user.uid}`, `--regid=${user.gid}`, '--clear-groups']
    : ['unshare', '--user', '--map-user=1', '--map-group=1'];
  const launch = async (name: string, ...rest: string[]): Promise<ChildProcess> =>
    host
      ? host.spawn(['env', `--chdir=${folder}`, 'LC_ALL=C', ...asUser, postgresProgram(name), ...rest])
      : spawn(postgresProgram(name), rest, { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
  if (primaryUrl)
    await outputOf(await launch('pg_basebackup', '-d', primaryUrl, '-D', 'data', '-R', '-c', 'fast', '--no-sync'));
  else {
    const flags = ['-D', 'data', '-U', 'test', '-A', 'trust', '-E', 'UTF8', '--no-sync'];
    execFileSync(postgresProgram('initdb'), flags, options);
    const rules = 'host all all samenet trust\nhost replication all samenet trust\n';
    if (host) appendFileSync(join(folder, 'data/pg_hba.conf'), rules);
  }
  let child: ChildProcess | undefined;
  process.once('exit', () => child?.kill('SIGQUIT'));
  const server: PostgresServer = {
    url: `postgres://test@${ip}:${port}/postgres`,
    async start() {
      child = await launch('postgres', ...args);
      await untilReady(child, /ready to accept (read.only )?connections/);
    },
    addStandby: (other) => startPostgres(other, server.url),
    sql: async (text) => outputOf(await launch('psql', '-XqAt', '-c', text, server.url)),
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

/** Starts PgBouncer in front of a server. `unpacked` holds Debian's package, and `settings` are lines of its ini file. */
export async function startPgBouncer(
  unpacked: string,
  target: string,
  settings: readonly string[],
): Promise<Pick<PostgresServer, 'url' | 'remove'>> {
  const { folder, user } = makeHome();
  const port = await freePort();
  const lines = [
    ...['[databases]', `* = host=127.0.0.1 port=${new URL(target).port} user=test`, '[pgbouncer]'],
    ...['listen_addr = 127.0.0.1', `listen_port = ${port}`, 'unix_socket_dir =', 'auth_type = any', ...settings],
  ];
  writeFileSync(join(folder, 'pgbouncer.ini'), `${lines.join('\n')}\n`);
  const libraries = readdirSync(join(unpacked, 'usr'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('-linux-gnu'))
    .map((path) => join(unpacked, 'usr', path));
  // It changes its user itself, since that user may have no access to `unpacked`.
  const child = spawn(join(unpacked, 'usr/sbin/pgbouncer'), [...(user ? ['-u', 'postgres'] : []), 'pgbouncer.ini'], {
    cwd: folder,
    env: { LD_LIBRARY_PATH: libraries.join(':') },
  });
  process.once('exit', () => child.kill('SIGKILL'));
  await untilReady(child, /process up/);
  return {
    url: `postgres://test@127.0.0.1:${port}/postgres`,
    async remove() {
      if (child.kill('SIGKILL')) await once(child, 'exit');
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

function untilReady(server: ChildProcess, ready: RegExp): Promise<void> {
  return new Promise((resolve, reject) => {
    let log = '';
    server.once('exit', () => reject(new Error(`${server.spawnfile} has ended: ${log}`)));
    server.stderr?.on('data', (text) => {
      log = log.slice(-2000) + text;
      if (ready.test(log)) resolve();
    });
  });
}

async function outputOf(program: ChildProcess): Promise<string> {
  const chunks: Buffer[] = [];
  for (const stream of [program.stdout, program.stderr]) stream?.on('data', (chunk) => chunks.push(chunk));
  const [code] = await once(program, 'close');
  const output = Buffer.concat(chunks).toString().trim();
  if (code !== 0) throw new Error(`a program of PostgreSQL has failed: ${output}`);
  return output;
}
