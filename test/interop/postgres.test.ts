// examples/shards/fenced-counters.mjs against a PostgreSQL server of its own, on loopback.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { chownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Cluster } from 'hearsay';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { SCHEMA } from '../../examples/shards/fenced-counters.mjs';
import { freePort, startChild, stopChild } from './children.ts';

const { Pool } = createRequire(`${process.env['INTEROP_POSTGRES']}/`)('pg');
/** Where Debian installs the versions of the server. */
const VERSIONS = '/usr/lib/postgresql';
const HOST = fileURLToPath(new URL('fenced-host.mjs', import.meta.url));
const POLL = { timeout: 40_000, interval: 50 };
const KEYS = Array.from({ length: 16 }, (_, i) => `key-${i}`);

const folder = mkdtempSync(join(tmpdir(), 'hearsay-postgres-'));
const hosts = new Map<string, { readonly child: ChildProcess; readonly lines: string[] }>();
/** The acknowledged values of each key, in order. */
const acknowledged = new Map(KEYS.map((key) => [key, [] as number[]]));
let server: ChildProcess;
let pool: InstanceType<typeof Pool>;
let cluster: Cluster;

async function startServer(): Promise<string> {
  const bin = join(VERSIONS, String(Math.max(...readdirSync(VERSIONS).map(Number))), 'bin');
  // The server refuses to run as root.
  const idOf = (flag: string): number => Number(execFileSync('id', [flag, 'postgres']));
  const user = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : undefined;
  if (user) chownSync(folder, user.uid, user.gid);
  const options = { ...user, cwd: folder, stdio: 'ignore' } as const;
  execFileSync(join(bin, 'initdb'), ['-D', 'data', '-U', 'test', '-A', 'trust', '--no-sync'], options);
  const port = await freePort();
  server = spawn(join(bin, 'postgres'), ['-D', 'data', '-h', '127.0.0.1', '-p', `${port}`, '-k', '', '-F'], options);
  return `postgres://test@127.0.0.1:${port}/postgres`;
}

async function untilSettledOn(count: number): Promise<void> {
  const settledHosts = async (): Promise<number> => {
    const status = await cluster.shards('counters').status();
    return status.isSettled ? status.hosts.length : 0;
  };
  const output = (): string => [...hosts.values()].flatMap(({ lines }) => lines).join('\n');
  await vi.waitFor(async () => expect(await settledHosts(), output()).toBe(count), POLL);
}

async function ownerOf(key: string): Promise<{ readonly child: ChildProcess; readonly lines: string[] }> {
  const counters = cluster.shards('counters');
  const owner = (await counters.status()).hosts.find(({ open }) => open.includes(counters.shardOf(key)));
  return hosts.get(owner?.name ?? '') ?? expect.unreachable(`${key} has no owner`);
}

async function increment(key: string): Promise<void> {
  const answer = await cluster.shards('counters').ask(key, '', { timeoutMs: 30_000 });
  acknowledged.get(key)?.push(Number(Buffer.from(answer)));
}

/** Each key has counted 1, 2, 3 and so on, and the database has the last value. */
async function expectNoWriteLost(): Promise<void> {
  const { rows } = await pool.query('SELECT key, value FROM counters');
  for (const [key, values] of acknowledged) {
    expect(values).toEqual(values.map((_, i) => i + 1));
    expect(rows).toContainEqual({ key, value: values.length });
  }
}

beforeAll(async () => {
  const connectionString = await startServer();
  pool = new Pool({ connectionString });
  await vi.waitFor(() => pool.query(SCHEMA), POLL);
  cluster = await Cluster.start({ name: 'client', bind: '127.0.0.1:0' });
  for (const name of ['a', 'b', 'c']) {
    const lines: string[] = [];
    const child = startChild(process.execPath, [HOST, name, cluster.self.address, connectionString], (line) =>
      lines.push(line),
    );
    hosts.set(name, { child, lines });
  }
  await untilSettledOn(3);
}, 120_000);

afterAll(async () => {
  await Promise.all([...[...hosts.values()].map(({ child }) => stopChild(child)), cluster?.stop(), pool?.end()]);
  if (server) await stopChild(server, 'SIGQUIT');
  rmSync(folder, { recursive: true, force: true });
});

describe('PostgreSQL', { timeout: 120_000 }, () => {
  test('the write of a paused owner is refused after a takeover, and no acknowledged write is lost', async () => {
    const key = KEYS[0] as string;
    await Promise.all(KEYS.map(increment));
    const { child, lines } = await ownerOf(key);
    child.stdin?.write('hold\n');
    await expect.poll(() => lines, POLL).toContain('holding');
    const interrupted = increment(key).catch((error) => error.code);
    await expect.poll(() => lines, POLL).toContain('held');
    child.kill('SIGSTOP');
    expect(await interrupted).toBe('ERR_OUTCOME_UNKNOWN');
    for (let round = 0; round < 3; round++) await Promise.all(KEYS.map(increment));
    child.stdin?.write('release\n');
    child.kill('SIGCONT');
    await expect.poll(() => lines, POLL).toContain('the held query wrote 0 rows');
    await untilSettledOn(3);
    await Promise.all(KEYS.map(increment));
    await expectNoWriteLost();
  });

  test('the counters of a killed owner go on from the database', async () => {
    await Promise.all(KEYS.map(increment));
    await stopChild((await ownerOf(KEYS[0] as string)).child);
    await untilSettledOn(2);
    await Promise.all(KEYS.map(increment));
    await expectNoWriteLost();
  });
});
