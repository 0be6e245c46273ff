// @module-tag long
// What an agent's tokens protect, and which secrets leave the agent.
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { startNode } from '../helpers/clusters.ts';
import { listening } from '../helpers/servers.ts';
import { ANY_PORT, Machine } from './machine.ts';

const TOKEN = 'a-token-for-this-test';
const KEY = Buffer.alloc(32, 7).toString('base64');
const POLL = { timeout: 30_000, interval: 50 };

let machine: Machine;
beforeEach(() => {
  machine = new Machine();
});
afterEach(() => machine.end());

const urlOf = ({ output }) => /dashboard: (http:\S+?)\/?\s/.exec(output)?.[1];

it('once an agent has tokens, a local client needs one, and the unix socket does not', async () => {
  const program = await startNode('program');
  const flags = program.map('flags');
  flags.set('theme', 'dark');
  const tokens = machine.write('tokens', TOKEN);
  const agent = await machine.agent('a', '--join', program.self.address, '--http-tokens', tokens);
  const statuses = (headers = {}) =>
    Promise.all(
      [
        'PUT /v1/hearsay/maps/flags/value?key=theme',
        'PUT /v1/kv/a',
        'GET /v1/agent/members',
        'GET /metrics',
        'GET /healthz',
      ]
        .map((line) => line.split(' '))
        .map(([method, path]) => fetch(urlOf(agent) + path, { method, headers, body: method === 'PUT' ? 'x' : null }))
        .map(async (answer) => (await answer).status),
    );
  expect(await statuses()).toEqual([401, 401, 401, 401, 200]);
  expect(await machine.run(['map', 'get', 'flags', 'theme'])).toEqual({ code: 0, output: 'dark\n' });
  expect(await statuses({ authorization: `Bearer ${TOKEN}` })).toEqual([200, 200, 200, 200, 200]);

  writeFileSync(tokens, '');
  agent.signal('SIGHUP');
  await agent.until('holds no token');
  expect(await statuses()).toEqual([401, 401, 401, 401, 200]);
});

it.each([
  ['a.hcl', 'acl {\n  enabled = true\n  default_policy = "deny"\n}'],
  ['a.json', '{ "acl": { "default_policy": "deny" } }'],
  ['a.json', '{ "acl_default_policy": "deny" }'],
])("Consul's policy to deny refuses the start of an agent without tokens: %s %s", async (name, text) => {
  const config = ['--config', machine.write(name, text)];
  expect(await machine.run(['agent', ...ANY_PORT, ...config])).toEqual({
    code: 2,
    output: expect.stringMatching(/"deny" cannot be enforced.*--http-tokens FILE.*remove the policy/),
  });
  const agent = await machine.agent('a', ...config, '--http-tokens', machine.write('tokens', TOKEN));
  expect((await fetch(`${urlOf(agent)}/v1/kv/a`)).status).toBe(401);
});

it("Consul's other ACL settings do not refuse the start", async () => {
  const file = machine.write('a.json', '{ "acl": { "default_policy": "allow", "down_policy": "deny" } }');
  expect((await machine.run(['config', 'check', file])).code).toBe(0);
});

it('no report has the arguments of a command or the password of a check, and no script gets a key', async () => {
  const logins = new Set<string | undefined>();
  const server = createServer(({ headers }, response) => {
    logins.add(headers.authorization);
    response.writeHead(500).end();
  });
  onTestFinished(() => void server.close());
  const http = `http://user:SECRET@127.0.0.1:${await listening(server)}/`;
  const print = machine.write(
    'print.sh',
    `env > ${machine.runtime}/$1.new; mv ${machine.runtime}/$1.new ${machine.runtime}/$1.env; exit 3`,
  );
  const settings = {
    join: [`exec=sh ${print} seed SECRET`, 'exec=TOKEN=SECRET false'],
    handlers: [`user=sh ${print} handler SECRET`],
    services: [
      { name: 'web', port: 1, check: { http, interval: '1s' } },
      { name: 'db', port: 2, check: { args: ['sh', print, 'check', 'SECRET'], interval: '1s' } },
    ],
  };
  const config = machine.write('agent.json', JSON.stringify(settings));
  const env = { HEARSAY_KEYS: KEY, HEARSAY_HTTP_TOKEN: TOKEN, OTHER: 'inherited' };
  const agent = machine.start(['agent', ...ANY_PORT, '--http', '0', '--log-format', 'text', '--config', config], env);
  await agent.until(/dashboard: .*\n.*\n/);
  await machine.run(['broadcast', 'hello']);
  await agent.until('a handler failed');
  const checks = async () => (await fetch(`${urlOf(agent)}/v1/agent/checks`)).text();
  await expect.poll(checks, POLL).toMatch(/HTTP GET http:\/\/\*\*\*@127.*: 500/);
  expect([...logins]).toEqual([`Basic ${btoa('user:SECRET')}`]);
  for (const script of ['seed', 'handler', 'check']) {
    const inherited = () => readFileSync(join(machine.runtime, `${script}.env`), 'utf8');
    await expect.poll(inherited, POLL).toContain('OTHER=inherited');
    expect(inherited()).not.toMatch(/HEARSAY_KEYS|HEARSAY_HTTP_TOKEN/);
  }
  const shown = (await machine.run(['config', 'show', config], env)).output;
  writeFileSync(config, JSON.stringify({ ...settings, handlers: ['./notify --token=SECRET'] }));
  agent.signal('SIGHUP');
  await agent.until('the settings stay as they are');

  const archive = machine.write('report.tar.gz', 'an older report');
  expect((await machine.run(['debug', '--for', '500ms', archive])).code).toBe(0);
  expect(statSync(archive).mode & 0o777).toBe(0o600);
  const report = gunzipSync(readFileSync(archive)).toString();
  for (const text of [report, shown]) expect(text).toMatch(/exec=sh ….*exec=TOKEN ….*user=sh …/s);
  for (const text of [report, shown, agent.output, await checks()]) expect(text).not.toContain('SECRET');
});

it("a program's check sends the password of its URL, and does not report it", async () => {
  const server = createServer(({ headers }, response) =>
    response.writeHead(headers.authorization === `Basic ${btoa('user:SE@CRET')}` ? 503 : 401).end(),
  );
  onTestFinished(() => void server.close());
  const port = await listening(server);
  const check = { http: `http://user:SE%40CRET@127.0.0.1:${port}/` };
  const web = await (await startNode('a')).registry().register({ name: 'web', port, check });
  await expect.poll(() => web.problem, POLL).toBe(`http://127.0.0.1:${port}/ answered 503`);
});
