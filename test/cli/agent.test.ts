// @module-tag long
import { createServer } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { AWAITS_PORTS, holdDefaultPorts, listening, occupy } from '../helpers/servers.ts';
import { ANY_PORT, Machine } from './machine.ts';

let machine: Machine;
beforeEach(() => {
  machine = new Machine();
});
afterEach(() => machine.end());

describe('agents of one machine', () => {
  it('find each other without settings, and commands ask the first one', AWAITS_PORTS, async () => {
    await holdDefaultPorts();
    const first = machine.start(['agent', '--log-format', 'text']);
    await first.until('alone: start another member with `hearsay agent --join');
    const second = machine.start(['agent', '--log-format', 'text']);
    await second.until(/joined 1 other member through .*, the first agent of this machine/);
    const { code, output } = await machine.run(['members']);
    expect({ code, lines: output.trim().split('\n').length }).toEqual({ code: 0, lines: 2 });
    expect((await machine.run(['leave'])).code).toBe(0);
    expect(await first.ended()).toBe(0);
    const { output: left } = await machine.run(['members', '--status', 'left']);
    expect(left.trim().split('\n')).toHaveLength(1);
  });

  it('take other ports when theirs are busy, and do not join whoever has them', AWAITS_PORTS, async () => {
    // Agents of other tests take the HTTP port without holding the default ports.
    await occupy(7380, '0.0.0.0');
    await holdDefaultPorts();
    await occupy(7946, '0.0.0.0');
    const agent = machine.start(['agent', '--log-format', 'text']);
    await agent.until('alone: start another member');
    expect(agent.output).not.toMatch(/:7946\b|:7380\b/);
  });

  it('are asked by name, and a name that no agent has is answered with those that there are', async () => {
    await machine.agent('a', '--tag', 'role=web');
    await machine.agent('b', '--alone');
    expect((await machine.run(['members', '--agent', 'b', '--format', 'json'])).output).toContain('"name": "b"');
    const { code, output } = await machine.run(['members', '--agent', 'c']);
    expect({ code, output }).toEqual({
      code: 3,
      output: 'hearsay: no agent named "c" runs on this machine. There is: a, b\n',
    });
  });

  it('are not found any more after a kill, and start again with the same name', async () => {
    const agent = await machine.agent('a');
    agent.signal('SIGKILL');
    await agent.ended();
    const { code, output } = await machine.run(['members']);
    expect(code).toBe(3);
    expect(output).toMatch(/^hearsay: no agent runs on this machine\. Start one with `hearsay agent`[^\n]+\n$/);
    await machine.agent('a');
    expect((await machine.run(['members'])).output).toMatch(/^a +127\.0\.0\.1:\d+ +alive\n$/);
  });

  it('refuse a name that another living agent has', async () => {
    await machine.agent('a');
    const { code, output } = await machine.run([
      'agent',
      ...ANY_PORT,
      '--name',
      'a',
      '--alone',
      '--log-format',
      'text',
    ]);
    expect(code).toBe(1);
    expect(output).toContain('hearsay: an agent named a runs on this machine already; use another --name\n');
  });

  it('work without a folder for their sockets; commands can only read then', async () => {
    const nowhere = { XDG_RUNTIME_DIR: machine.write('file', '') };
    const agent = machine.start(['agent', ...ANY_PORT, '--http', '0', '--log-format', 'text'], nowhere);
    await agent.until('there is no unix socket, so commands can only read');
    await agent.until(/dashboard: http:\/\/127\.0\.0\.1:\d+/);
    const [, address] = /dashboard: (\S+)/.exec(agent.output) as unknown as [string, string];
    expect((await machine.run(['members', '--http-addr', address])).code).toBe(0);
    const { code, output } = await machine.run(['leave', '--http-addr', address]);
    expect({ code, isAdvice: output.includes('--http-tokens FILE') }).toEqual({ code: 1, isAdvice: true });
  });
});

describe('signals', () => {
  it.each(['SIGTERM', 'SIGINT'] as const)(
    '%s lets an agent leave, and the others see that it has left',
    async (signal) => {
      await machine.agent('a');
      const leaving = await machine.agent('b');
      const watch = machine.start(['members', '--watch']);
      await watch.until(/^b .*alive/m);
      leaving.signal(signal);
      await watch.until(/ left +b /);
      expect(await leaving.ended()).toBe(0);
      expect(watch.output).not.toContain('failed');
    },
  );

  it('a second signal ends an agent at once', async () => {
    const agent = await machine.agent('a');
    agent.signal('SIGINT');
    await agent.until('a second signal exits at once');
    agent.signal('SIGINT');
    expect(await agent.ended()).toBe(1);
  });

  it('SIGHUP applies new tags and the new level, and keeps all settings when one is wrong', async () => {
    const file = machine.write('agent.json', '{ "tags": { "role": "web" }, "bind": "127.0.0.1:0" }');
    const agent = await machine.agent('a', '--config', file);
    const watch = machine.start(['members', '--watch', '--tag', 'role=db']);
    await machine.agent('b', '--tag', 'role=db');
    await watch.until(/ joined +b /);
    machine.write('agent.json', '// of Serf\n{ "tags": { "role": "db" }, "log_level": "debug", "label": "x" }');
    agent.signal('SIGHUP');
    await agent.until('settings reloaded  changed="tags, logLevel"');
    expect(agent.output).toContain('the new value of label takes effect after a restart');
    await watch.until(/ updated +a /);
    machine.write('agent.json', '{ "tags": 3 }');
    agent.signal('SIGHUP');
    await agent.until(/the settings stay as they are\. .*agent\.json:1: tags: expected name=value pairs/);
  });
});

describe('hearsay agent', () => {
  it('lists all wrong settings at once and ends with 2', async () => {
    const args = ['agent', '--bind', 'a:b:c', '--log-level', 'loud', '--leave-timeout', 'soon'];
    const { code, output } = await machine.run(args, { HEARSAY_PROFILE: 'quick' });
    expect(code).toBe(2);
    const lines = output.trim().split('\n');
    expect(lines.map((line) => line.split(':')[1])).toEqual([
      ' --bind',
      ' HEARSAY_PROFILE',
      ' --log-level',
      ' --leave-timeout',
    ]);
  });

  it('config check finds beforehand what an agent would refuse', async () => {
    const file = machine.write('agent.json', '{ "tuning": { "gossipNodez": 3 }, "httpTokens": "nowhere" }');
    const { code, output } = await machine.run(['config', 'check', '--config', file, '--http', '0.0.0.0']);
    expect(code).toBe(1);
    expect(output).toContain('tuning.gossipNodez: unknown option, did you mean "gossipNodes"?');
    expect(output).toContain('httpTokens: ENOENT');
    expect((await machine.run(['config', 'check', file])).output).toContain('did you mean "gossipNodes"?');
    expect(await machine.run(['config', 'check'])).toEqual({ code: 0, output: 'the settings are valid\n' });
  });

  it('says which address is busy', async () => {
    const server = createServer();
    const port = await listening(server);
    const { code, output } = await machine.run(['agent', ...ANY_PORT, '--http', String(port), '--log-format', 'text']);
    server.close();
    expect(code).toBe(1);
    expect(output).toContain(`hearsay: http: cannot listen on 127.0.0.1:${port}`);
  });

  it('starts three members with --dev', async () => {
    const agent = machine.start(['agent', '--dev', '--log-format', 'text']);
    await agent.until('2 other members run here too');
    const { output } = await machine.run(['members', '--agent', 'dev-3', '--status', 'alive']);
    expect(output.match(/^dev-\d/gm)).toEqual(['dev-1', 'dev-2', 'dev-3']);
  });
});
