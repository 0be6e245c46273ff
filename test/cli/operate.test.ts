// @module-tag long
// The commands of operators against one agent with three members.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { parseTar } from 'nanotar';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AgentClient } from '../../src/agent/client.ts';
import { readText, repoPath } from '../helpers/files.ts';
import { importsOf } from '../house/rules.ts';
import { Machine } from './machine.ts';

const OLD = Buffer.alloc(32, 1).toString('base64');
const NEXT = Buffer.alloc(32, 2).toString('base64');

const machine = new Machine();
beforeAll(async () => {
  const agent = machine.start(['agent', '--dev', '--log-format', 'text'], { HEARSAY_KEYS: OLD });
  await agent.until('2 other members run here too');
});
afterAll(() => machine.end());

/** The answer as JSON, of a command that ends with `code`. */
async function answer(args: readonly string[], expected = 0): Promise<unknown> {
  const { code, output } = await machine.run([...args, '--format', 'json']);
  expect({ args, code, output }).toMatchObject({ code: expected });
  return JSON.parse(output);
}

describe('commands for operators', () => {
  it('members filters by name, status and tag, and has the fields of serf members', async () => {
    expect(await answer(['members', '--name', 'dev-[12]', '--status', 'alive'])).toEqual({
      members: ['dev-1', 'dev-2'].map((name) => ({
        name,
        addr: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
        port: expect.any(Number),
        tags: expect.any(Object),
        status: 'alive',
        protocol: { min: 0, max: 0, version: 0 },
      })),
    });
    expect(await answer(['members', '--tag', 'role=web'])).toEqual({ members: [] });
  });

  it('members --seed reads the list of one member, and nobody learns of it', async () => {
    const { members } = (await answer(['members', '--name', 'dev-3'])) as { members: [{ addr: string }] };
    const env = { HEARSAY_KEYS: OLD };
    const { code, output } = await machine.run(['members', '--seed', members[0].addr], env);
    expect({ code, names: output.match(/^\S+/gm) }).toEqual({ code: 0, names: ['dev-1', 'dev-2', 'dev-3'] });
    const withoutKey = await machine.run(['members', '--seed', members[0].addr]);
    expect(withoutKey.code).toBe(1);
    expect(withoutKey.output).toContain('it may use other keys, or another label');
    expect(((await answer(['members'])) as { members: [] }).members).toHaveLength(3);
  });

  it('reachability is content when all answer and agree, and rtt knows the round trips then', async () => {
    expect(await answer(['reachability'])).toMatchObject({ missing: [], agreement: { behind: [] } });
    expect(await answer(['rtt', 'dev-2'])).toEqual({ from: 'dev-1', to: 'dev-2', ms: expect.any(Number) });
  });

  it('members takes dead for failed, and refuses a status that no member ever has', async () => {
    expect(await machine.run(['members', '--status', 'dead'])).toEqual({ code: 0, output: '' });
    const { code, output } = await machine.run(['members', '--status', 'broken']);
    expect({ code, output }).toEqual({ code: 2, output: expect.stringContaining('Expected alive, suspected') });
  });

  it(' prune has nothing to do while all live', async () => {
    expect((await machine.run(['prune'])).output).toBe('no member has failed\n');
    const alive = await machine.run(['prune', 'dev-2']);
    expect([alive.code, alive.output]).toEqual([1, 'hearsay: dev-2 has not failed.\n']);
  });

  it('broadcast reaches the programs of all members', async () => {
    const agent = AgentClient.ofSocket(join(machine.runtime, 'hearsay', 'dev-2.sock'));
    const events = agent.lines('GET', '/v1/hearsay/events');
    await events.next();
    const sent = await machine.run(['broadcast', 'flush']);
    expect(sent).toEqual({ code: 0, output: '2 of 2 other members have it\n' });
    let event: object = {};
    while (!('text' in event)) event = JSON.parse((await events.next()).value as string);
    expect(event).toMatchObject({ kind: 'message', name: 'dev-1', text: 'flush' });
    await events.return();
  });

  it('keys change on all members, and are shown by fingerprint alone', async () => {
    const before = (await answer(['keys', 'list'])) as { Keys: object };
    const [old = ''] = Object.keys(before.Keys);
    expect(before).toMatchObject({ Keys: { [old]: 3 }, PrimaryKeys: { [old]: 3 }, Messages: {}, NumNodes: 3 });
    expect(await answer(['keys', 'install', machine.write('next', NEXT)])).toMatchObject({ isComplete: true });
    const refused = await machine.run(['keys', 'remove', old]);
    expect([refused.code, refused.output]).toEqual([
      1,
      expect.stringMatching(/3 members have not followed.*encrypts/s),
    ]);
    expect(await answer(['keys', 'rotate', machine.write('next', NEXT)])).toEqual({ isComplete: true, missing: [] });
    const after = await answer(['keys', 'list']);
    expect(after).toMatchObject({ Messages: {}, NumNodes: 3 });
    expect(after).not.toEqual(before);
    expect(JSON.stringify([before, after])).not.toMatch(`${OLD}|${NEXT}`);
  });

  it('info describes the agent, and shows its settings without secrets', async () => {
    expect(await answer(['info'])).toMatchObject({ agent: { name: 'dev-1', state: 'ready' }, members: { alive: '3' } });
    const settings = await machine.run(['info', '--settings']);
    expect(settings.output).toMatch(/^keys +removed \(1\) +HEARSAY_KEYS$/m);
    expect(settings.output).not.toContain(OLD);
  });

  it('debug writes an archive in which no key is', async () => {
    const file = join(machine.runtime, 'report.tar.gz');
    expect((await machine.run(['debug', '--for', '200ms', file])).code).toBe(0);
    const files = parseTar(gunzipSync(readFileSync(file)));
    expect(files.map(({ name }) => name)).toContain('report/members.json');
    for (const { name, text } of files)
      expect({ name, hasKey: [OLD, NEXT].some((key) => text.includes(key)) }).toEqual({ name, hasKey: false });
  });

  it('shells complete commands, flags and names of members', async () => {
    const words = async (...line: string[]): Promise<string[] | null> =>
      (await machine.run(['complete-words', ...line])).output.match(/^[^\t]+/gm);
    expect(await words('memb')).toEqual(['members', 'membership']);
    expect(await words('members', '--st')).toEqual(['--status']);
    expect((await words('rtt', 'dev-1', 'dev-'))?.sort()).toEqual(['dev-1', 'dev-2', 'dev-3']);
    expect(await words('agent', '--profile', 'f')).toEqual(['fast']);
    expect(await words('keys', 'ro')).toEqual(['rotate']);
  });

  it('top refuses a pipe, and says what to take instead', async () => {
    const { code, output } = await machine.run(['top']);
    expect({ code, hasAdvice: output.includes('hearsay members --watch') }).toEqual({ code: 2, hasAdvice: true });
  });

  it('health answers for containers', async () => {
    expect(await machine.run(['health'])).toEqual({ code: 0, output: 'ready\n' });
  });
});

describe('what nobody asked for is not loaded', () => {
  it('importing hearsay loads no byte of the agent', () => {
    const entries = ['./index.js', './deferred.js'];
    const files = new Set(entries);
    for (const file of files) {
      const library = readText(`dist/esm/${file}`);
      expect(library).not.toContain('hearsay agent');
      for (const name of importsOf(library)) if (!/^(node:|#deferred$)/.test(name)) files.add(name);
    }
    expect([...files].filter((name) => !name.startsWith('./part-'))).toEqual(entries);
  });

  it('a command loads neither the library nor the agent', async () => {
    const { output } = await machine.run(['members'], { NODE_DEBUG: 'esm', HEARSAY_CONFIG: 'unused.json' });
    const loaded = new Set(output.match(/dist\/\w+\/[\w-]+\.js/g));
    expect(loaded).toContain('dist/cli/main.js');
    expect(loaded).not.toContain('dist/esm/index.js');
    expect(loaded).not.toContain('dist/agent/run.js');
    for (const file of loaded) expect(existsSync(repoPath(file))).toBe(true);
  });
});
