// What real agents have acknowledged is there after kill -9, and after a disk that failed for a while.
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { LONG } from '../helpers/long.ts';
import { Machine } from './machine.ts';

const POLL = { timeout: 50_000, interval: 100 };
const [OLD, NEXT] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64')) as [string, string];

let machine: Machine;
beforeEach(() => {
  machine = new Machine();
});
afterEach(() => machine.end());

const inFolder = (...path: string[]): string => join(machine.runtime, ...path);

async function start(name: string, ...flags: string[]) {
  const program = await machine.agent(name, ...(flags.includes('--join') ? flags : ['--alone', ...flags]));
  const url = /dashboard: (http:\S+?)\/?\s/.exec(program.output)?.[1];
  const ask = (method: string, path: string, body?: string) => fetch(`${url}${path}`, { method, body: body ?? null });
  const get = async (path: string): Promise<string> => (await ask('GET', path)).text();
  const { Addr, Port } = JSON.parse(await get('/v1/agent/self')).Member;
  const end = async (signal: NodeJS.Signals): Promise<void> => {
    program.signal(signal);
    await program.ended();
  };
  return { program, ask, get, end, address: `${Addr}:${Port}` };
}
const startSaving = (name: string, ...flags: string[]) => start(name, '--data-dir', inFolder(name), ...flags);

describe('an acknowledged KV write', () => {
  // Guarantee agent-1
  it('is at another agent that nobody has asked for a key, when its agent is killed at once', async () => {
    const a = await start('a');
    const b = await startSaving('b', '--join', a.address);
    // b saves its first key when the two agents share the store.
    await a.ask('PUT', '/v1/kv/first', '1');
    await vi.waitUntil(() => readdirSync(inFolder('b')).includes('kv.snapshot'), POLL);
    // An agent waits only 1.5 s for the copy, which a busy machine may miss.
    let limit = 0;
    const isConfirmed = async () =>
      !(await a.ask('PUT', '/v1/kv/app/limit', `${++limit}`)).headers.has('x-hearsay-warning');
    await vi.waitUntil(isConfirmed, POLL);
    await a.end('SIGKILL');
    expect(await b.get('/v1/kv/app/limit?raw')).toBe(`${limit}`);
  });

  // Guarantee agent-8
  it('holds for the next request at any other agent', async () => {
    const a = await start('a');
    const agents = [a, await start('b', '--join', a.address), await start('c', '--join', a.address)];
    await a.ask('PUT', '/v1/kv/first', '1');
    for (const agent of agents) await vi.waitUntil(async () => (await agent.get('/v1/kv/first?raw')) === '1', POLL);
    // A write waits only half a second for an agent, which a busy machine may miss. It is not healthy then.
    const inTime = async (agent, method, key) => {
      const beganMs = performance.now();
      await agent.ask(method, `/v1/kv/${key}`, method === 'PUT' ? 'v' : undefined);
      return performance.now() - beganMs < 450;
    };
    const seen: string[] = [];
    for (let i = 0, isHealthy = true; seen.length < 10; i++) {
      const [first, second, third] = [0, 1, 2].map((step) => agents[(i + step) % 3]);
      // An agent that was late is not waited for until its exchange has ended, which a complete round shows.
      const wasHealthy = isHealthy;
      isHealthy = await inTime(first, 'PUT', `k${i}`);
      const written = await third.get(`/v1/kv/k${i}?raw`);
      isHealthy = (await inTime(second, 'DELETE', `k${i}`)) && isHealthy;
      const deleted = await third.get(`/v1/kv/k${i}?raw`);
      if (wasHealthy && isHealthy) seen.push(`${written}, then ${deleted || 'nothing'}`);
    }
    expect(new Set(seen)).toEqual(new Set(['v, then nothing']));
  });

  // Guarantee agent-3
  it('has a warning when no other agent confirms it, and is there when that one runs again', async () => {
    // With this profile the paused agent stays a member for some seconds.
    const a = await start('a', '--profile', 'lan');
    const b = await startSaving('b', '--profile', 'lan', '--join', a.address);
    await a.ask('PUT', '/v1/kv/first', '1');
    await vi.waitUntil(() => readdirSync(inFolder('b')).includes('kv.snapshot'), POLL);
    b.program.signal('SIGSTOP');
    const answer = await a.ask('PUT', '/v1/kv/key', 'v').finally(() => b.program.signal('SIGCONT'));
    expect([answer.status, answer.headers.get('x-hearsay-warning')]).toEqual([
      200,
      'no other agent has confirmed it yet',
    ]);
    await vi.waitUntil(async () => (await b.get('/v1/kv/key?raw')) === 'v', POLL);
  });

  // Guarantee agent-2
  it('and a deletion are on disk when the only agent is killed at once, twice in a row', LONG, async () => {
    let a = await startSaving('a');
    for (const key of ['gone', 'kept']) await a.ask('PUT', `/v1/kv/${key}`, 'v');
    await a.end('SIGTERM');
    for (const [method, key] of [
      ['DELETE', 'gone'],
      ['PUT', 'new'],
    ] as const) {
      a = await startSaving('a');
      await a.ask(method, `/v1/kv/${key}`, method === 'PUT' ? 'v' : undefined);
      await a.end('SIGKILL');
    }
    expect(await (await startSaving('a')).get('/v1/kv/?keys')).toBe('["kept","new"]');
  });
});

// Guarantee agent-2
it('an acknowledged registration, check status and maintenance survive kill -9', async () => {
  const config = machine.write('services.json', '{ "service": { "name": "db", "port": 5432 } }');
  const a = await startSaving('a', '--config', config);
  const Check = { CheckID: 'well', TTL: '10m', Status: 'passing' };
  await a.ask('PUT', '/v1/agent/service/register', JSON.stringify({ Name: 'web', Port: 8080, Check }));
  await a.ask('PUT', '/v1/agent/service/maintenance/db?enable=true');
  await a.ask('PUT', '/v1/agent/check/fail/well');
  await a.end('SIGKILL');
  const again = await startSaving('a', '--config', config);
  expect(JSON.parse(await again.get('/v1/agent/checks'))).toMatchObject({
    well: { Status: 'critical', ServiceID: 'web' },
    '_service_maintenance:db': { Status: 'critical' },
  });
});

// Guarantee agent-4
it('a save that fails is shown in health and in the answer, and is repeated until it succeeds', async () => {
  const a = await startSaving('a');
  await a.get('/v1/kv/first');
  renameSync(inFolder('a'), inFolder('unmounted'));
  const answers = [
    await a.ask('PUT', '/v1/kv/key', 'v'),
    await a.ask('PUT', '/v1/agent/service/register', '{"Name": "web"}'),
  ];
  for (const { headers } of answers) expect(headers.get('x-hearsay-warning')).toBe('it is not on disk yet');
  expect(await a.get('/healthz')).toMatch(/^ok\n(.*\n)*services.json is not saved: ENOENT\n/);
  expect(await a.get('/metrics')).toMatch(/^hearsay_unsaved_files [23]$/m);
  expect((await machine.run(['health'])).output).toContain('kv.recent is not saved: ENOENT');
  renameSync(inFolder('unmounted'), inFolder('a'));
  await vi.waitUntil(async () => (await a.get('/healthz')) === 'ok\n', POLL);
  await a.end('SIGKILL');
  const again = await startSaving('a');
  expect([await again.get('/v1/kv/key?raw'), Object.keys(JSON.parse(await again.get('/v1/agent/services')))]).toEqual([
    'v',
    ['web'],
  ]);
});

// Guarantee agent-5
it('a clean stop saves what a failed save has left', async () => {
  const a = await startSaving('a');
  await a.get('/v1/kv/first');
  renameSync(inFolder('a'), inFolder('unmounted'));
  await a.ask('PUT', '/v1/kv/key', 'v');
  renameSync(inFolder('unmounted'), inFolder('a'));
  await a.end('SIGTERM');
  expect(await (await startSaving('a')).get('/v1/kv/key?raw')).toBe('v');
});

describe('files that the agent cannot load', () => {
  async function runWith(files: Readonly<Record<string, string>>) {
    mkdirSync(inFolder('a'));
    for (const [name, text] of Object.entries(files)) writeFileSync(inFolder('a', name), text);
    const a = await startSaving('a');
    await a.ask('PUT', '/v1/kv/key', 'v');
    await a.ask('PUT', '/v1/agent/service/register', '{"Name": "web"}');
    const health = await a.get('/healthz');
    await a.end('SIGTERM');
    return { health, output: a.program.output };
  }

  // Guarantee release-5
  it('of a newer version are named as such, and are never overwritten', LONG, async () => {
    const files = {
      'services.json': '{"format": 2}',
      'reports.json': '{"format": 2}',
      'kv.snapshot': 'hearsay map 2\n',
    };
    const { health, output } = await runWith(files);
    for (const [name, text] of Object.entries(files)) {
      expect(health).toContain(`${name} is not saved: it is from a newer version of hearsay`);
      expect(readFileSync(inFolder('a', name), 'utf8')).toBe(text);
    }
    expect(output).toContain('it is from a newer version of hearsay');
    const keys = machine.write('keys.json', '{"format": 2, "keys": []}');
    const refused = await machine.run(['agent', '--bind', '127.0.0.1:0', '--http', 'off', '--keys-file', keys]);
    expect(refused.output).toContain('is from a newer version of hearsay (format 2; this version reads 1)');
  });

  // Guarantee agent-6
  it('because they are damaged are kept as a copy', async () => {
    const { health } = await runWith({ 'services.json': '{"format": 1, "serv', 'kv.snapshot': 'hearsay map 1\ncut' });
    const copies = readdirSync(inFolder('a')).filter((name) => name.includes('.damaged-'));
    expect(copies.sort().map((name) => readFileSync(inFolder('a', name), 'utf8'))).toEqual([
      'hearsay map 1\ncut',
      '{"format": 1, "serv',
    ]);
    expect(health).toBe('ok\n');
  });
});

// Guarantee key-1
it('a key rotation is complete only when every agent has the new key on disk', async () => {
  const [a, b] = ['a', 'b'].map((name) => {
    mkdirSync(inFolder(name));
    return machine.write(join(name, 'keys.json'), `["${OLD}"]`);
  }) as [string, string];
  const first = await start('a', '--keys-file', a);
  const second = await start('b', '--keys-file', b, '--join', first.address);
  await vi.waitUntil(async () => JSON.parse(await first.get('/v1/agent/members')).length === 2, POLL);
  const rotate = () => machine.run(['keys', 'rotate', machine.write('next.key', NEXT), '--agent', 'a']);
  renameSync(inFolder('b'), inFolder('unmounted'));
  expect(await rotate()).toMatchObject({ code: 1, output: expect.stringContaining('b  cannot save its keys') });
  renameSync(inFolder('unmounted'), inFolder('b'));
  expect(await rotate()).toMatchObject({ code: 0 });
  await second.end('SIGKILL');
  expect([a, b].map((file) => JSON.parse(readFileSync(file, 'utf8')))).toEqual([[NEXT], [NEXT]]);
});

it(
  'an agent that has missed a rotation joins with the new key of its settings, and never with a retired one',
  LONG,
  async () => {
    const keysFile = machine.write('b.json', `["${OLD}"]`);
    const [stale, rotated] = await Promise.all(
      [OLD, NEXT].map((key, i) => start(`seed${i}`, '--keys-file', machine.write(`seed${i}.json`, `["${key}"]`))),
    );
    const restart = async (key: string, seed: string) => {
      const settings = machine.write('settings.json', `{ "keys": ["${key}"] }`);
      const agent = await start('b', '--keys-file', keysFile, '--config', settings, '--join', seed);
      const { length } = JSON.parse(await agent.get('/v1/agent/members'));
      await agent.end('SIGTERM');
      return [length, ...JSON.parse(readFileSync(keysFile, 'utf8'))];
    };
    expect(await restart(OLD, stale.address)).toEqual([2, OLD]);
    expect(await restart(NEXT, stale.address), 'settings that are ahead of the rotation').toEqual([2, OLD]);
    expect(await restart(NEXT, rotated.address)).toEqual([2, NEXT]);
    const settings = machine.write('settings.json', `{ "keys": ["${OLD}"] }`);
    const flags = ['--keys-file', keysFile, '--config', settings, '--join', stale.address];
    const retired = await machine.run(['agent', '--name', 'b', '--bind', '127.0.0.1:0', '--http', '0', ...flags]);
    expect(retired).toMatchObject({ code: 1, output: expect.stringContaining('the seeds refuse this node') });
    expect(JSON.parse(readFileSync(keysFile, 'utf8'))).toEqual([NEXT]);
  },
);
