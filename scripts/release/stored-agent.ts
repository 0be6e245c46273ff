// The files of an agent with every kind of state, written and read by any built checkout.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import type * as Hearsay from '../../src/index.ts';
import { freePort } from '../helpers/programs.mjs';

type Ask = (method: string, path: string, body?: string | Uint8Array) => Promise<string>;
type Row = Readonly<Record<string, unknown>>;

/** Keys of these samples only. */
export const KEYS = [16, 32].map((length) => Buffer.alloc(length, length).toString('base64'));

export function writeAgent(root: string, folder: string): Promise<void> {
  mkdirSync(folder, { recursive: true });
  return withAgent(root, folder, { HEARSAY_KEYS: KEYS.join() }, async (ask) => {
    const put = (path: string, body?: object): Promise<string> => ask('PUT', path, body && JSON.stringify(body));
    await put('/v1/agent/service/register', {
      ID: 'web-1',
      Name: 'web',
      Address: '192.0.2.1',
      Port: 8080,
      Tags: ['a', 'b'],
      Meta: { build: '7' },
      Weights: { Passing: 5, Warning: 1 },
      Checks: [
        { CheckID: 'ttl', TTL: '10h', Notes: 'a note' },
        // Nothing can listen on port 0.
        { CheckID: 'http', HTTP: 'http://127.0.0.1:0/health', Interval: '1h', Header: { 'x-a': ['1'] } },
      ],
    });
    await put('/v1/agent/service/register', { Name: 'db', Port: 5432 });
    await put('/v1/agent/check/register', { ID: 'disk', Name: 'disk', TTL: '10h', Status: 'passing' });
    await put('/v1/agent/check/warn/ttl');
    await put('/v1/agent/service/maintenance/db?enable=true&reason=new+disk');
    await ask('PUT', '/v1/kv/app/limit?flags=42', '100');
    await ask(
      'PUT',
      '/v1/kv/app/bytes',
      Uint8Array.from({ length: 256 }, (_, i) => i),
    );
    await ask('PUT', '/v1/kv/k%C3%B6ln', '');
    await ask('PUT', '/v1/kv/deleted', 'v');
    await ask('DELETE', '/v1/kv/deleted');
  });
}

/** Records the `members.json` of an agent that has met the member `web`. Only an agent with a fixed port keeps one. */
export async function writeMembers(root: string, file: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-stored-'));
  const { Cluster } = createRequire(join(root, 'package.json'))('hearsay') as typeof Hearsay;
  const web = await Cluster.start({ name: 'web', bind: '127.0.0.1:0', keys: KEYS, thread: 'inline' });
  const bind = `127.0.0.1:${await freePort()}`;
  const meet = async (): Promise<void> => {
    await web.join([bind]);
    while (!existsSync(join(folder, 'members.json'))) await pause(10, undefined, { signal });
  };
  const signal = AbortSignal.timeout(60_000);
  try {
    await withAgent(root, folder, { HEARSAY_KEYS: KEYS.join() }, meet, bind);
    cpSync(join(folder, 'members.json'), file);
  } finally {
    await web.stop();
    rmSync(folder, { recursive: true });
  }
}

/** The environment in which an agent starts a minute after the recorded TTL reports, which would otherwise expire. */
function clockOfRecording(folder: string): object {
  const file = join(folder, 'reports.json');
  if (!existsSync(file)) return {};
  const { reports } = JSON.parse(readFileSync(file, 'utf8')) as { reports: [check: string, atMs: number][] };
  const shiftMs = Math.max(...reports.map(([, atMs]) => atMs)) + 60_000 - Date.now();
  const preload = `const { now } = Date; Date.now = () => now() + ${shiftMs};`;
  return { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(preload)}` };
}

/** What an agent answers that has started with a copy of these files. */
export async function readAgent(root: string, folder: string): Promise<object> {
  const copy = mkdtempSync(join(tmpdir(), 'hearsay-stored-'));
  cpSync(folder, copy, { recursive: true });
  try {
    return await withAgent(root, copy, clockOfRecording(copy), async (ask) => {
      const rows = async (path: string, fields: readonly string[]): Promise<string[]> => {
        const all = Object.values(JSON.parse(await ask('GET', path)) as Readonly<Record<string, Row>>);
        return all.map((row) => JSON.stringify(fields.map((field) => row[field]))).sort();
      };
      return {
        kv: await rows('/v1/kv/?recurse', ['Key', 'Value', 'Flags', 'CreateIndex', 'ModifyIndex']),
        services: await rows('/v1/agent/services', ['ID', 'Service', 'Address', 'Port', 'Tags', 'Meta', 'Weights']),
        checks: await rows('/v1/agent/checks', ['CheckID', 'ServiceID', 'Name', 'Status', 'Notes']),
        keys: await rows('/v1/operator/keyring', ['Keys', 'PrimaryKeys']),
      };
    });
  } finally {
    rmSync(copy, { recursive: true });
  }
}

/** Runs an agent that keeps its files in `folder`, and stops it cleanly. `runtime` has its socket. */
export async function withAgent<T>(
  root: string,
  folder: string,
  env: object,
  use: (ask: Ask, runtime: string) => Promise<T>,
  bind = '127.0.0.1:0',
): Promise<T> {
  const runtime = mkdtempSync(join(tmpdir(), 'hearsay-run-'));
  const token = 'a-token-for-these-samples';
  writeFileSync(join(runtime, 'tokens'), token, { mode: 0o600 });
  const args = [
    ...['agent', '--name', 'stored', '--alone', '--bind', bind, '--http', '127.0.0.1:0', '--dns', 'off'],
    ...['--log-format', 'text', '--data-dir', folder, '--keys-file', join(folder, 'keys.json')],
    ...['--http-tokens', join(runtime, 'tokens')],
  ];
  const agent = spawn(process.execPath, [join(root, 'dist', 'cli', 'main.js'), ...args], {
    env: { XDG_RUNTIME_DIR: runtime, NO_COLOR: '1', ...env },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const ended = once(agent, 'close');
  try {
    const url = await new Promise<string>((resolve, reject) => {
      const lines: string[] = [];
      createInterface({ input: agent.stderr }).on('line', (line) => {
        lines.push(line);
        const found = /dashboard: (http:\/\/[\d.:]+)/.exec(line)?.[1];
        if (found) resolve(found);
      });
      ended.then(() => reject(new Error(`the agent did not start:\n${lines.join('\n')}`)), reject);
    });
    const ask: Ask = async (method, path, body) => {
      const answer = await fetch(url + path, { method, body: body ?? null, headers: { 'x-consul-token': token } });
      if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`);
      return answer.text();
    };
    return await use(ask, runtime);
  } finally {
    agent.kill('SIGTERM');
    await ended;
    rmSync(runtime, { recursive: true });
  }
}
